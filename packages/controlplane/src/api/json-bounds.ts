/**
 * Rejects JSON that would use too much memory, before it is parsed. For example, the three bytes `{},` become an object
 * twenty times that size.
 */
import { FlotillaError } from '@flotilla/shared';
import { VALUES_MAX_COUNT } from '@flotilla/shared/schema';
import { BODY_CONTAINERS_MAX_COUNT, BODY_DEPTH_MAX, BODY_ITEMS_MAX_COUNT } from '../limits.ts';

const [QUOTE, COMMA, BACKSLASH] = [0x22, 0x2c, 0x5c];
/** With the bit 0x20 set, brackets become braces. */
const [OPENING, CLOSING, BRACE_BIT] = [0x7b, 0x7d, 0x20];

/** A body that may have `maxBytes` may have one value, and one list or map, for this many of them. */
const BYTES_PER = { value: 16, container: 64 };

/** Checks only the size and nesting limits. Syntax errors are left to the parser. */
export function jsonBoundsError(text: string, maxBytes = Infinity): FlotillaError | null {
  // Each level takes two characters.
  if (text.length <= 2 * BODY_DEPTH_MAX) return null;
  const valuesMax = Math.min(VALUES_MAX_COUNT, Math.floor(maxBytes / BYTES_PER.value));
  const containersMax = Math.min(BODY_CONTAINERS_MAX_COUNT, Math.floor(maxBytes / BYTES_PER.container));
  const outerItems: number[] = [];
  let [items, values, containers] = [0, 0, 0];
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = stringEnd(text, at);
    else if (code === COMMA) {
      if (++items >= BODY_ITEMS_MAX_COUNT)
        return tooLarge(`a list or map with more than ${BODY_ITEMS_MAX_COUNT} entries`);
      if (++values > valuesMax) return tooLarge(`more than ${valuesMax} values`);
    } else if ((code | BRACE_BIT) === OPENING) {
      if (outerItems.push(items) > BODY_DEPTH_MAX + 1)
        return new FlotillaError('BAD_REQUEST', `the body has more than ${BODY_DEPTH_MAX} nested levels`);
      if (++containers > containersMax) return tooLarge(`more than ${containersMax} lists and maps`);
      items = 0;
    } else if ((code | BRACE_BIT) === CLOSING) items = outerItems.pop() ?? 0;
  }
  return null;
}

/** Returns the position of the quote that closes the string at `start`. */
export function stringEnd(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end >= 0; end = text.indexOf('"', end + 1)) {
    let backslashes = 0;
    while (text.charCodeAt(end - 1 - backslashes) === BACKSLASH) backslashes++;
    if (backslashes % 2 === 0) return end;
  }
  return text.length;
}

function tooLarge(what: string): FlotillaError {
  return new FlotillaError('TOO_LARGE', `the body has ${what}`, {
    hint: 'The limits are in docs/reference.md and docs/memory.md.',
  });
}
