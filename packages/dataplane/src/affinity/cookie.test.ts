/** Tests that affinity cookies round-trip and that forged ones are rejected. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { CookieReader, decodeCookie, encodeCookie } from './cookie.ts';

const scope = { key: 'secret', pool: 'app' };
const content = { backendId: 'b1', expiresMs: 1_700_000_000_000 };

test('decodes a cookie that was signed with the same key', () => {
  expect(decodeCookie(scope, encodeCookie(scope, content))).toEqual(content);
});

test('rejects a cookie with the wrong key, the wrong pool or modified content', () => {
  const value = encodeCookie(scope, content);
  expect(decodeCookie({ ...scope, key: 'other' }, value)).toBeNull();
  expect(decodeCookie({ ...scope, pool: 'other' }, value)).toBeNull();
  expect(decodeCookie(scope, value.replace('b1', 'b2'))).toBeNull();
  expect(decodeCookie(scope, `${value}.x`)).toBeNull();
  for (const malformed of ['', '.', 'b1', 'b1..', 'b1.zz.', `${value}=`])
    expect(decodeCookie(scope, malformed)).toBeNull();
});

test('rejects a cookie with any single character changed', () => {
  const value = encodeCookie(scope, content);
  fc.assert(
    fc.property(
      fc.nat(value.length - 1),
      fc.constantFrom('a', 'b', 'X', 'Z', '0', '9', '-', '_', '.'),
      (index, character) => {
        fc.pre(value[index] !== character);
        expect(decodeCookie(scope, value.slice(0, index) + character + value.slice(index + 1))).toBeNull();
      },
    ),
  );
});

test('the reader does not reuse cached results for another key or pool', () => {
  const reader = new CookieReader();
  const value = encodeCookie(scope, content);
  expect(reader.read(scope, value)).toEqual(content);
  expect(reader.read(scope, value)).toEqual(content);
  expect(reader.read({ ...scope, key: 'new' }, value)).toBeNull();
  expect(reader.read({ ...scope, pool: 'other' }, value)).toBeNull();
});
