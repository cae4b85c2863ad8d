/** One thread's access to the cache of its node. It keeps decoded copies of the entries that it has used last. */
import { crc32 } from 'node:zlib';
import type { CachePurge } from '@flotilla/shared';
import type { MemoryBudget } from '../base/memory-budget.ts';
import { declareConstant, forgetConstant } from '../wire/constant-memory.ts';
import { Entry } from './entry.ts';
import { KeyMarks, MARK, MARKS_BYTES } from './key-marks.ts';
import { RingStore } from './ring-store.ts';

const BODY_MAX_BYTES = 8 * 2 ** 20;
/** The room in a record for the key and the fields. */
const HEAD_MAX_BYTES = 65_536;
const COPIES_MAX_BYTES = 16 * 2 ** 20;
const COPY_OVERHEAD_BYTES = 2_048;
/** The end of a fetch wakes the requests that wait for it. Only their deadlines are checked this often. */
const DEADLINE_CHECK_MS = 250;

/** Never 0, which is the tag of an unused slot. */
export const hashOf = (text: string): number => crc32(text) | 0 || 1;

const sizeOf = ({ body, stored }: Entry): number => body.length + stored.key.length + COPY_OVERHEAD_BYTES;

/** Returns true once the request has stopped waiting. `isReleased` is false while its key is still being fetched. */
export type Waiter = (isReleased: boolean) => boolean;

export class ResponseCache {
  readonly marks: KeyMarks;
  readonly bodyMaxBytes: number;
  readonly #store: RingStore;
  readonly #memory: MemoryBudget;
  /** By key, oldest first. A body must not change while a socket has it queued, so hits are not sent from the store. */
  readonly #copies = new Map<string, Entry>();
  #copiesBytes = 0;
  #copiesMaxBytes = COPIES_MAX_BYTES;
  readonly #waiters = new Map<number, Waiter[]>();

  constructor(shared: SharedArrayBuffer, memory: MemoryBudget) {
    this.marks = new KeyMarks(shared);
    this.#store = new RingStore(shared, MARKS_BYTES);
    this.#memory = memory;
    this.bodyMaxBytes = Math.min(BODY_MAX_BYTES, this.#store.recordMaxBytes - HEAD_MAX_BYTES);
  }

  /** Returns the entry, which may be stale, and protects it from being displaced. */
  get(key: string, purges: readonly CachePurge[]): Entry | null {
    const store = this.#store;
    const copy = this.#copies.get(key);
    const entry = copy !== undefined && store.isCurrent(copy.slot, copy.location) ? copy : this.#load(key);
    if (entry === null) return null;
    if (this.isGone(entry, purges)) {
      this.remove(entry);
      return null;
    }
    if (store.isFading(entry.location)) entry.location = store.refresh(entry.slot, entry.location, entry.encode());
    return entry;
  }

  /** Whether a purge has removed the entry, or the backend has withdrawn its page. A stored 404 agrees with that. */
  isGone(entry: Entry, purges: readonly CachePurge[]): boolean {
    const { status, urlHash, withdrawalsCount } = entry.stored;
    const isPage = status !== 0 && status < 400;
    return entry.isPurged(purges) || (isPage && this.marks.withdrawalsOf(urlHash) !== withdrawalsCount);
  }

  /** Returns false if the entry is too large. */
  put(entry: Entry): boolean {
    const parts = entry.encode();
    if (parts.reduce((sum, { length }) => sum + length, 0) > this.#store.recordMaxBytes - 64) return false;
    Object.assign(entry, this.#store.write(hashOf(entry.stored.key), parts));
    return true;
  }

  remove(entry: Entry): void {
    this.#store.remove(entry.slot, entry.location);
    this.#forget(entry.stored.key);
  }

  /** Requests that are still open may keep using the cache, but without copies. */
  close(): void {
    this.#copiesMaxBytes = 0;
    for (const key of this.#copies.keys()) this.#forget(key);
  }

  /** Calls `waiter` when the fetch of its key ends, and regularly before that, until it returns true. */
  wait(hash: number, nowMs: () => number, waiter: Waiter): void {
    if (!this.#waiters.has(hash))
      void this.marks.changed(hash, nowMs(), DEADLINE_CHECK_MS).then(() => this.#wake(hash, nowMs));
    this.#waiters.getOrInsert(hash, []).push(waiter);
  }

  #wake(hash: number, nowMs: () => number): void {
    const waiters = this.#waiters.get(hash) ?? [];
    this.#waiters.delete(hash);
    const isReleased = this.marks.get(hash, nowMs()) !== MARK.fetching;
    for (const waiter of waiters) if (!waiter(isReleased)) this.wait(hash, nowMs, waiter);
  }

  #load(key: string): Entry | null {
    this.#forget(key);
    const found = this.#store.read(hashOf(key));
    const entry = found && Object.assign(Entry.decode(found.record), { slot: found.slot, location: found.location });
    if (entry?.stored.key !== key) return null;
    this.#copies.set(key, entry);
    declareConstant(entry.body);
    this.#copiesBytes += sizeOf(entry);
    const maxBytes = Math.min(this.#copiesMaxBytes, this.#memory.fit(COPIES_MAX_BYTES));
    for (const oldest of this.#copies.keys()) {
      if (this.#copiesBytes <= maxBytes) break;
      this.#forget(oldest);
    }
    return entry;
  }

  #forget(key: string): void {
    const copy = this.#copies.get(key);
    if (copy === undefined) return;
    this.#copies.delete(key);
    forgetConstant(copy.body);
    this.#copiesBytes -= sizeOf(copy);
  }
}
