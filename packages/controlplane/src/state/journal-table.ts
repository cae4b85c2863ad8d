/**
 * A table of recent changes keyed by log index, used for the history and the audit log. It has the same read interface
 * and digest as a `Table` with the same rows.
 *
 * Nearly every write appends a row and evicts the oldest, so rows are kept in a ring buffer as `Change` objects and
 * built on demand. A row that is evicted before the next digest is never built or hashed.
 */
import { Change, type ChangeWriter, withoutSummary } from './change.ts';
import { hashingByItem, hashRow, hashText, hashWritten, newLanes, type RowWriter } from './hash.ts';
import type { CapturedRows, Section } from './table.ts';

/** The ring's capacity must be a power of two. This one fits the journals' limit of 1,000 rows. */
const FIRST_CAPACITY_COUNT = 1_024;

const scratch = newLanes();

export class JournalTable<V extends { readonly summary: string }> implements Section<V> {
  readonly name: string;
  readonly #make: (change: Change) => V;
  readonly #write: RowWriter<Change>;
  readonly #seed: number;
  /** Restored rows are stored as plain values, and new rows as `Change` objects. */
  #rows: (V | Change | null)[] = [];
  #keys = new Float64Array(0);
  /** The hash and size of each row. For a row that is not yet hashed, the size is an upper bound. */
  #los = new Uint32Array(0);
  #his = new Uint32Array(0);
  #sizes = new Float64Array(0);
  /** The ring position of the oldest row. */
  #first = 0;
  #count = 0;
  /** The number of newest rows that are not yet hashed. */
  #pendingCount = 0;
  #pendingMaxBytes = 0;
  /** The highest key ever set. */
  #highest = -1;
  #lo = 0;
  #hi = 0;
  #bytes = 0;
  #isHashedByItem = false;
  #ignoresWording = false;

  /** `make` builds a row from a change. `write` must hash the same key and row without building it. */
  constructor(name: string, make: (change: Change) => V, write: ChangeWriter) {
    this.name = name;
    this.#make = make;
    this.#write = (hash, change) => write(hash, change, this.#ignoresWording ? '' : change.description.summary);
    hashText(name, 1, scratch);
    this.#seed = scratch.lo;
    this.#resize(FIRST_CAPACITY_COUNT);
  }

  get size(): number {
    return this.#count;
  }

  get bytes(): number {
    this.hashPending();
    return this.#bytes;
  }

  get lo(): number {
    this.hashPending();
    return this.#lo;
  }

  get hi(): number {
    this.hashPending();
    return this.#hi;
  }

  get isHashedAsText(): boolean {
    return !this.#isHashedByItem && !this.#ignoresWording;
  }

  digested(value: V): unknown {
    return this.#ignoresWording ? withoutSummary(value) : value;
  }

  /**
   * True if the rows total more than `maxBytes`. Pending rows are hashed only if their upper bounds exceed the limit.
   */
  exceeds(maxBytes: number): boolean {
    return this.#bytes + this.#pendingMaxBytes > maxBytes && this.bytes > maxBytes;
  }

  get(key: string): V | undefined {
    const at = this.#find(numberOf(key));
    return at < 0 ? undefined : this.#rowAt(at);
  }

  has(key: string): boolean {
    return this.#find(numberOf(key)) >= 0;
  }

  /** Stores a row restored from a snapshot or backup. */
  set(key: string, value: V): void {
    const number = numberOf(key);
    if (Number.isNaN(number)) throw new Error(`${this.name}: "${key}" is not a log index`);
    this.#put(number, value, Infinity);
  }

  /**
   * Appends a change, replacing any earlier change by the same log entry. `maxBytes` is an upper bound on the row's
   * size.
   */
  append(change: Change, maxBytes: number): void {
    this.#put(change.index, change, maxBytes);
  }

  deleteOldest(): void {
    if (this.#count === 0) return;
    const at = this.#first;
    if (this.#pendingCount === this.#count) {
      this.#pendingCount -= 1;
      this.#pendingMaxBytes -= this.#sizes[at] as number;
    } else this.#subtract(at);
    this.#rows[at] = null;
    this.#first = (at + 1) & (this.#rows.length - 1);
    this.#count -= 1;
  }

  *keys(): IterableIterator<string> {
    for (let nth = 0; nth < this.#count; nth++) yield String(this.#keys[this.#position(nth)]);
  }

  *entries(): IterableIterator<[string, V]> {
    for (let nth = 0; nth < this.#count; nth++) {
      const at = this.#position(nth);
      yield [String(this.#keys[at]), this.#rowAt(at)];
    }
  }

  /** Changes are immutable, so their rows can be built later, when the snapshot is written in slices. */
  capture(): CapturedRows<V> {
    const rows = this.#rows.slice(this.#first).concat(this.#rows.slice(0, this.#first));
    return { keys: [...this.keys()], valueAt: (position) => this.#built(rows[position] as V | Change) };
  }

  /** Switches to `hashingByItem` for good, also for the existing rows. */
  hashByItem(): void {
    if (this.#isHashedByItem) return;
    this.#isHashedByItem = true;
    this.#hashAgain();
  }

  /** Leaves the summaries out of the sums for good. They leave the sizes too, by which all replicas must evict alike. */
  ignoreWording(): void {
    if (this.#ignoresWording) return;
    this.#ignoresWording = true;
    this.#hashAgain();
  }

  #hashAgain(): void {
    this.#lo = this.#hi = this.#bytes = 0;
    this.#pendingCount = this.#count;
    this.hashPending();
  }

  #position(nth: number): number {
    return (this.#first + nth) & (this.#rows.length - 1);
  }

  #rowAt(at: number): V {
    return this.#built(this.#rows[at] as V | Change);
  }

  #built(row: V | Change): V {
    return row instanceof Change ? this.#make(row) : row;
  }

  /** Returns the ring position of a key, or -1. Searches from the newest row, which is the usual match. */
  #find(key: number): number {
    for (let nth = this.#count - 1; nth >= 0; nth--) {
      const at = this.#position(nth);
      if (this.#keys[at] === key) return at;
    }
    return -1;
  }

  #put(key: number, row: V | Change, maxBytes: number): void {
    const known = key > this.#highest ? -1 : this.#find(key);
    if (known >= 0) this.#replace(known, row);
    else this.#add(key, row, maxBytes);
  }

  #add(key: number, row: V | Change, maxBytes: number): void {
    if (this.#count === this.#rows.length) this.#resize(this.#count * 2);
    const at = this.#position(this.#count);
    this.#rows[at] = row;
    this.#keys[at] = key;
    if (key > this.#highest) this.#highest = key;
    this.#count += 1;
    this.#pendingCount += 1;
    if (maxBytes === Infinity) return this.hashPending();
    this.#sizes[at] = maxBytes;
    this.#pendingMaxBytes += maxBytes;
  }

  #replace(at: number, row: V | Change): void {
    this.hashPending();
    this.#subtract(at);
    this.#rows[at] = row;
    this.#hash(at);
  }

  hashPending(): void {
    for (let nth = this.#count - this.#pendingCount; nth < this.#count; nth++) this.#hash(this.#position(nth));
    this.#pendingCount = 0;
    this.#pendingMaxBytes = 0;
  }

  #hash(at: number): void {
    const row = this.#rows[at] as V | Change;
    hashingByItem(this.#isHashedByItem, () => {
      if (row instanceof Change) hashWritten(this.#write, row, this.#seed, scratch);
      else hashRow(String(this.#keys[at]), this.digested(row), this.#seed, scratch);
    });
    const { lo, hi, utf8Bytes } = scratch;
    this.#los[at] = lo;
    this.#his[at] = hi;
    this.#sizes[at] = utf8Bytes;
    this.#lo = (this.#lo + lo) >>> 0;
    this.#hi = (this.#hi + hi) >>> 0;
    this.#bytes += utf8Bytes;
  }

  #subtract(at: number): void {
    this.#lo = (this.#lo - (this.#los[at] as number)) >>> 0;
    this.#hi = (this.#hi - (this.#his[at] as number)) >>> 0;
    this.#bytes -= this.#sizes[at] as number;
  }

  #resize(capacity: number): void {
    const rows = Array.from({ length: capacity }, (_, nth) =>
      nth < this.#count ? this.#rows[this.#position(nth)] : null,
    );
    const inOrder = <T extends Float64Array | Uint32Array>(from: T, into: T): T => {
      for (let nth = 0; nth < this.#count; nth++) into[nth] = from[this.#position(nth)] as number;
      return into;
    };
    this.#keys = inOrder(this.#keys, new Float64Array(capacity));
    this.#los = inOrder(this.#los, new Uint32Array(capacity));
    this.#his = inOrder(this.#his, new Uint32Array(capacity));
    this.#sizes = inOrder(this.#sizes, new Float64Array(capacity));
    this.#rows = rows as (V | Change | null)[];
    this.#first = 0;
  }
}

/** Parses a key as a log index. Returns NaN unless the key is a canonical integer. */
function numberOf(key: string): number {
  const number = Number(key);
  return Number.isSafeInteger(number) && String(number) === key ? number : NaN;
}
