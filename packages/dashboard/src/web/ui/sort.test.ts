/** Tests the order of table rows. */
import { expect, it } from 'vitest';
import { holdOrder, sortRows, type SortValue } from './sort.ts';

const same = <T extends SortValue>(value: T): T => value;

it('sorts numbers by value and names naturally, with unknown values last in both directions', () => {
  expect(sortRows([100, null, 9, 20], same, false)).toEqual([9, 20, 100, null]);
  expect(sortRows([100, null, 9, 20], same, true)).toEqual([100, 20, 9, null]);
  expect(sortRows(['b10', 'B3', 'b2'], same, false)).toEqual(['b2', 'B3', 'b10']);
});

it('keeps the order of rows with equal values in both directions', () => {
  for (const isDescending of [false, true])
    expect(sortRows(['c', 'a', 'b'], () => 0, isDescending)).toEqual(['c', 'a', 'b']);
});

it('holds rows in place although others rank higher now, and replaces only removed ones', () => {
  expect(holdOrder(['a', 'b'], { all: ['c', 'b', 'a'], wanted: ['c', 'b'] }, same)).toEqual(['a', 'b']);
  expect(holdOrder(['a', 'b'], { all: ['d', 'c', 'b'], wanted: ['d', 'c'] }, same)).toEqual(['b', 'd']);
});
