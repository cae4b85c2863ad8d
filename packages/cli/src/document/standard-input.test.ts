/** Tests how piped text is matched with its template. */
import { expect, it } from 'vitest';
import { isExpansion } from './standard-input.ts';

it.each([
  ['a: [1, 2]\r\nb: 3', true],
  ['a: [1, 2]\nb: 4', false],
  ['a: [1, 2]\nb: 3\nc: 5', false],
])('accepts values of variables, but no edits: %j', (text, expected) => {
  expect(isExpansion('a: [$A, ${B}]\nb: 3\n', text)).toBe(expected);
});
