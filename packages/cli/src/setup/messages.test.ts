/** Tests what `init` and `join` claim about the failures that a cluster tolerates. */
import { expect, it } from 'vitest';
import { STOPPING_REASON } from '@flotilla/shared';
import { toleranceText } from './messages.ts';

const membersOf = (length: number, votersCount: number, dead: readonly number[] = []) =>
  Array.from({ length }, (_, at) => ({
    id: `n${at}`,
    voter: at < votersCount,
    alive: !dead.includes(at),
    ready: true,
    reasons: [],
  }));

it.each([
  [3, 1, 'failure of 1.'],
  [5, 4, 'failure of 2.'],
  [5, 3, 'failure of 1 of its 3 voters.'],
  [50, 5, 'failure of 2 of its 5 voters.'],
])('reports that %i nodes with %i voters tolerate the %s', (length, votersCount, text) => {
  expect(toleranceText(membersOf(length, votersCount))).toContain(text);
});

it.each([
  [3, 3, [0], 'no further failure'],
  [4, 3, [0], 'no further failure'],
  [4, 3, [3], 'failure of 1 more'],
  [5, 5, [0], 'failure of 1 more'],
  [5, 5, [0, 1], 'no further failure'],
])('does not count on dead members among %i nodes with %i voters: %j', (length, votersCount, dead, text) => {
  expect(toleranceText(membersOf(length, votersCount, dead))).toContain(text);
});

it('does not count on a member that is stopping', () => {
  const stopping = { id: 'n9', voter: true, alive: true, ready: false, reasons: [STOPPING_REASON] };
  expect(toleranceText([...membersOf(2, 2), stopping])).toContain('no further failure');
});
