/**
 * Seeded 32-bit MurmurHash3 over the UTF-16 code units of a string, used for all deterministic backend selection.
 *
 * It uses only integer arithmetic, so results are identical on every node and platform. It does not resist chosen keys:
 * as with any consistent hash, a client that controls the key can choose the backend.
 */

const C1 = 0xcc9e2d51;
const C2 = 0x1b873593;

export function hash32(text: string, seed: number): number {
  let h = seed | 0;
  const pairs = text.length & ~1;
  for (let at = 0; at < pairs; at += 2) {
    h ^= scramble(text.charCodeAt(at) | (text.charCodeAt(at + 1) << 16));
    h = (h << 13) | (h >>> 19);
    h = (Math.imul(h, 5) + 0xe6546b64) | 0;
  }
  if (pairs < text.length) h ^= scramble(text.charCodeAt(pairs));
  return mix32(h ^ (text.length * 2));
}

/** Combines two 32-bit hashes so that every input bit affects every output bit. */
export function combine32(a: number, b: number): number {
  let h = a | 0;
  h ^= scramble(b);
  h = (h << 13) | (h >>> 19);
  return mix32((Math.imul(h, 5) + 0xe6546b64) | 0);
}

function scramble(k: number): number {
  const once = Math.imul(k, C1);
  return Math.imul((once << 15) | (once >>> 17), C2);
}

function mix32(value: number): number {
  let h = value;
  h ^= h >>> 16;
  h = Math.imul(h, 0x85ebca6b);
  h ^= h >>> 13;
  h = Math.imul(h, 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}
