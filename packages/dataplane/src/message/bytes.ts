/**
 * A lookup table of HTTP/1.1 character classes: token (RFC 9110 §5.6.2), field value (§5.5) and request target (RFC
 * 9112 §3.2).
 *
 * The classes accept what real clients send, and reject characters on which parsers have disagreed.
 */

export const HTAB = 0x09;
export const LF = 0x0a;
export const CR = 0x0d;
export const SP = 0x20;
export const COLON = 0x3a;
export const SEMICOLON = 0x3b;
export const SLASH = 0x2f;
export const QUESTION = 0x3f;

/** Bits of {@link BYTE_CLASS}. */
export const TOKEN = 1;
export const VALUE = 2;
export const TARGET = 4;
export const DIGIT = 8;
export const HOST = 16;
/** The characters of a header name that no server confuses with another name or with a CGI variable. */
export const PLAIN_NAME = 32;

/** Class bits, indexed by byte. A code above 255 belongs to no class, because `undefined & bit` is 0. */
export const BYTE_CLASS: Uint8Array = new Uint8Array(256);
/** The value of each hexadecimal digit, indexed by byte. Other bytes map to 255. */
export const HEX_VALUE: Uint8Array = new Uint8Array(256).fill(255);

function mark(characters: string, bit: number): void {
  for (const character of characters) {
    const code = character.charCodeAt(0);
    BYTE_CLASS[code] = (BYTE_CLASS[code] as number) | bit;
  }
}

const DIGITS = '0123456789';
const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
mark(`!#$%&'*+-.^_\`|~${DIGITS}${LETTERS}`, TOKEN);
mark(DIGITS, DIGIT);
mark(`-${DIGITS}${LETTERS}`, PLAIN_NAME);
// RFC 3986 reg-name, except the comma, which could join two hosts in one value. The caller handles IPv6 brackets.
mark(`-._~%!$&'()*+;=${DIGITS}${LETTERS}`, HOST);
for (let code = 0; code < 256; code++) {
  if (code === HTAB || (code >= 0x20 && code !== 0x7f)) BYTE_CLASS[code] = (BYTE_CLASS[code] as number) | VALUE;
  // Exclude `#`, because a fragment is never part of a request.
  if (code > 0x20 && code < 0x7f && code !== 0x23) BYTE_CLASS[code] = (BYTE_CLASS[code] as number) | TARGET;
}
for (let value = 0; value < 16; value++) {
  HEX_VALUE['0123456789abcdef'.charCodeAt(value)] = value;
  HEX_VALUE['0123456789ABCDEF'.charCodeAt(value)] = value;
}

export const isBlank = (code: number): boolean => code === 0x20 || code === 0x09;

/** Compares `text` from `start` to `end` case-insensitively with `lower`, which must be lower-case ASCII. */
export function equalsIgnoreCase(text: string, start: number, end: number, lower: string): boolean {
  if (end - start !== lower.length) return false;
  for (let at = 0; at < lower.length; at++) {
    let code = text.charCodeAt(start + at);
    if (code >= 0x41 && code <= 0x5a) code |= 0x20;
    if (code !== lower.charCodeAt(at)) return false;
  }
  return true;
}

/** Replaces control characters by spaces, except for tabs and for NUL, CR and LF, which can end a line or a string. */
export function blankControls(text: string): string {
  // oxlint-disable-next-line no-control-regex -- control characters are the subject
  return text.replaceAll(/[\x01-\x08\x0b\x0c\x0e-\x1f\x7f]/g, ' ');
}
