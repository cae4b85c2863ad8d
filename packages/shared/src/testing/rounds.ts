/** The seed and the size of a test run. vitest.config.ts chooses the seed, and the run prints it. */

/** Every random choice of a test derives from this. Outside vitest, such as in benchmarks, it is constant. */
export const TEST_SEED = Number(process.env['FLOTILLA_TEST_SEED'] ?? 1);

/** True in `npm run test:release`. */
export const IS_RELEASE_RUN = process.env['FLOTILLA_TEST_RELEASE'] === '1';

/** How often a test repeats something: `few` times in CI, `many` times before a release. */
export function rounds(few: number, many: number): number {
  return IS_RELEASE_RUN ? many : few;
}
