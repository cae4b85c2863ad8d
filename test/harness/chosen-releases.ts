/** Chooses the releases that a run upgrades from, so that the time of a run does not grow with their number. */
import { RELEASED_LEVELS } from '@flotilla/shared';
import { IS_RELEASE_RUN, TEST_SEED } from '@flotilla/shared/testing';
import { PREVIOUS_RELEASE, type Release, RELEASES } from './released-code.ts';

/**
 * Returns the previous release and one older release, oldest first. Consecutive seeds take the older ones in turn.
 * `named` is a version that replaces the choice of the seed, `previous` or `all`.
 */
export function chooseReleases(seed: number, named?: string): Release[] {
  if (named === 'all') return RELEASED_LEVELS;
  if (named === 'previous') return [PREVIOUS_RELEASE];
  const version = named ?? RELEASED_LEVELS[seed % (RELEASED_LEVELS.length - 1)]!.version;
  if (!Object.hasOwn(RELEASES, version))
    throw new Error(`FLOTILLA_TEST_UPGRADE_FROM must be previous, all or one of ${Object.keys(RELEASES).join(', ')}`);
  return RELEASED_LEVELS.filter((release) => release.version === version || release === PREVIOUS_RELEASE);
}

/** All files of a run get the same releases. */
export const CHOSEN_RELEASES = chooseReleases(
  TEST_SEED,
  process.env['FLOTILLA_TEST_UPGRADE_FROM'] || (IS_RELEASE_RUN ? 'all' : undefined),
);
