/**
 * Header name folding. CGI, WSGI and PHP map `X-User`, `X_User` and `X.User` to the same variable, so setting or
 * removing a header must cover all of these spellings.
 */

const DASH = 0x2d;
/** Maps each byte to its folded form: letters to lower case, digits to themselves, and everything else to a dash. */
const FOLDED: Uint8Array = new Uint8Array(256).fill(DASH);
for (let code = 0x30; code <= 0x39; code++) FOLDED[code] = code;
for (let code = 0x61; code <= 0x7a; code++) FOLDED[code] = FOLDED[code - 0x20] = code;

export function foldName(name: string): string {
  return name.toLowerCase().replace(/[^0-9a-z]/g, '-');
}

/** Returns whether `text` from `start` to `end` folds to `folded`. */
export function isFoldedName(text: string, start: number, end: number, folded: string): boolean {
  if (end - start !== folded.length) return false;
  for (let at = 0; at < folded.length; at++)
    if (FOLDED[text.charCodeAt(start + at)] !== folded.charCodeAt(at)) return false;
  return true;
}
