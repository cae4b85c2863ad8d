/** The seeds and the size of a test run. vitest.config.ts chooses the seed of the run, and the run prints it. */
import { hash } from 'node:crypto';

/** Every random choice of a test derives from this. Outside vitest, such as in benchmarks, it is constant. */
export const TEST_SEED = Number(process.env['FLOTILLA_TEST_SEED'] ?? 1);

/** True in `npm run test:release`. */
export const IS_RELEASE_RUN = process.env['FLOTILLA_TEST_RELEASE'] === '1';

/** How often a test repeats something: `few` times in CI, `many` times before a release. */
export function rounds(few: number, many: number): number {
  return IS_RELEASE_RUN ? many : few;
}

/** Returns a seed below 2^31. It is a hash, because `TEST_SEED + index` would repeat the seeds of neighbouring runs. */
export function freshSeed(index = 0): number {
  return hash('sha256', `${TEST_SEED} ${index}`, 'buffer').readUInt32BE() >>> 1;
}

export interface SeedOptions {
  /** The number of new seeds in CI, and before a release. */
  readonly few: number;
  readonly many: number;
  /** Seeds for every run: those that once failed, and those that reach a rare case which the test requires. */
  readonly kept?: readonly number[];
}

/**
 * Returns the seeds for a simulation, which must name its seed in the test's title or in each failure. To replay a seed
 * that has failed, add it to `kept`, and leave it there after the fix.
 */
export function seeds({ few, many, kept = [] }: SeedOptions): number[] {
  return [...kept, ...Array.from({ length: rounds(few, many) }, (_, index) => freshSeed(index))];
}

/** Returns `count` of the items in their original order. Each run chooses its own. */
export function someOf<T>(items: readonly T[], count: number): T[] {
  const ranked = items.map((_, index) => ({ index, rank: freshSeed(index) })).sort((a, b) => a.rank - b.rank);
  const chosen = new Set(ranked.slice(0, count).map(({ index }) => index));
  return items.filter((_, index) => chosen.has(index));
}
