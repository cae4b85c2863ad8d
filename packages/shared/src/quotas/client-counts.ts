/**
 * Counts what each client has open on the whole node.
 *
 * A thread has its counts in a map, and copies them to its own hash table in shared memory. The node's count is the sum
 * over all tables. No table has two writers, so a thread that dies holds no lock, and clearing its table releases
 * exactly its counts. If a table has no room for a client, only the other threads miss that count.
 */
import { hash32 } from '../balancing/index.ts';

const SETS_COUNT = 16_384;
/** A cell has a hash of its client, which is 0 until the cell is first used, and a count, which is 0 if it is free. */
const CELL_WORDS = 2;
const SET_WORDS = 16 * CELL_WORDS;
/** The header has the size of a set, which keeps the sets aligned with cache lines. */
const HEADER = { setsCount: 0, seed: 1 } as const;
const NO_CELL = -1;

/**
 * After an upgrade in place, the memory comes from the previous release's supervisor, so another layout needs another field in
 * `SharedMemory`.
 */
export function allocateClientCounts(threadCount: number, setsCount = SETS_COUNT): SharedArrayBuffer {
  const memory = new SharedArrayBuffer((1 + threadCount * setsCount) * SET_WORDS * Int32Array.BYTES_PER_ELEMENT);
  const words = new Int32Array(memory);
  words[HEADER.setsCount] = setsCount;
  // With a known seed, a client could choose addresses that fill a set.
  words[HEADER.seed] = Math.random() * 2 ** 31;
  return memory;
}

/** Releases the counts of a thread that has ended. */
export function clearClientCounts(memory: SharedArrayBuffer, threadId: number): void {
  tablesOf(memory)[threadId]?.fill(0);
}

function tablesOf(memory: SharedArrayBuffer): Int32Array[] {
  const words = new Int32Array(memory);
  const length = (words[HEADER.setsCount] as number) * SET_WORDS;
  const tables = [];
  for (let at = SET_WORDS; at < words.length; at += length) tables.push(words.subarray(at, at + length));
  return tables;
}

interface Entry {
  /** The offset of the client's set, which is the same in all tables. */
  readonly set: number;
  readonly tag: number;
  cell: number;
  count: number;
}

export class ClientCounts {
  readonly #threadId: number;
  /** A client has an entry only while it has something open, so the limits of connections bound the size. */
  readonly #entries = new Map<string, Entry>();
  #own: Int32Array = new Int32Array(SET_WORDS);
  #others: readonly Int32Array[] = [];
  #seed = 0;

  /** Without `memory`, the thread sees only its own counts. */
  constructor(threadId: number, memory?: SharedArrayBuffer) {
    this.#threadId = threadId;
    if (memory !== undefined) this.#open(memory);
  }

  /** Counts one more for `key`, unless that would exceed the limit. If true, call {@link leave} later. */
  enter(key: string, limit: number): boolean {
    const entry = this.#entries.get(key) ?? this.#newEntry(key);
    while (this.#total(entry) < limit) {
      // Each thread writes before it reads again, so two cannot both take the last slot. If both withdraw, they retry.
      this.#add(entry, 1);
      if (this.#total(entry) <= limit) {
        if (entry.count === 1) this.#entries.set(key, entry);
        return true;
      }
      this.#add(entry, -1);
    }
    return false;
  }

  /** Counts one more for `key` without a limit, which needs no count of another thread. Call {@link leave} later. */
  add(key: string): void {
    const entry = this.#entries.get(key) ?? this.#newEntry(key);
    this.#add(entry, 1);
    if (entry.count === 1) this.#entries.set(key, entry);
  }

  leave(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#add(entry, -1);
    if (entry.count === 0) this.#entries.delete(key);
  }

  #open(memory: SharedArrayBuffer): void {
    const tables = tablesOf(memory);
    this.#own = tables[this.#threadId] as Int32Array;
    this.#others = tables.toSpliced(this.#threadId, 1);
    this.#seed = new Int32Array(memory)[HEADER.seed] as number;
  }

  #newEntry(key: string): Entry {
    const set = (hash32(key, this.#seed) % (this.#own.length / SET_WORDS)) * SET_WORDS;
    return { set, tag: hash32(key, ~this.#seed) | 1, cell: NO_CELL, count: 0 };
  }

  #add(entry: Entry, change: number): void {
    entry.count += change;
    if (entry.cell === NO_CELL) entry.cell = this.#claimCell(entry);
    if (entry.cell !== NO_CELL) Atomics.store(this.#own, entry.cell + 1, entry.count);
  }

  #claimCell({ set, tag }: Entry): number {
    for (let cell = set; cell < set + SET_WORDS; cell += CELL_WORDS) {
      if (this.#own[cell + 1] !== 0) continue;
      Atomics.store(this.#own, cell, tag);
      return cell;
    }
    return NO_CELL;
  }

  #total(entry: Entry): number {
    let total = entry.count;
    for (const table of this.#others) total += countIn(table, entry);
    return total;
  }
}

function countIn(table: Int32Array, { set, tag }: Entry): number {
  for (let cell = set; cell < set + SET_WORDS; cell += CELL_WORDS) {
    const found = Atomics.load(table, cell);
    if (found === 0) break;
    if (found !== tag) continue;
    const count = Atomics.load(table, cell + 1);
    // The owner may have given the cell to another client between the two reads.
    if (count > 0 && Atomics.load(table, cell) === tag) return count;
  }
  return 0;
}
