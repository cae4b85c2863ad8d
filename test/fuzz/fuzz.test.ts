/**
 * Runs the fuzzer on a fixed number of cases: the proxy and the reference must agree, and every mutation must be tried. For a
 * longer run or a single case, use `./scripts/with-node node test/fuzz/main.ts`.
 */
import { freshSeed, rounds } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { fuzz } from './fuzz.ts';

/** The seeds of the cases that once failed. */
const KEPT_CASES = [1_143_011_783, 1_484_824_701];

it('forwards only what a strict reference parser reads the same way, in new cases', async () => {
  const { disagreements } = await fuzz({ seed: freshSeed(), casesCount: rounds(1_000, 10_000) });
  expect(disagreements, 'replay a seed with test/fuzz/main.ts --case SEED, and add it to KEPT_CASES').toEqual([]);
});

it.each(KEPT_CASES)('agrees with the reference parser in case %i, which once failed', async (seed) => {
  expect((await fuzz({ seed, casesCount: 1 })).disagreements).toEqual([]);
});

// These cases are fixed, because as many new ones can lack a mutation.
it('agrees with the reference parser in cases that try every mutation', async () => {
  const { coverage, disagreements } = await fuzz({ seed: 1, casesCount: 1_000 });
  expect(disagreements).toEqual([]);
  expect([...coverage].filter(([, { tried }]) => tried === 0).map(([name]) => name)).toEqual([]);
});
