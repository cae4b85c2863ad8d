/**
 * Bytes of the frequent command, read piece by piece: what `codec.ts` expects next is there, or is not. One reader for JSON
 * text, one for MessagePack.
 *
 * A text is that of an earlier command where it is equal: nothing is allocated, and tables know it at a look.
 */
import { ID_PATTERN } from '@flotilla/shared/schema';
import { TEXT_MAX_CHARS } from '../../../../state/limits.ts';

const decoder = new TextDecoder();

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const DIGIT_0 = 0x30;
/** Fewer than the largest integer has. */
const DIGITS_MAX_COUNT = 15;
/** Texts of one kind that are remembered; a power of two. */
const KNOWN_COUNT = 1_024;

/** Texts of one kind, and those that were read before, each at a place that follows from its characters. */
interface Kind {
  readonly pattern: RegExp;
  readonly known: (string | null)[];
}

export const IDS = newKind(ID_PATTERN);
export const TEXTS = newKind(`^.{0,${TEXT_MAX_CHARS}}$`);

function newKind(pattern: string): Kind {
  return { pattern: new RegExp(pattern, 'u'), known: Array.from({ length: KNOWN_COUNT }, () => null) };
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

  /** Goes past these bytes where they stand here. */
  skip(literal: Uint8Array): boolean {
    const { bytes, at } = this;
    if (at + literal.length > bytes.length) return false;
    for (let nth = 0; nth < literal.length; nth++) if (bytes[at + nth] !== literal[nth]) return false;
    this.at = at + literal.length;
    return true;
  }

  /** An integer, neither negative nor too large to be exact; null where there is something else. */
  abstract integer(): number | null;

  /** Visible ASCII, and goes past it; null where there is something else, or what is not of the kind. */
  abstract text(kind: Kind): string | null;

  protected textOf({ pattern, known }: Kind, first: number, end: number, hash: number): string | null {
    const place = (hash >>> 16) & (KNOWN_COUNT - 1);
    const before = known[place] ?? null;
    if (before !== null && isAt(before, this.bytes, first, end)) return before;
    const text = decoder.decode(this.bytes.subarray(first, end));
    if (!pattern.test(text)) return null;
    known[place] = text;
    return text;
  }
}

/** Texts end with a quotation mark; the one before them belongs to the literal. */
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
  /** How many fields the map has with which the bytes begin. */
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
  for (let nth = 0; nth < text.length; nth++) if (text.charCodeAt(nth) !== bytes[first + nth]) return false;
  return true;
}
