/** Tests parsing of durations with units, alone and in documents. */
import { expect, it } from 'vitest';
import { parseDurationMs, resolveDurations } from './durations.ts';

it.each([
  ['500ms', 500],
  ['30s', 30_000],
  ['1.5m', 90_000],
  ['1h30m', 5_400_000],
  ['2d', 172_800_000],
  ...['30', '', 's', '-1s', '1 s', '1S', '1e3s', '5min'].map((text): [string, null] => [text, null]),
])('parses the duration %j as %j', (text, expected) => {
  expect(parseDurationMs(text)).toBe(expected);
});

it('converts durations in a document but leaves user-defined maps unchanged', () => {
  const document = { pools: [{ name: '5s', slowStartMs: '5s', timeoutMs: 'soon', tags: { delayMs: '5s' } }] };
  resolveDurations(document);
  expect(document).toEqual({ pools: [{ name: '5s', slowStartMs: 5_000, timeoutMs: 'soon', tags: { delayMs: '5s' } }] });
});
