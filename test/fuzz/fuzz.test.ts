/**
 * Runs the fuzzer on a fixed number of cases: the proxy and the reference must agree, and every mutation must be tried. For a
 * longer run, use `./scripts/with-node node test/fuzz/main.ts`.
 */
import { rounds } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { fuzz } from './fuzz.ts';

const CASES_COUNT = rounds(1_000, 10_000);
const SEED = 1;

it('forwards only what a strict reference parser reads the same way', async () => {
  const { cases, coverage, disagreements } = await fuzz({ seed: SEED, casesCount: CASES_COUNT });
  expect(disagreements).toEqual([]);
  const untried = [...coverage].filter(([, { tried }]) => tried === 0).map(([name]) => name);
  expect(untried, `${cases} cases`).toEqual([]);
});
