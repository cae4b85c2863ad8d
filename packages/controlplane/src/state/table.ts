/**
 * A key-value table of the replicated state with an incrementally maintained digest.
 *
 * Rows are immutable JSON values. The digest is the sum of the row hashes, so it is independent of order and a deletion
 * is a subtraction. Rows are hashed lazily when the sum is read. Iteration follows insertion order, which snapshots
 * preserve, so that bounded tables evict the same row on every node.
 */
import { hashingByItem, hashRow, hashText, newLanes } from './hash.ts';

interface Slot<V> {
  readonly key: string;
  value: V;
  /** Links of the insertion-order list. */
  older: Slot<V> | null;
  newer: Slot<V> | null;
  /** This row's current contribution to the sums, or 0 before it is first hashed. */
  lo: number;
  hi: number;
  bytes: number;
  /** True if the value is queued for hashing and not yet included in the sums. */
  isFresh: boolean;
}

/** The hash queue is compacted when it exceeds twice the row count by this much. */
const QUEUE_SLACK_COUNT = 1_024;

const scratch = newLanes();

/** The JSON form of a row, used for hashing and in text snapshots. */
export function rowText(key: string, value: unknown): string {
  return JSON.stringify([key, value]);
}

/** The rows of a table at one point in time. `valueAt` takes a position in `keys`, and may have to build the value. */
export interface CapturedRows<V> {
  readonly keys: readonly string[];
  readonly valueAt: (position: number) => V;
}

/** The interface that all tables share for reading, hashing, snapshots and restoring. */
export interface Section<V> {
  readonly name: string;
  readonly size: number;
  /** Bytes of all rows as `rowText`, without separators. Replicas that word their rows differently disagree on it. */
  readonly bytes: number;
  /** The sum of the rows' hashes, as two words. */
  readonly lo: number;
  readonly hi: number;
  /** Whether the sums are those of the rows' complete text. */
  readonly isHashedAsText: boolean;
  /** Returns what the digest covers of a row. */
  digested(value: V): unknown;
  get(key: string): V | undefined;
  has(key: string): boolean;
  keys(): IterableIterator<string>;
  entries(): IterableIterator<[string, V]>;
  set(key: string, value: V): void;
  capture(): CapturedRows<V>;
}

export class Table<V> implements Section<V> {
  readonly name: string;
  readonly #seed: number;
  readonly #slots = new Map<string, Slot<V>>();
  /** Rows queued for hashing. May include rows that have since been deleted. */
  #pending: Slot<V>[] = [];
  #oldest: Slot<V> | null = null;
  #newest: Slot<V> | null = null;
  #lo = 0;
  #hi = 0;
  #bytes = 0;
  #isHashedByItem = false;
  readonly #withoutWording: ((value: V) => unknown) | undefined;
  #ignoresWording = false;

  /**
   * A table whose rows have texts that the state machine words needs `withoutWording`, which returns a row without them.
   * No rule may depend on those texts, or on the `bytes` of such a table.
   */
  constructor(name: string, withoutWording?: (value: V) => unknown) {
    this.name = name;
    this.#withoutWording = withoutWording;
    hashText(name, 1, scratch);
    this.#seed = scratch.lo;
  }

  get size(): number {
    return this.#slots.size;
  }

  get bytes(): number {
    this.#hashPending();
    return this.#bytes;
  }

  get lo(): number {
    this.#hashPending();
    return this.#lo;
  }

  get hi(): number {
    this.#hashPending();
    return this.#hi;
  }

  get isHashedAsText(): boolean {
    return !this.#isHashedByItem && !this.#ignoresWording;
  }

  digested(value: V): unknown {
    return this.#ignoresWording ? this.#withoutWording?.(value) : value;
  }

  get(key: string): V | undefined {
    return this.#slots.get(key)?.value;
  }

  has(key: string): boolean {
    return this.#slots.has(key);
  }

  set(key: string, value: V): void {
    let slot = this.#slots.get(key);
    if (slot === undefined) {
      slot = { key, value, older: this.#newest, newer: null, lo: 0, hi: 0, bytes: 0, isFresh: false };
      if (this.#newest === null) this.#oldest = slot;
      else this.#newest.newer = slot;
      this.#newest = slot;
      this.#slots.set(key, slot);
    }
    slot.value = value;
    if (slot.isFresh) return;
    slot.isFresh = true;
    this.#pending.push(slot);
    if (this.#pending.length > 2 * this.#slots.size + QUEUE_SLACK_COUNT) this.#compactQueue();
  }

  delete(key: string): boolean {
    const slot = this.#slots.get(key);
    if (slot === undefined) return false;
    this.#drop(slot);
    return true;
  }

  /** Deletes the oldest row in insertion order. */
  deleteOldest(): void {
    if (this.#oldest !== null) this.#drop(this.#oldest);
  }

  /** Returns the oldest key in insertion order. */
  oldestKey(): string | undefined {
    return this.#oldest?.key;
  }

  keys(): IterableIterator<string> {
    return this.#slots.keys();
  }

  sortedKeys(): string[] {
    return [...this.#slots.keys()].sort(byCodeUnit);
  }

  *entries(): IterableIterator<[string, V]> {
    for (const [key, slot] of this.#slots) yield [key, slot.value];
  }

  capture(): CapturedRows<V> {
    const keys: string[] = [];
    const values: V[] = [];
    for (const [key, slot] of this.#slots) {
      keys.push(key);
      values.push(slot.value);
    }
    return { keys, valueAt: (position) => values[position] as V };
  }

  /** Switches to `hashingByItem` for good, also for the existing rows. */
  hashByItem(): void {
    if (this.#isHashedByItem) return;
    this.#isHashedByItem = true;
    for (const [key, { value }] of this.#slots) this.set(key, value);
  }

  /** Leaves the wording out of the sums for good, also that of the existing rows. */
  ignoreWording(): void {
    if (this.#ignoresWording || this.#withoutWording === undefined) return;
    this.#ignoresWording = true;
    for (const [key, { value }] of this.#slots) this.set(key, value);
  }

  #drop(slot: Slot<V>): void {
    const { older, newer } = slot;
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
    this.#slots.delete(slot.key);
    slot.isFresh = false;
    this.#add(-slot.lo, -slot.hi, -slot.bytes);
  }

  /** Drops deleted rows from the hash queue, which would otherwise grow without bound until the digest is read. */
  #compactQueue(): void {
    this.#pending = this.#pending.filter(({ isFresh }) => isFresh);
  }

  #hashPending(): void {
    if (this.#pending.length > 0) hashingByItem(this.#isHashedByItem, () => this.#hashQueue());
  }

  #hashQueue(): void {
    for (const slot of this.#pending) {
      if (!slot.isFresh) continue;
      slot.isFresh = false;
      const digested = this.digested(slot.value);
      hashRow(slot.key, digested, this.#seed, scratch);
      const { lo, hi } = scratch;
      // The size includes the wording.
      if (digested !== slot.value) hashRow(slot.key, slot.value, this.#seed, scratch);
      const { utf8Bytes } = scratch;
      this.#add(lo - slot.lo, hi - slot.hi, utf8Bytes - slot.bytes);
      slot.lo = lo;
      slot.hi = hi;
      slot.bytes = utf8Bytes;
    }
    this.#pending.length = 0;
  }

  #add(lo: number, hi: number, bytes: number): void {
    this.#lo = (this.#lo + lo) >>> 0;
    this.#hi = (this.#hi + hi) >>> 0;
    this.#bytes += bytes;
  }
}

/** Returns a row without its wording, if all of that is in `reason`. */
export const withoutReason = (row: { readonly reason: string }): object => ({ ...row, reason: '' });

/** Compares strings by UTF-16 code unit, so that the order does not depend on the locale. */
export function byCodeUnit(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
