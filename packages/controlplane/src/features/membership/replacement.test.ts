/** Tests when a Raft group can temporarily do without one of its voters. */
import { EMPTY_CONF } from '@flotilla/raft';
import { expect, it } from 'vitest';
import { canSpare } from './replacement.ts';

it.each([
  // Voters, other voters that are down, whether the replacement is allowed.
  [2, 0, true],
  [3, 0, true],
  [3, 1, false],
  [4, 0, true],
  [4, 1, false],
  [5, 0, true],
  [5, 1, false],
  [7, 1, true],
  [7, 2, false],
])('decides whether to spare one of %i voters while %i others are down: %s', (count, downCount, allowed) => {
  const voters = Array.from({ length: count }, (_, at) => `n${at}#1`);
  const down = voters.slice(1, 1 + downCount);
  expect(canSpare({ ...EMPTY_CONF, voters }, 'n0#1', (voter) => !down.includes(voter))).toBe(allowed);
});
