/**
 * The buffer in which HTTP/1.1 heads are assembled and parsed, one at a time. Joining strings and converting each result
 * to a new buffer would cost more than parsing it.
 */
import * as syntax from '../http1/bytes.ts';
import type { MessageHead } from '../http1/head.ts';
import { HEAD_CEILING_BYTES } from '../limits.ts';

/** A bit that `append` returns in addition to those of `BYTE_CLASS`. */
export const LOWER_TOKEN = 128;
const CLASSES = syntax.BYTE_CLASS.map((bits, code) =>
  (bits & syntax.TOKEN) === 0 || (code >= 0x41 && code <= 0x5a) ? bits : bits | LOWER_TOKEN,
);
/** The HPACK decoder limits a header list to half of this. */
const bytes = Buffer.allocUnsafeSlow(2 * HEAD_CEILING_BYTES);

class HeadText {
  #length = 0;

  clear(): void {
    this.#length = 0;
  }

  /** Appends Latin-1 text, and returns the class bits that all its characters share. */
  append(text: string): number {
    const start = this.#length;
    const { length } = text;
    let shared = 0xff;
    for (let at = 0; at < length; at++) {
      const code = text.charCodeAt(at);
      shared &= CLASSES[code] as number;
      bytes[start + at] = code;
    }
    this.#length = start + length;
    return shared;
  }

  endName(): void {
    bytes[this.#length++] = 0x3a;
    bytes[this.#length++] = 0x20;
  }

  endLine(): void {
    bytes[this.#length++] = 0x0d;
    bytes[this.#length++] = 0x0a;
  }

  toString(): string {
    return bytes.toString('latin1', 0, this.#length);
  }

  /** Passes the text to an empty head, which must be parsed before the next use of this module. */
  feed(head: MessageHead): void {
    head.feed(bytes, 0, this.#length);
  }
}

export const headText = new HeadText();

/** Like `feedText` on an empty head, whose `bytes` are then valid only until the next use of this module. */
export function loadText(head: MessageHead, text: string): void {
  if (text.length > bytes.length) return head.feedText(text);
  bytes.write(text, 0, text.length, 'latin1');
  head.raw = text;
  head.bytes = bytes;
  head.base = 0;
}
