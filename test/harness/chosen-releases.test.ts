/** Tests that no release can drop out of the rotation of the upgrade tests. */
import { expect, it } from 'vitest';
import { TEST_SEED } from '@flotilla/shared/testing';
import { chooseReleases } from './chosen-releases.ts';
import { PREVIOUS_RELEASE, RELEASES } from './released-code.ts';

const ALL = Object.values(RELEASES);

it('chooses the previous release with every seed, and each older release in turn', () => {
  const older = ALL.slice(0, -1);
  const choices = older.map((_, at) => chooseReleases(TEST_SEED + at));
  expect(new Set(choices)).toEqual(new Set(older.map((release) => [release, PREVIOUS_RELEASE])));
});

it('chooses a named release or all of them, and rejects an unknown one', () => {
  expect(chooseReleases(0, '0.3.0')).toEqual([RELEASES['0.3.0'], PREVIOUS_RELEASE]);
  expect(chooseReleases(0, PREVIOUS_RELEASE.version)).toEqual([PREVIOUS_RELEASE]);
  expect(chooseReleases(0, 'previous')).toEqual([PREVIOUS_RELEASE]);
  expect(chooseReleases(0, 'all')).toEqual(ALL);
  expect(() => chooseReleases(0, '0.3')).toThrow('must be previous, all or one of 0.1.0, ');
});
