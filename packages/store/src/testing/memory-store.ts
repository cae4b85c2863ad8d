/**
 * An in-memory `Store` shared by any number of clients, with fault injection: outages, latency, lost responses and
 * delayed writes.
 */
import type { KeySpan, Pair, Replacement, Store, Stored } from '../port.ts';
import { StoreError } from '../port.ts';

export interface MemoryFaults {
  /** Calls fail without any effect. */
  unreachable?: boolean;
  /** Writes fail because the store is full. */
  full?: boolean;
  /** The fraction of writes whose response is lost. */
  lostResponses?: number;
  /** The fraction of writes that time out but still take effect up to `LATE_MAX_MS` later. */
  lateWrites?: number;
  /** The maximum random delay of each call. */
  delayMs?: number;
  /** Calls wait for the returned promise before they execute. For a range, `key` is its start. */
  hold?: (key: string) => Promise<void> | undefined;
  random?: () => number;
}

const LATE_MAX_MS = 500;

export class MemoryDatabase {
  readonly values = new Map<string, Stored>();
  readonly #watchers = new Set<() => void>();
  #version = 0;

  /** Creates a client with its own injected faults. */
  client(faults: MemoryFaults = {}, valueMaxBytes = 1 << 16): Store {
    return new MemoryStore(this, faults, valueMaxBytes);
  }

  write(key: string, value: Uint8Array): number {
    this.values.set(key, { value: Uint8Array.from(value), version: ++this.#version });
    for (const wake of [...this.#watchers]) wake();
    return this.#version;
  }

  /** Returns a function that restores the current contents, including the version counter. */
  backup(): () => void {
    const [values, version] = [new Map(this.values), this.#version];
    return () => {
      this.values.clear();
      for (const [key, stored] of values) this.values.set(key, stored);
      this.#version = version;
    };
  }

  onWrite(wake: () => void): () => void {
    this.#watchers.add(wake);
    return () => void this.#watchers.delete(wake);
  }
}

class MemoryStore implements Store {
  readonly name = 'memory';
  readonly beatMs = 300;
  readonly valueMaxBytes: number;
  readonly #database: MemoryDatabase;
  readonly #faults: MemoryFaults;

  constructor(database: MemoryDatabase, faults: MemoryFaults, valueMaxBytes: number) {
    this.#database = database;
    this.#faults = faults;
    this.valueMaxBytes = valueMaxBytes;
  }

  async get(key: string): Promise<Stored | null> {
    await this.#simulateNetwork(key);
    const found = this.#database.values.get(key) ?? null;
    await this.#simulateNetwork();
    return found;
  }

  async replace({ key, value, version, first = [] }: Replacement): Promise<number | null> {
    await this.#simulateNetwork(key);
    const written = this.#writeNowOrLate(() => {
      const found = this.#database.values.get(key)?.version ?? null;
      for (const pair of first) this.#write(pair);
      return found === version ? this.#write({ key, value }) : null;
    });
    await this.#respond();
    return written;
  }

  async put(pair: Pair): Promise<void> {
    await this.#simulateNetwork(pair.key);
    this.#writeNowOrLate(() => this.#write(pair));
    await this.#respond();
  }

  async list(span: KeySpan): Promise<readonly Pair[]> {
    await this.#simulateNetwork(span.from);
    // Use small pages, so that callers must paginate.
    const keys = this.#keys(span).slice(0, 3);
    return keys.map((key) => ({ key, value: (this.#database.values.get(key) as Stored).value }));
  }

  async remove(span: KeySpan): Promise<void> {
    await this.#simulateNetwork(span.from);
    for (const key of this.#keys(span)) this.#database.values.delete(key);
    await this.#respond();
  }

  async *watch(key: string, version: number | null, signal: AbortSignal): AsyncIterable<Stored> {
    let last = version;
    while (!signal.aborted) {
      if (this.#faults.unreachable === true) throw new StoreError('unreachable', 'the store is unreachable');
      const found = this.#database.values.get(key);
      if (found !== undefined && found.version !== last) {
        last = found.version;
        yield found;
      } else {
        await new Promise<void>((resolve) => {
          const stop = this.#database.onWrite(done);
          const timer = setTimeout(done, 20);
          signal.addEventListener('abort', done, { once: true });
          function done(): void {
            stop();
            clearTimeout(timer);
            signal.removeEventListener('abort', done);
            resolve();
          }
        });
      }
    }
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  #write({ key, value }: Pair): number {
    if (this.#faults.full === true) throw new StoreError('full', 'the store is full');
    if (value.length > this.valueMaxBytes) throw new Error(`${key} has ${value.length} bytes`);
    return this.#database.write(key, value);
  }

  #writeNowOrLate<T>(write: () => T): T {
    const { lateWrites = 0, random = Math.random } = this.#faults;
    if (random() >= lateWrites) return write();
    setTimeout(() => {
      if (this.#faults.full !== true) write();
    }, random() * LATE_MAX_MS);
    throw new StoreError('unreachable', 'the request timed out');
  }

  #keys({ from, to }: KeySpan): string[] {
    const keys = [...this.#database.values.keys()].filter((key) => key >= from && key < to).toSorted();
    const folder = from.slice(0, from.indexOf('/') + 1);
    if (folder === '' || keys.some((key) => !key.startsWith(folder)))
      throw new Error(`the range from ${from} to ${to} spans more than one folder`);
    return keys;
  }

  async #simulateNetwork(key = ''): Promise<void> {
    const { delayMs = 0, random = Math.random, hold } = this.#faults;
    if (key !== '') await hold?.(key);
    if (delayMs > 0) await new Promise((resolve) => void setTimeout(resolve, random() * delayMs));
    else await Promise.resolve();
    if (this.#faults.unreachable === true) throw new StoreError('unreachable', 'the store is unreachable');
  }

  async #respond(): Promise<void> {
    const { lostResponses = 0, random = Math.random } = this.#faults;
    await this.#simulateNetwork();
    if (random() < lostResponses) throw new StoreError('unreachable', 'the response was lost');
  }
}
