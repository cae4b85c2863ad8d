/**
 * Values that the cluster keeps, each written again and again through any node, ready or not; and what each may be now: the
 * last one that was acknowledged, or one after it whose outcome nobody knows. Reads meanwhile must be as new as every write
 * that was acknowledged before them.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ApiCall, ApiReply } from './api.ts';
import { SeededRandom } from './random.ts';

/** Enough for any answer of a node that has a quorum; one that opens answers when it can. */
const ANSWER_WITHIN_MS = 8_000;
const FAULTS_KEPT = 20;
/** After a refused connection: with many clients somebody still asks every millisecond, and the machine has time to start nodes. */
export const REFUSED_PAUSE_MS = 25;

export interface Kept {
  readonly name: string;
  /** Value number so-and-so: each differs from the one before. */
  readonly valueOf: (number: number) => unknown;
  readonly write: (call: ApiCall, value: unknown, timeoutMs: number) => Promise<ApiReply>;
  /** What the node asked has by itself. */
  readonly read: (call: ApiCall) => Promise<unknown>;
  /** How the history of the configuration names what was changed; null where it says nothing of it. */
  readonly inHistory: string | null;
  readonly pauseMs?: number;
}

export interface Acknowledged {
  readonly revision: number;
  readonly inHistory: string;
}

export class Promises {
  readonly #random = new SeededRandom();
  readonly faults: string[] = [];
  /** Of the configuration, in the order of their answers. */
  readonly revisions: Acknowledged[] = [];
  readonly #calls: readonly ApiCall[];
  readonly #kept: readonly Kept[];
  readonly #possible = new Map<string, Set<unknown>>();
  readonly #numbers = new Map<string, number>();
  #acknowledged = 0;
  #reads = 0;
  #newest = 0;
  #isOn = false;
  /** Changes that may still be made. */
  #left = 0;
  #work: Promise<unknown> = Promise.resolve();

  constructor(calls: readonly ApiCall[], kept: readonly Kept[]) {
    this.#calls = calls;
    this.#kept = kept;
  }

  get acknowledged(): number {
    return this.#acknowledged;
  }

  get reads(): number {
    return this.#reads;
  }

  /** Goes on until `pause`, with so many changes at most. `readPath`: what is read at every node meanwhile. */
  resume(changesMax: number, readPath: string): void {
    this.#isOn = true;
    this.#left = changesMax;
    this.#work = Promise.all([
      ...this.#kept.map((kept) => this.#writeAll(kept)),
      ...this.#calls.map((call) => this.#readAll(call, readPath)),
    ]);
  }

  /** Resolves when nothing is under way any more. */
  async pause(): Promise<void> {
    this.#isOn = false;
    await this.#work;
  }

  /** Compares what the node has by itself with what was promised. Nothing may be under way. */
  async check(id: string, call: ApiCall): Promise<void> {
    for (const kept of this.#kept) {
      const possible = this.#possible.get(kept.name);
      const found = await kept.read(call);
      if (possible?.has(found) === true) continue;
      this.#note(`${id}: ${kept.name} is ${String(found)}, may be ${[...(possible ?? [])].join(' or ')}`);
    }
  }

  async #writeAll(kept: Kept): Promise<void> {
    while (this.#isOn && this.#left > 0) {
      const number = (this.#numbers.get(kept.name) ?? 0) + 1;
      this.#numbers.set(kept.name, number);
      await this.#write(kept, kept.valueOf(number));
      await sleep(kept.pauseMs ?? 1);
    }
  }

  async #write(kept: Kept, value: unknown): Promise<void> {
    const { name, inHistory } = kept;
    const call = this.#random.pick(this.#calls);
    const possible = this.#possible.get(name) ?? new Set();
    this.#possible.set(name, possible);
    try {
      const { status, body } = await kept.write(call, value, ANSWER_WITHIN_MS);
      if (status < 300) {
        this.#acknowledged += 1;
        this.#left -= 1;
        this.#possible.set(name, new Set([value]));
        const { revision } = body as { readonly revision: number };
        this.#newest = Math.max(this.#newest, revision);
        if (inHistory !== null) this.revisions.push({ revision, inHistory });
      } else if (status === 504) this.#leaveOpen(possible, value);
      else if (status !== 503) this.#note(`${name} := ${String(value)}: ${status} ${JSON.stringify(body)}`);
    } catch (error) {
      if (isRefused(error)) await sleep(REFUSED_PAUSE_MS);
      else this.#leaveOpen(possible, value);
    }
  }

  #leaveOpen(possible: Set<unknown>, value: unknown): void {
    this.#left -= 1;
    possible.add(value);
  }

  async #readAll(call: ApiCall, path: string): Promise<void> {
    while (this.#isOn) {
      const newest = this.#newest;
      try {
        const { status, body, headers } = await call('GET', path, { timeoutMs: ANSWER_WITHIN_MS });
        const revision = Number(/\d+/.exec(headers.get('etag') ?? '')?.[0]);
        if (status === 200) {
          this.#reads += 1;
          if (revision < newest) this.#note(`${path} read at revision ${revision}, ${newest} was acknowledged before`);
        } else if (status !== 503 && status !== 504) this.#note(`${path}: ${status} ${JSON.stringify(body)}`);
      } catch {
        // Killed, or not listening yet: a read owes nothing.
        await sleep(REFUSED_PAUSE_MS);
      }
      await sleep(1);
    }
  }

  #note(fault: string): void {
    if (this.faults.length < FAULTS_KEPT) this.faults.push(fault);
  }
}

/** It never left. */
const isRefused = (error: unknown): boolean =>
  ((error as Error).cause as { code?: string } | undefined)?.code === 'ECONNREFUSED';
