/**
 * The blocked networks of a node, as a hash table in shared memory. The control thread writes it, and the proxy threads
 * read it without locks. A lookup costs one probe for each prefix length in use, whatever the number of blocks. The slots
 * of a large table do not fit the CPU's cache, so a Bloom filter behind them answers most probes.
 *
 * A slot never changes its key, and its tag is written last, so a reader cannot see half a key. A block that has ended
 * keeps its slot until the table is full and is replaced by a copy.
 */
import { maskWord, type Network } from '../net/index.ts';

const MIN_SLOTS_COUNT = 256;
/** Most lookups find nothing, and need few probes only while at least half of the slots are empty. */
const FULL_RATIO = 0.5;
/** A new table has room for a quarter more blocks, so that copies are rare. */
const GROWTH_RATIO = 1.25;
/** The filter has one hash function, and eight bits for each slot. */
const FILTER_WORDS_PER_SLOT = 0.25;

/** The header begins with the clock, a Float64. Each family has the number of its prefix lengths, followed by them. */
const HEADER = { seed: 2, usedCount: 3, ipv4Prefixes: 4, ipv6Prefixes: 38, words: 168 } as const;
/** The tag is 0 in an empty slot, and otherwise stands for the family and the prefix length. */
const SLOT = { tag: 0, untilS: 1, key: 2, words: 6 } as const;
const IPV6_TAG = 256;

const tagOf = (wordsCount: number, prefixBits: number): number => 1 + prefixBits + (wordsCount === 1 ? 0 : IPV6_TAG);
const filterBit = (hash: number): number => 1 << (hash >>> 27);
const prefixesAt = (wordsCount: number): number => (wordsCount === 1 ? HEADER.ipv4Prefixes : HEADER.ipv6Prefixes);

export class BlockTable {
  readonly memory: SharedArrayBuffer;
  readonly #words: Int32Array;
  readonly #clock: Float64Array;
  readonly #slotsCount: number;
  readonly #filter: Int32Array;

  constructor(memory: SharedArrayBuffer) {
    this.memory = memory;
    this.#words = new Int32Array(memory);
    this.#clock = new Float64Array(memory, 0, 1);
    this.#slotsCount = (this.#words.length - HEADER.words) / (SLOT.words + FILTER_WORDS_PER_SLOT);
    this.#filter = this.#words.subarray(HEADER.words + this.#slotsCount * SLOT.words);
  }

  /** Clients influence which addresses are blocked, so `seed` must be random, or they could cause collisions. */
  static allocate(blocksCount: number, seed: number): BlockTable {
    let slotsCount = MIN_SLOTS_COUNT;
    while (slotsCount * FULL_RATIO < blocksCount * GROWTH_RATIO) slotsCount *= 2;
    const wordsCount = HEADER.words + slotsCount * (SLOT.words + FILTER_WORDS_PER_SLOT);
    const table = new BlockTable(new SharedArrayBuffer(wordsCount * Int32Array.BYTES_PER_ELEMENT));
    table.#words[HEADER.seed] = seed;
    return table;
  }

  /** Log time minus `sharedClockMs`. With it, blocks expire without a quorum and without the control thread. */
  get clockOffsetMs(): number {
    return this.#clock[0] as number;
  }

  set clockOffsetMs(offsetMs: number) {
    this.#clock[0] = offsetMs;
  }

  /**
   * Returns the prefix length of a block that contains the whole network and has not ended, or -1. `clockMs` returns
   * `sharedClockMs`, and is called only if a block matches.
   */
  covering({ words, prefixBits }: Network, clockMs: () => number): number {
    const list = prefixesAt(words.length);
    for (let nth = Atomics.load(this.#words, list); nth > 0; nth--) {
      const bits = this.#words[list + nth] as number;
      const hash = this.#hash(words, bits);
      if (bits > prefixBits || ((this.#filter[this.#filterAt(hash)] as number) & filterBit(hash)) === 0) continue;
      const at = this.#find(words, bits, hash);
      if (at > 0 && this.#untilMs(at) > clockMs() + this.clockOffsetMs) return bits;
    }
    return -1;
  }

  /** Sets the end of a block, in whole seconds of log time. 0 lifts it. Returns false if the table is full. */
  set({ words, prefixBits }: Network, untilMs: number): boolean {
    const all = this.#words;
    const hash = this.#hash(words, prefixBits);
    const found = this.#find(words, prefixBits, hash);
    if (found > 0) Atomics.store(all, found + SLOT.untilS, untilMs / 1_000);
    if (found > 0 || untilMs === 0) return true;
    if ((all[HEADER.usedCount] as number) >= this.#slotsCount * FULL_RATIO) return false;
    const at = -found;
    all.set(words, at + SLOT.key);
    all[at + SLOT.untilS] = untilMs / 1_000;
    Atomics.store(all, at + SLOT.tag, tagOf(words.length, prefixBits));
    Atomics.or(this.#filter, this.#filterAt(hash), filterBit(hash));
    Atomics.add(all, HEADER.usedCount, 1);
    this.#addPrefix(prefixesAt(words.length), prefixBits);
    return true;
  }

  /** Returns a table with free slots, and with the blocks that end after `logTimeMs`. */
  copy(logTimeMs: number): BlockTable {
    const all = this.#words;
    const live: number[] = [];
    for (let at: number = HEADER.words; at < all.length - this.#filter.length; at += SLOT.words)
      if (this.#untilMs(at) > logTimeMs) live.push(at);
    const table = BlockTable.allocate(live.length, all[HEADER.seed] as number);
    table.clockOffsetMs = this.clockOffsetMs;
    for (const at of live) {
      const tag = (all[at + SLOT.tag] as number) - 1;
      const words = Array.from({ length: tag < IPV6_TAG ? 1 : 4 }, (_, nth) => all[at + SLOT.key + nth] as number);
      table.set({ words, prefixBits: tag % IPV6_TAG }, this.#untilMs(at));
    }
    return table;
  }

  #untilMs(at: number): number {
    return (Atomics.load(this.#words, at + SLOT.untilS) >>> 0) * 1_000;
  }

  #addPrefix(list: number, prefixBits: number): void {
    const count = this.#words[list] as number;
    for (let nth = 1; nth <= count; nth++) if (this.#words[list + nth] === prefixBits) return;
    this.#words[list + count + 1] = prefixBits;
    Atomics.store(this.#words, list, count + 1);
  }

  #hash(words: readonly number[], prefixBits: number): number {
    let hash = mix((this.#words[HEADER.seed] as number) ^ tagOf(words.length, prefixBits));
    for (let nth = 0; nth < words.length; nth++) hash = mix(hash ^ maskWord(words[nth] as number, nth, prefixBits));
    return hash;
  }

  #filterAt(hash: number): number {
    return hash & (this.#filter.length - 1);
  }

  /** Returns the position of the network's slot, or the negated position of the empty slot that it would get. */
  #find(words: readonly number[], prefixBits: number, hash: number): number {
    const all = this.#words;
    const tag = tagOf(words.length, prefixBits);
    for (let slot = hash; ; slot++) {
      const at = HEADER.words + (slot & (this.#slotsCount - 1)) * SLOT.words;
      const found = Atomics.load(all, at + SLOT.tag);
      if (found === 0) return -at;
      let isSame = found === tag;
      for (let nth = 0; isSame && nth < words.length; nth++)
        isSame = all[at + SLOT.key + nth] === maskWord(words[nth] as number, nth, prefixBits);
      if (isSame) return at;
    }
  }
}

/** The finalizer of MurmurHash3. */
function mix(value: number): number {
  let hash = Math.imul(value ^ (value >>> 16), 0x85eb_ca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35);
  return hash ^ (hash >>> 16);
}
