/**
 * Token readers for the fast `backend.set` decoder, one for JSON and one for MessagePack.
 *
 * Strings are interned: a repeated string needs no allocation, and table lookups with it are faster.
 */
import { ID_PATTERN } from '@flotilla/shared/schema';
import { TEXT_MAX_CHARS } from '../../../../state/limits.ts';

const decoder = new TextDecoder();

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const DIGIT_0 = 0x30;
/** Any number with this many digits is a safe integer. */
const DIGITS_MAX_COUNT = 15;
/** Size of each string cache. Must be a power of two. */
const CACHE_SIZE = 1_024;

/** A kind of string: the pattern it must match, and a cache of previously read values indexed by hash. */
interface Kind {
  readonly pattern: RegExp;
  readonly known: (string | null)[];
}

export const IDS = newKind(ID_PATTERN);
export const TEXTS = newKind(`^.{0,${TEXT_MAX_CHARS}}$`);

function newKind(pattern: string): Kind {
  return { pattern: new RegExp(pattern, 'u'), known: Array.from({ length: CACHE_SIZE }, () => null) };
}

abstract class Reader {
  protected readonly bytes: Uint8Array;
  protected at = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get isDone(): boolean {
    return this.at === this.bytes.length;
  }

  /** Consumes `literal` if the input continues with it. Returns whether it did. */
  skip(literal: Uint8Array): boolean {
    const { bytes, at } = this;
    if (at + literal.length > bytes.length) return false;
    for (let index = 0; index < literal.length; index++) if (bytes[at + index] !== literal[index]) return false;
    this.at = at + literal.length;
    return true;
  }

  /** Reads a non-negative safe integer. Returns null for any other token. */
  abstract integer(): number | null;

  /** Reads a printable ASCII string. Returns null for any other token, or if the string does not match `kind`. */
  abstract text(kind: Kind): string | null;

  protected textOf({ pattern, known }: Kind, first: number, end: number, hash: number): string | null {
    const bucket = (hash >>> 16) & (CACHE_SIZE - 1);
    const cached = known[bucket] ?? null;
    if (cached !== null && isAt(cached, this.bytes, first, end)) return cached;
    const text = decoder.decode(this.bytes.subarray(first, end));
    if (!pattern.test(text)) return null;
    known[bucket] = text;
    return text;
  }
}

/** Reads JSON tokens. A string's opening quote must already have been consumed as part of the preceding literal. */
export class JsonReader extends Reader {
  integer(): number | null {
    const { bytes, at: first } = this;
    let value = 0;
    let at = first;
    for (; at < bytes.length; at++) {
      const digit = (bytes[at] as number) - DIGIT_0;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
    }
    this.at = at;
    const count = at - first;
    return count === 1 || (count > 1 && count <= DIGITS_MAX_COUNT && bytes[first] !== DIGIT_0) ? value : null;
  }

  text(kind: Kind): string | null {
    const { bytes, at: first } = this;
    let hash = 0;
    let at = first;
    for (; at < bytes.length; at++) {
      const unit = bytes[at] as number;
      if (unit === QUOTE) break;
      if (unit < 0x20 || unit > 0x7e || unit === BACKSLASH) return null;
      hash = Math.imul(hash ^ unit, 0x9e3779b1);
    }
    if (at === bytes.length) return null;
    this.at = at + 1;
    return this.textOf(kind, first, at, hash);
  }
}

export class PackedReader extends Reader {
  /** Reads the MessagePack map header and returns the number of fields. */
  fields(): number {
    return (this.bytes[this.at++] ?? 0) - 0x80;
  }

  integer(): number | null {
    const token = this.bytes[this.at++] ?? 0xff;
    if (token < 0x80) return token;
    return token < 0xcc || token > 0xce ? null : this.#bigEndian(1 << (token - 0xcc));
  }

  text(kind: Kind): string | null {
    const { bytes } = this;
    const token = bytes[this.at++] ?? 0;
    const isShort = token >= 0xa0 && token < 0xc0;
    const length = isShort ? token - 0xa0 : token === 0xd9 || token === 0xda ? this.#bigEndian(token - 0xd8) : null;
    const first = this.at;
    if (length === null || length > bytes.length - first) return null;
    const end = first + length;
    let hash = 0;
    for (let at = first; at < end; at++) {
      const unit = bytes[at] as number;
      if (unit < 0x20 || unit > 0x7e) return null;
      hash = Math.imul(hash ^ unit, 0x9e3779b1);
    }
    this.at = end;
    return this.textOf(kind, first, end, hash);
  }

  #bigEndian(count: number): number | null {
    const end = this.at + count;
    if (end > this.bytes.length) return null;
    let value = 0;
    for (; this.at < end; this.at++) value = value * 256 + (this.bytes[this.at] as number);
    return value;
  }
}

function isAt(text: string, bytes: Uint8Array, first: number, end: number): boolean {
  if (text.length !== end - first) return false;
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) !== bytes[first + index]) return false;
  return true;
}
