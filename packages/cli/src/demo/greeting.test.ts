/** Checks that the demo's greeting fits an 80x24 terminal. */
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { expect, it } from 'vitest';
import { HERE } from '../invocation.ts';
import { greeting } from './greeting.ts';
import { planDemo } from './plan.ts';

const ROWS = 24;
const COLUMNS = 80;

it.each([0, 10_000])('fits the greeting on one screen with ports shifted by %d', (shift) => {
  const lines = stripVTControlCharacters(greeting(planDemo(join(HERE, '.flotilla'), shift), 12_345)).split('\n');
  // The cursor takes the last row.
  expect(lines.length).toBeLessThan(ROWS);
  expect(lines.filter((line) => line.length > COLUMNS)).toEqual([]);
});
