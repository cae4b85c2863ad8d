/** Options that take a duration. */
import { expect, it } from 'vitest';
import { duration } from './duration.ts';

it('reads units, and a bare number in the unit that the option has always had', () => {
  expect(['30s', '1m', '30000', '0'].map(duration())).toEqual([30_000, 60_000, 30_000, 0]);
  expect(['30', '500ms'].map(duration({ unitMs: 1_000 }))).toEqual([30_000, 500]);
});

it('says what is allowed', () => {
  expect(() => duration()('soon')).toThrow('must be a duration such as 500ms, 30s or 5m');
  expect(() => duration({ maxMs: 3_600_000 })('2h')).toThrow('must be between 0ms and 1h');
});
