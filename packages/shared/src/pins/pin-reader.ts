/**
 * Lock-free reader of the pin table, for use in any thread.
 *
 * Each cell has a sequence number (a seqlock, Lameter 2005), which is read before and after the cell. If it is odd or
 * has changed, the read was torn and is retried. A hit or miss is valid only if no cell was deleted or moved during the
 * lookup.
 */
import { backendOf, CELL, encodeKey, HEADER, homeCell, newPinKey, type PinKey, seqOf } from './layout.ts';

/** Retries before a reader yields the CPU, in case the writer was preempted in the middle of a write. */
const SPINS_MAX = 1_000;

/**
 * How long a reader waits, in steps of 1 ms, before it assumes that the writer died during a write. A dead writer must
 * not block requests, but a preempted one resumes within this time, so no session is missed.
 */
const WRITER_TIMEOUT_MS = 200;

/** Retries for a torn cell once the writer is presumed dead. */
const SPINS_DEAD_MAX = 16;

export interface FoundPin {
  backend: number;
  expiresS: number;
  revision: number;
}

export class PinReader {
  readonly #words: Int32Array;
  readonly #cells: number;
  readonly #key: PinKey = newPinKey();
  readonly #found: FoundPin = { backend: 0, expiresS: 0, revision: 0 };
  /**
   * The `moves` counter when the writer was presumed dead, or null. The counter wraps, so no number can serve as a
   * sentinel.
   */
  #movesAtTimeout: number | null = null;
  readonly #triesMax: number;

  constructor(memory: SharedArrayBuffer, writerTimeoutMs = WRITER_TIMEOUT_MS) {
    this.#words = new Int32Array(memory);
    this.#triesMax = SPINS_MAX + writerTimeoutMs;
    this.#cells = this.#words[HEADER.cells] ?? 0;
  }

  get count(): number {
    return Atomics.load(this.#words, HEADER.count);
  }

  /**
   * Returns the pin for (pool, key), or null. `nowS` is log time in seconds. The next call reuses the returned object.
   */
  get(pool: string, key: string, nowS: number): FoundPin | null {
    encodeKey(pool, key, this.#key);
    return this.find(this.#key, nowS);
  }

  find(key: PinKey, nowS: number): FoundPin | null {
    const words = this.#words;
    for (let tries = 0; tries < this.#triesMax; tries += 1) {
      const moves = Atomics.load(words, HEADER.moves);
      if (moves === this.#movesAtTimeout) return this.#findWithoutWaiting(key, nowS);
      if (tries >= SPINS_MAX) Atomics.wait(words, HEADER.moves, moves, 1);
      if (moves % 2 !== 0) continue;
      const at = this.#locate(key);
      // Check after a hit too: a cell that was deleted and refilled in the meantime can have the same sequence number.
      if (at === -2 || Atomics.load(words, HEADER.moves) !== moves) continue;
      return at !== -1 && this.#found.expiresS > nowS ? this.#found : null;
    }
    this.#movesAtTimeout = Atomics.load(words, HEADER.moves);
    return this.#findWithoutWaiting(key, nowS);
  }

  /** Visits every intact pin of a table that nobody writes any more. `key` holds the pool's hash and four key words. */
  salvage(visit: (key: readonly number[], backend: number, revision: number) => void): void {
    const words = this.#words;
    for (let cell = 0; cell < this.#cells; cell += 1) {
      const at = HEADER.words + cell * CELL.words;
      const state = words[at + CELL.state] ?? 0;
      if (seqOf(state) === 0 || seqOf(state) % 2 !== 0) continue;
      const key = [words[at + CELL.pool] ?? 0, ...words.subarray(at + CELL.key, at + CELL.key + 4)];
      visit(key, backendOf(state), words[at + CELL.revision] ?? 0);
    }
  }

  /** Looks up a key without waiting for the writer, which is presumed dead. Cells that are not torn are still valid. */
  #findWithoutWaiting(key: PinKey, nowS: number): FoundPin | null {
    for (let tries = 0; tries < SPINS_DEAD_MAX; tries += 1) {
      const at = this.#locate(key);
      if (at !== -2) return at !== -1 && this.#found.expiresS > nowS ? this.#found : null;
    }
    return null;
  }

  /**
   * Returns the offset of the key's cell and fills `#found`. Returns -1 if the key is absent, or -2 after a torn read.
   */
  #locate(key: PinKey): number {
    const words = this.#words;
    let cell = homeCell(key.hash, this.#cells);
    for (let probes = 0; probes < this.#cells; probes += 1) {
      const at = HEADER.words + cell * CELL.words;
      const state = Atomics.load(words, at + CELL.state);
      const seq = seqOf(state);
      if (seq === 0) return -1;
      if (seq % 2 !== 0) return -2;
      const same = sameKey(words, at, key);
      if (same) {
        this.#found.backend = backendOf(state);
        this.#found.expiresS = Atomics.load(words, at + CELL.expiresS) >>> 0;
        this.#found.revision = Atomics.load(words, at + CELL.revision) >>> 0;
      }
      if (Atomics.load(words, at + CELL.state) !== state) return -2;
      if (same) return at;
      cell = cell + 1 === this.#cells ? 0 : cell + 1;
    }
    return -1;
  }
}

/** Uses atomic loads, because a plain load could be reordered after the check of the sequence number. */
export function sameKey(words: Int32Array, at: number, key: PinKey): boolean {
  if (Atomics.load(words, at + CELL.pool) !== key.pool) return false;
  for (let word = 0; word < 4; word += 1) {
    if (Atomics.load(words, at + CELL.key + word) !== key.words[word]) return false;
  }
  return true;
}
