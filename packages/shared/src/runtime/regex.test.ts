/** Tests the shortcut for expressions that begin with literal text. */
import { expect, test } from 'vitest';
import { Regex, regexError } from './regex.ts';

test('finds the same matches with and without the shortcut for a literal start', () => {
  const parts = ['', 'a', '/b', '?', '*', '{0}', '|', '(?i)', '\\Q\\E', '$'];
  const patterns = parts.flatMap((a) => parts.flatMap((b) => parts.map((c) => `^/a${a}${b}${c}`)));
  for (const pattern of patterns.filter((text) => regexError(text) === null)) {
    const regex = new Regex(pattern);
    for (const text of ['', '/', '/a', '/aa', '/aA', '/a/', '/a/b', '/b', 'x/a'])
      expect(regex.test(text), `${pattern} on ${text}`).toBe(regex.endOfMatch(text) >= 0);
  }
});
