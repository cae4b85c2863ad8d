/** Tests the parser for duration options. */
import { expect, it } from 'vitest';
import { duration, parseWhen } from './duration.ts';

it("parses durations with a unit, and bare numbers in the option's default unit", () => {
  expect(['30s', '1m', '30000', '0'].map(duration())).toEqual([30_000, 60_000, 30_000, 0]);
  expect(['30', '500ms'].map(duration({ unitMs: 1_000 }))).toEqual([30_000, 500]);
});

it('rejects invalid and out-of-range durations with a helpful message', () => {
  expect(() => duration()('soon')).toThrow('must be a duration such as 500ms, 30s or 5m');
  expect(() => duration({ maxMs: 3_600_000 })('2h')).toThrow('must be between 0ms and 1h');
});

it('reads any duration as an age, and does not read a short number as a date', () => {
  const latestMs = Date.parse(parseWhen('1h30m')) + 5_400_000;
  expect(latestMs).toBeLessThanOrEqual(Date.now());
  expect(parseWhen('2026-01-31')).toBe('2026-01-31T00:00:00.000Z');
  for (const text of ['5', 'last 2', '999999999999d']) expect(() => parseWhen(text)).toThrow('must be an age');
});
