/** Tests the parser for duration options. */
import { expect, it } from 'vitest';
import { duration, parseWhen, periodOf } from './duration.ts';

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

it.each([
  [9, '22:00', '6:00', [14, 22], [15, 6]],
  [5, '22:00', '06:00', [14, 22], [15, 6]],
  [23, '22:00', '23:00', [15, 22], [15, 23]],
  [9, '12h', '08:00:00', [14, 21], [15, 8]],
])("at %i o'clock, reads the period from %s to %s in the local zone", (...[hour, since, until, from, to]) => {
  const at = ([day, hours]: number[]) => new Date(2026, 0, day, hours);
  expect(periodOf({ since, until }, at([15, hour]).getTime())).toEqual({
    since: at(from).toISOString(),
    until: at(to).toISOString(),
  });
});

it('rejects a period that ends before it starts, and a time that no clock shows', () => {
  expect(() => periodOf({ since: '1h', until: '2h' })).toThrow('--until must be later');
  expect(() => periodOf({ since: '25:00' })).toThrow('must be an age');
});
