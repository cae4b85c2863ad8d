/** Tests the formats of figures. */
import { expect, it } from 'vitest';
import { abbreviated, duration, figure, latency, percent } from './format.ts';

it('never rounds a small figure to zero', () => {
  expect([0, 0.004, 9.94, 1234.5].map(figure)).toEqual(['0', '0.004', '9.9', '1,235']);
  expect([0, 0.00001, 0.034, 0.5].map(percent)).toEqual(['0 %', '< 0.1 %', '3.4 %', '50 %']);
});

it('chooses the unit of a time by its size', () => {
  expect([0.42, 85.2, 999.8, 1500].map(latency)).toEqual(['0.42 ms', '85 ms', '1 s', '1.5 s']);
  expect([-5, 59_000, 3_660_000, 90_000_000].map(duration)).toEqual(['0 s', '59 s', '1 h 1 min', '1 d 1 h']);
});

it('lists a few names and counts the rest', () => {
  expect(abbreviated(['a', 'b'])).toBe('a and b');
  expect(abbreviated(['a', 'b', 'c', 'd'], 2)).toBe('a, b and 2 more');
});
