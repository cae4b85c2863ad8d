/**
 * The one way from this program to a terminal. Much of what it shows was written by others: reasons of drains, keys of
 * sessions, answers of backends and servers. A control character among that could move the cursor, hide a line or reverse
 * its order, so it is shown as an escape. Colours are known as our own by a mark that is drawn anew for each process.
 */
import { randomInt } from 'node:crypto';
import { HIDDEN_CHARACTERS } from '@flotilla/shared';

const hiddenOrBreak = new RegExp(`[\\n${HIDDEN_CHARACTERS}]`, 'g');

/** More parameters of a colour, which whoever lays out a table takes for a part of it. */
const MARK = Array.from({ length: 3 }, () => `;${randomInt(1_000, 10_000)}`).join('');
const colourOrHidden = new RegExp(`\\u001b\\[(\\d+)${MARK}m|[${HIDDEN_CHARACTERS}]`, 'g');

/** Libraries also colour wherever `CI` is set, but that is where scripts read our output. */
function wantsColours({ NO_COLOR, FORCE_COLOR, TERM }: NodeJS.ProcessEnv): boolean {
  if (NO_COLOR) return false;
  if (FORCE_COLOR) return FORCE_COLOR !== '0' && FORCE_COLOR !== 'false';
  return process.stdout.isTTY && TERM !== 'dumb';
}

const isColoured = wantsColours(process.env);

const painted =
  (begin: number, end: number) =>
  (text: string): string =>
    isColoured ? `\u001b[${begin}${MARK}m${text}\u001b[${end}${MARK}m` : text;

export const colors = {
  bold: painted(1, 22),
  dim: painted(2, 22),
  red: painted(31, 39),
  green: painted(32, 39),
  yellow: painted(33, 39),
};

const NAMED: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

function escaped(character: string): string {
  const code = character.charCodeAt(0);
  return NAMED[character] ?? (code < 256 ? `\\x${hex(code, 2)}` : `\\u${hex(code, 4)}`);
}

const hex = (code: number, digits: number): string => code.toString(16).padStart(digits, '0');

/** Text of others that must not begin a line of its own: a cell, an event, an error. */
export function oneLine(text: string): string {
  return text.replace(hiddenOrBreak, escaped);
}

/** What a terminal may be given: our colours, and everything else visible. */
export function presentable(text: string): string {
  return text.replace(colourOrHidden, (found, colour: string | undefined) =>
    colour === undefined ? escaped(found) : `\u001b[${colour}m`,
  );
}

/** A result, to standard output. */
export function writeOut(text: string): void {
  process.stdout.write(presentable(text));
}

/** Remarks and failures, to standard error. */
export function writeError(text: string): void {
  process.stderr.write(presentable(text));
}

/** Writes a remark that is not part of the result to standard error. */
export function remark(text: string): void {
  writeError(`${text}\n`);
}
