/**
 * Validates MessagePack before msgpackr decodes it, and rejects every type that `pack` does not write. This keeps out
 * extensions: dates, bigints, and record definitions, which msgpackr caches and compiles to code. Lengths, nesting and
 * UTF-8 are checked too, so that decoding can neither fail nor depend on the library version.
 */
import { isUtf8 } from 'node:buffer';

const PROTO = Buffer.from('__proto__');
const CUT_SHORT = 'is cut short';

export class Scan {
  /** The total number of fields in all maps. */
  fields = 0;
  readonly #bytes: Uint8Array;
  #at = 0;
  /** Offset of the most recent string. */
  #textAt = 0;
  #error: string | null = null;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Returns an error message, or null if the bytes are exactly one valid value. */
  run(levels: number): string | null {
    this.#value(levels);
    if (this.#error === null && this.#at < this.#bytes.length) this.#error = 'has more behind its end';
    return this.#error;
  }

  /** Skips one value. Returns false if it is invalid. */
  #value(levels: number): boolean {
    if (this.#at >= this.#bytes.length) return this.#fail(CUT_SHORT);
    const token = this.#bytes[this.#at++] as number;
    if (token < 0x80 || token >= 0xe0) return true;
    if (token < 0x90) return this.#map(token - 0x80, levels);
    if (token < 0xa0) return this.#array(token - 0x90, levels);
    if (token < 0xc0) return this.#text(token - 0xa0);
    switch (token) {
      case 0xc0:
      case 0xc2:
      case 0xc3:
        return true;
      case 0xcb:
        return this.#float();
      case 0xcc:
      case 0xd0:
        return this.#skip(1);
      case 0xcd:
      case 0xd1:
        return this.#skip(2);
      case 0xce:
      case 0xd2:
        return this.#skip(4);
      case 0xd9:
      case 0xda:
      case 0xdb:
        return this.#text(this.#length(1 << (token - 0xd9)));
      case 0xdc:
      case 0xdd:
        return this.#array(this.#length(2 << (token - 0xdc)), levels);
      case 0xde:
      case 0xdf:
        return this.#map(this.#length(2 << (token - 0xde)), levels);
      default:
        return this.#fail(`has a type that is never written: 0x${token.toString(16)}`);
    }
  }

  #map(count: number, levels: number): boolean {
    if (!this.#checkContainer(count * 2, levels)) return false;
    this.fields += count;
    for (let nth = 0; nth < count; nth++) if (!this.#key() || !this.#value(levels - 1)) return false;
    return true;
  }

  #array(count: number, levels: number): boolean {
    if (!this.#checkContainer(count, levels)) return false;
    for (let nth = 0; nth < count; nth++) if (!this.#value(levels - 1)) return false;
    return true;
  }

  /** Checks the depth and length of a map or array. Each element needs at least one byte. */
  #checkContainer(count: number, levels: number): boolean {
    if (levels === 0) return this.#fail('is nested too deep');
    return count <= this.#bytes.length - this.#at || this.#fail(CUT_SHORT);
  }

  #key(): boolean {
    const token = this.#bytes[this.#at] ?? 0;
    const isText = (token >= 0xa0 && token < 0xc0) || (token >= 0xd9 && token <= 0xdb);
    if (!isText) return this.#fail('has a key that is no text');
    if (!this.#value(0)) return false;
    const { length } = PROTO;
    if (this.#at - this.#textAt !== length || this.#bytes[this.#textAt] !== PROTO[0]) return true;
    return !PROTO.equals(this.#bytes.subarray(this.#textAt, this.#at)) || this.#fail('has the key __proto__');
  }

  #text(length: number): boolean {
    const start = this.#at;
    this.#textAt = start;
    if (!this.#skip(length)) return false;
    const bytes = this.#bytes;
    const end = this.#at;
    let at = start;
    while (at < end && (bytes[at] as number) < 0x80) at++;
    if (at === end) return true;
    if (!isUtf8(bytes.subarray(start, end))) return this.#fail('has a text that is not UTF-8');
    const isMarked = bytes[start] === 0xef && bytes[start + 1] === 0xbb && bytes[start + 2] === 0xbf;
    return !isMarked || this.#fail('has a text with a byte order mark');
  }

  #float(): boolean {
    const start = this.#at;
    if (!this.#skip(8)) return false;
    // An exponent of all ones means NaN or infinity.
    const high = ((this.#bytes[start] as number) << 8) | (this.#bytes[start + 1] as number);
    return (high & 0x7ff0) !== 0x7ff0 || this.#fail('has a number that JSON has not');
  }

  /** Reads a big-endian length. Returns Infinity if the input is truncated. */
  #length(bytes: number): number {
    const start = this.#at;
    if (!this.#skip(bytes)) return Infinity;
    let length = 0;
    for (let at = start; at < this.#at; at++) length = length * 256 + (this.#bytes[at] as number);
    return length;
  }

  #skip(length: number): boolean {
    if (length > this.#bytes.length - this.#at) return this.#fail(CUT_SHORT);
    this.#at += length;
    return true;
  }

  #fail(error: string): false {
    this.#error ??= error;
    return false;
  }
}
