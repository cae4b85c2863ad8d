/** Names the characters that break a YAML file although an editor shows nothing wrong, as after pasting from a web page. */
import { blankJsonComments } from './json-comments.ts';

const LONE_CR = /\r(?!\n|$)/;
/** Does not match unquoted values such as `http://host` and `path: /*`. */
const SLASH_COMMENT = /^\s*\/[/*]|\s\/\/\s|\s\/\*\s+\w/;
const CAUSES: readonly (readonly [pattern: RegExp, name: string, advice: string])[] = [
  [/[\u00a0\u2007\u202f]/, 'a no-break space', 'replace it with a normal space'],
  [/(?! )\p{Z}|\u0085/u, 'a Unicode space or line separator', 'replace it with a normal one'],
  [/\p{Cf}/u, 'a zero-width character', 'delete it'],
  [/(?<=^ *(?:- *)?)\t/, 'a tab in its indentation', 'indent with spaces'],
  [/[\u2018-\u201f]/, 'a typographic quote', `replace it with ' or "`],
];

export const hasCrLineEnds = (text: string): boolean => LONE_CR.test(text);

/**
 * Returns a remark to append to an error, or ''. `lines` are the numbers of the lines that may have caused it, the most
 * likely first. The remark quotes nothing, because the text may contain secrets.
 */
export function invisibleCause(text: string, lines: readonly number[]): string {
  if (hasCrLineEnds(text)) return '; the file has CR line ends, so save it with LF or CRLF';
  const all = blankJsonComments(text)
    .replace(/^\ufeff/, '')
    .split('\n', Math.max(0, ...lines));
  for (const line of lines) {
    const content = (all[line - 1] ?? '').replace(/(?:^|[ \t])#[^]*/, '');
    for (const [pattern, name, advice] of CAUSES) {
      const found = pattern.exec(content);
      if (found === null || /^[ \t\r]*$/.test(content)) continue;
      const code = found[0].codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0');
      return `; line ${line} has ${name} (U+${code}) in column ${found.index + 1}, so ${advice}`;
    }
    if (SLASH_COMMENT.test(content))
      return `; line ${line} has a // or /* comment, which only valid JSON may have, so delete it or use #`;
  }
  return '';
}
