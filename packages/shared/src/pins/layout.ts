/**
 * Memory layout of the pin table: a header and a fixed number of cells of eight 32-bit words, in one SharedArrayBuffer.
 *
 * Cache misses dominate the cost of a lookup, so each key hashes to a pair of cells that fills one cache line. Six of
 * seven pins are found in that line. A cell has 32 bytes, or 59 bytes per pin at the maximum load factor of 55 %. There
 * is one writer, and readers need no lock.
 */

/** Word offsets in a cell. {@link cellState} builds `state`; the other words match a snapshot record. */
export const CELL = { pool: 0, key: 1, state: 5, expiresS: 6, revision: 7, words: 8 } as const;

/**
 * Word offsets in the header. `moves` is odd while cells are being moved, and readers must then retry. Allocators start
 * a large block 16 bytes into a page, so a header of twelve words aligns the cells with cache lines.
 */
export const HEADER = { cells: 0, count: 1, moves: 2, words: 12 } as const;

/** Cells per cache line. */
const PAIR_CELLS = 2;

/** The maximum load factor. Above it, probe sequences get long, so the writer rejects new pins. */
export const FILL_MAX_RATIO = 0.55;

/** Returns the number of cells needed for `pins` pins at the maximum load factor. */
export function cellsFor(pins: number): number {
  return Math.ceil(pins / FILL_MAX_RATIO / PAIR_CELLS) * PAIR_CELLS;
}

export function bytesFor(cells: number): number {
  return (HEADER.words + cells * CELL.words) * Int32Array.BYTES_PER_ELEMENT;
}

/**
 * Packs a cell's sequence number (high 16 bits) and backend slot (low 16 bits). The sequence number is 0 for an empty
 * cell, odd during a write, and even otherwise. It wraps after 32,767 writes, which cannot happen during one read: a
 * pin is rewritten only after a quarter of its TTL or when its backend changes, and each rewrite needs a log entry.
 */
export function cellState(seq: number, backend: number): number {
  return (seq << 16) | (backend & 0xffff);
}

export function seqOf(state: number): number {
  return state >>> 16;
}

export function backendOf(state: number): number {
  return state & 0xffff;
}

/** Returns the next sequence number. It alternates between odd and even, and skips 0 when it wraps. */
export function nextSeq(seq: number): number {
  return seq === 0xffff ? 2 : seq + 1;
}

/** The longest key that is stored literally. Longer keys are stored as a hash. */
export const LITERAL_KEY_MAX_BYTES = 15;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * A key in four words. The last byte is the length of a literal key, or 0xff for a hash. {@link encodeKey} reuses the
 * object.
 */
export interface PinKey {
  readonly words: Int32Array;
  readonly bytes: Uint8Array;
  /** The unsigned 32-bit hash that determines where probing starts. */
  hash: number;
  /** Hash of the pool name, which separates equal keys in different pools. */
  pool: number;
}

export function newPinKey(): PinKey {
  const words = new Int32Array(4);
  return { words, bytes: new Uint8Array(words.buffer), hash: 0, pool: 0 };
}

/** Encodes (pool, key) into `out`. Does not allocate for ASCII keys. */
export function encodeKey(pool: string, key: string, out: PinKey): void {
  out.pool = hashPool(pool);
  const { bytes, words } = out;
  if (!writeLiteral(key, out)) {
    words[0] = hash32(key, 0x1b873593) | 0;
    words[1] = hash32(key, 0x85ebca6b) | 0;
    words[2] = hash32(key, 0xc2b2ae35) | 0;
    words[3] = hash32(key, 0x27d4eb2f) | 0;
    bytes[15] = 0xff;
  }
  out.hash = hashWords(out);
}

const POOL_SEED = 0x9747b28c;
/** Caches the last pool hash, because consecutive lookups are usually for the same pool. */
const last = { pool: '', hash: hash32('', POOL_SEED) | 0 };

/** Hashes a pool name into one word. */
export function hashPool(pool: string): number {
  if (pool === last.pool) return last.hash;
  last.hash = hash32(pool, POOL_SEED) | 0;
  last.pool = pool;
  return last.hash;
}

/** Writes whole little-endian words: reading a word right after writing its bytes one by one would stall the CPU. */
function writeLiteral(key: string, { words, bytes }: PinKey): boolean {
  const { length } = key;
  if (length > LITERAL_KEY_MAX_BYTES) return false;
  words[0] = words[1] = words[2] = words[3] = 0;
  let word = 0;
  for (let at = 0; at < length; at += 1) {
    const code = key.charCodeAt(at);
    if (code > 0x7f) return writeEncoded(key, bytes);
    word |= code << ((at & 3) << 3);
    if ((at & 3) !== 3) continue;
    words[at >> 2] = word;
    word = 0;
  }
  if (length > 11) words[3] = word | (length << 24);
  else {
    words[length >> 2] = word;
    words[3] = length << 24;
  }
  return true;
}

function writeEncoded(key: string, bytes: Uint8Array): boolean {
  const encoded = encoder.encode(key);
  if (encoded.length > LITERAL_KEY_MAX_BYTES) return false;
  bytes.fill(0);
  bytes.set(encoded);
  bytes[15] = encoded.length;
  return true;
}

/** Formats a key for display: the key itself, or `#` followed by its hash. */
export function keyText(words: Int32Array): string {
  const bytes = new Uint8Array(words.slice(0, 4).buffer);
  const length = bytes[15] ?? 0;
  if (length <= LITERAL_KEY_MAX_BYTES) return decoder.decode(bytes.subarray(0, length));
  return `#${Array.from(bytes.subarray(0, 15), (byte) => byte.toString(16).padStart(2, '0')).join('')}`;
}

/** Like {@link encodeKey}, but also accepts the `#` form that {@link keyText} returns for hashed keys. */
export function encodeDisplayKey(pool: string, displayKey: string, out: PinKey): void {
  encodeKey(pool, displayKey, out);
  if (!/^#[0-9a-f]{30}$/.test(displayKey)) return;
  for (let at = 0; at < 15; at += 1) out.bytes[at] = Number.parseInt(displayKey.slice(1 + at * 2, 3 + at * 2), 16);
  out.bytes[15] = 0xff;
  out.hash = hashWords(out);
}

/**
 * MurmurHash3 x86_32 over UTF-16 code units (Appleby, 2011). It is part of the replicated state and must not change.
 */
function hash32(text: string, seed: number): number {
  let hash = seed;
  for (let at = 0; at < text.length; at += 1) hash = mix(hash, text.charCodeAt(at));
  return finish(hash ^ text.length);
}

/** Returns the hash that determines where probing starts for an encoded key. */
export function hashWords(key: { readonly words: Int32Array; readonly pool: number }): number {
  let hash = mix(0, key.pool);
  for (let at = 0; at < 4; at += 1) hash = mix(hash, key.words[at] ?? 0);
  return finish(hash);
}

function mix(hash: number, word: number): number {
  let k = Math.imul(word, 0xcc9e2d51);
  k = (k << 15) | (k >>> 17);
  const mixed = hash ^ Math.imul(k, 0x1b873593);
  return (Math.imul((mixed << 13) | (mixed >>> 19), 5) + 0xe6546b64) | 0;
}

function finish(hash: number): number {
  let h = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

/** Maps a hash to the first cell of its home pair, by scaling instead of a modulo. `cells` must be even. */
export function homeCell(hash: number, cells: number): number {
  return Math.floor((hash / 4_294_967_296) * (cells / PAIR_CELLS)) * PAIR_CELLS;
}
