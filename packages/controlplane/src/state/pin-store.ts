/**
 * The pins in the replicated state. They are stored only in the shared-memory table that the proxy threads read. This
 * class maintains the digest and counts, and captures snapshots. The pinning rules are in `pinning.ts`.
 *
 * The table layout may differ between nodes, but its contents and digest never do. An expired pin remains until a
 * command removes it. Memory is allocated with the first pin.
 */
import {
  hashPool,
  hashWords,
  newPinKey,
  PIN_RECORD_BYTES,
  PinWriter,
  type PinKey,
  type StoredPin,
} from '@flotilla/shared';
import { PIN_PARTITIONS_COUNT, PINS_MAX_COUNT } from './limits.ts';

/** The exclusive upper bound of the 32-bit hash space. */
const HASHES = 2 ** 32;

/** The average number of pins among which the one to evict is chosen. */
const EVICTION_SAMPLE_COUNT = 4;

export interface CapturedPins {
  readonly count: number;
  readonly slices: Iterable<Uint8Array>;
}

/** A read-only view of the pins. The next call overwrites a returned `StoredPin`. */
export type ReadonlyPins = Pick<PinStore, 'size' | 'maxCount' | 'memory' | 'get' | 'countOf' | 'pins' | 'range'>;

export class PinStore {
  readonly maxCount: number;
  #writer: PinWriter | null = null;
  readonly #counts = new Map<number, number>();
  #lo = 0;
  #hi = 0;
  readonly #lanes = { lo: 0, hi: 0 };

  constructor(maxCount = PINS_MAX_COUNT) {
    this.maxCount = maxCount;
  }

  get size(): number {
    return this.#writer?.count ?? 0;
  }

  /** The shared memory that the proxy threads read, or null before the first pin. */
  get memory(): SharedArrayBuffer | null {
    return this.#writer?.memory ?? null;
  }

  get lo(): number {
    return this.#lo;
  }

  get hi(): number {
    return this.#hi;
  }

  get(key: PinKey): StoredPin | null {
    return this.#writer?.get(key) ?? null;
  }

  countOf(pool: string): number {
    return this.#counts.get(hashPool(pool)) ?? 0;
  }

  /** Inserts or replaces a pin. Returns false if the table is full. */
  set(key: PinKey, pin: Pick<StoredPin, 'backend' | 'expiresS' | 'revision'>): boolean {
    this.#writer ??= new PinWriter(this.maxCount);
    const before = this.#writer.get(key);
    if (before === null && this.size >= this.maxCount) return false;
    if (before !== null) this.#count(before, -1);
    this.#writer.set(key, pin);
    this.#count({ pool: key.pool, words: key.words, ...pin }, 1);
    return true;
  }

  /**
   * If the table is full and the pool of `key` has less than an equal share of it, evicts a pin of the largest pool. The
   * choice depends only on the table's contents, so that all nodes evict the same pin.
   */
  makeRoom(key: PinKey): void {
    if (this.size < this.maxCount) return;
    const own = this.#counts.get(key.pool) ?? 0;
    if (own >= Math.floor(this.maxCount / (this.#counts.size + (own === 0 ? 1 : 0)))) return;
    const [largest, count] = [...this.#counts].reduce((a, b) => ((a[1] - b[1] || a[0] - b[0]) > 0 ? a : b));
    const width = Math.ceil((HASHES * EVICTION_SAMPLE_COUNT) / count);
    const sample: StoredPin[] = [];
    for (let from = key.hash; sample.length === 0; ) {
      const to = Math.min(from + width, HASHES);
      this.range(from, to, (pin) => {
        if (pin.pool === largest) sample.push({ ...pin, words: pin.words.slice() });
      });
      from = to % HASHES;
    }
    const victim = sample.reduce((a, b) => (expiresBefore(a, b) ? a : b));
    this.delete({ ...victim, bytes: new Uint8Array(victim.words.buffer), hash: hashWords(victim) });
  }

  delete(key: PinKey): boolean {
    const before = this.get(key);
    if (before === null) return false;
    this.#count(before, -1);
    this.#writer?.delete(key);
    return true;
  }

  /** Removes the pins in one hash partition that match `gone`. Returns the number removed. */
  sweep(partition: number, gone: (pin: StoredPin) => boolean): number {
    if (this.#writer === null) return 0;
    const width = HASHES / PIN_PARTITIONS_COUNT;
    return this.#writer.scan(partition * width, (partition + 1) * width, (pin) => {
      if (!gone(pin)) return false;
      this.#count(pin, -1);
      return true;
    });
  }

  /** Visits the pins whose hash is in [`from`, `to`), in no particular order. */
  range(from: number, to: number, visit: (pin: StoredPin, hash: number) => void): void {
    this.#writer?.scan(from, to, (pin, hash) => {
      visit(pin, hash);
      return false;
    });
  }

  /** Returns copies of all pins, in no particular order. For tests. */
  pins(): StoredPin[] {
    const pins: StoredPin[] = [];
    this.range(0, HASHES, (pin) => void pins.push({ ...pin, words: pin.words.slice() }));
    return pins;
  }

  /** Captures a point-in-time copy of the pins. */
  capture(): CapturedPins {
    if (this.#writer === null || this.size === 0) return { count: 0, slices: [] };
    const capture = this.#writer.capture();
    return { count: capture.count, slices: capture.slices() };
  }

  /** Restores pins from the records produced by `capture`. `bytes` must contain whole records. */
  addRecords(bytes: Uint8Array): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const key = newPinKey();
    for (let at = 0; at < bytes.length; at += PIN_RECORD_BYTES) {
      key.pool = view.getInt32(at, true);
      for (let word = 0; word < 4; word++) key.words[word] = view.getInt32(at + 4 + word * 4, true);
      key.hash = hashWords(key);
      const [backend, expiresS] = [view.getInt32(at + 20, true), view.getUint32(at + 24, true)];
      if (!this.set(key, { backend, expiresS, revision: view.getUint32(at + 28, true) }))
        throw new Error(`snapshot: the number of pins exceeds the limit of ${this.maxCount}`);
    }
  }

  /** Recomputes the digest from the pins, as a restore would. */
  recomputed(): { readonly lo: number; readonly hi: number } {
    const sum = { lo: 0, hi: 0 };
    this.range(0, HASHES, (pin) => {
      hashPin(pin, this.#lanes);
      sum.lo = (sum.lo + this.#lanes.lo) >>> 0;
      sum.hi = (sum.hi + this.#lanes.hi) >>> 0;
    });
    return sum;
  }

  #count(pin: StoredPin, sign: 1 | -1): void {
    hashPin(pin, this.#lanes);
    this.#lo = (this.#lo + sign * this.#lanes.lo) >>> 0;
    this.#hi = (this.#hi + sign * this.#lanes.hi) >>> 0;
    const count = (this.#counts.get(pin.pool) ?? 0) + sign;
    if (count === 0) this.#counts.delete(pin.pool);
    else this.#counts.set(pin.pool, count);
  }
}

/** Breaks ties by key, because the order of a scan differs between nodes. */
function expiresBefore(a: StoredPin, b: StoredPin): boolean {
  return a.expiresS === b.expiresS ? a.words.join() < b.words.join() : a.expiresS < b.expiresS;
}

/** Computes a pin's 64-bit hash, with the same multipliers as `hashText`. */
function hashPin(pin: StoredPin, out: { lo: number; hi: number }): void {
  // `pins` in ASCII.
  let a = 0x70696e73;
  let b = 0x41c6ce57;
  const take = (word: number): void => {
    a = Math.imul(a ^ word ^ (a >>> 15), 2_654_435_761);
    b = Math.imul(b ^ word ^ (b >>> 13), 1_597_334_677);
  };
  take(pin.pool);
  for (let word = 0; word < 4; word++) take(pin.words[word] ?? 0);
  take(pin.backend);
  take(pin.expiresS | 0);
  take(pin.revision | 0);
  a = Math.imul(a ^ (a >>> 16), 2_246_822_507) ^ Math.imul(b ^ (b >>> 13), 3_266_489_909);
  b = Math.imul(b ^ (b >>> 16), 2_246_822_507) ^ Math.imul(a ^ (a >>> 13), 3_266_489_909);
  out.lo = a >>> 0;
  out.hi = b >>> 0;
}
