/** Tests the entries that give an API token as its hash. */
import { expect, it } from 'vitest';
import { readTokens, warnOfMalformedTokens } from './tokens.ts';

it.each([
  ['AB'.repeat(32), 'ab'.repeat(32)],
  ['ab'.repeat(31), '00'.repeat(32)],
  ['', '00'.repeat(32)],
])('never accepts the text "sha256:%s" itself as a token', (hex, hash) => {
  const tokens = readTokens({ text: () => `admin:sha256:${hex}`, file: () => null, report: () => undefined });
  expect(tokens).toMatchObject({ hashed: [{ hash, isPlain: false }], firstAdmin: null });
  const warnings: unknown[] = [];
  warnOfMalformedTokens(tokens.hashed, { warn: (fields: unknown) => void warnings.push(fields) });
  expect(warnings).toEqual(hex.length === 64 ? [] : [{ role: 'admin', owner: '' }]);
});
