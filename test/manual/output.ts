/** Compares the output of a command with what a page shows. */
import { stripVTControlCharacters } from 'node:util';

const ALWAYS_VARYING = [String.raw`\d{4}-\d\d-\d\dT[\d:.]+Z`, String.raw`(?<=\b(?:revision|index|term)["']?:? ?)\d+`];

/** The widths of columns depend on their values, so all white space counts as one space. */
const normalize = (text: string): string => stripVTControlCharacters(text).replaceAll(/\s+/g, ' ').trim();

/** `…` stands for any text. A part that matches one of the `varying` expressions stands for any other match of it. */
export function matchesOutput(shown: string, actual: string, varying: readonly string[] = []): boolean {
  const mask = (text: string): string =>
    [...ALWAYS_VARYING, ...varying].reduce(
      // Characters of the private use area cannot be mistaken for output, or be matched by a later expression.
      (masked, source, index) => masked.replaceAll(new RegExp(source, 'g'), String.fromCodePoint(0xe000 + index)),
      normalize(text),
    );
  const parts = mask(shown).split(/ ?… ?/);
  return new RegExp(`^${parts.map((part) => RegExp.escape(part)).join('.*')}$`).test(mask(actual));
}
