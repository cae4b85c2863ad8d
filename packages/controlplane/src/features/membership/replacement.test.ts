/** When a group can do without one of its voters for a moment. */
import { EMPTY_CONF } from '@flotilla/raft';
import { expect, it } from 'vitest';
import { canSpare } from './replacement.ts';

it.each([
  // voters, away beside the one to be spared, allowed
  [2, 0, true],
  [3, 0, true],
  [3, 1, false],
  [4, 0, true],
  [4, 1, false],
  [5, 0, true],
  [5, 1, false],
  [7, 1, true],
  [7, 2, false],
])('of %i voters, with %i others away: %s', (count, awayCount, allowed) => {
  const voters = Array.from({ length: count }, (_, at) => `n${at}#1`);
  const away = voters.slice(1, 1 + awayCount);
  expect(canSpare({ ...EMPTY_CONF, voters }, 'n0#1', (voter) => !away.includes(voter))).toBe(allowed);
});
