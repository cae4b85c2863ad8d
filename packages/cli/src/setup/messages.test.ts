/** Tests what `init` and `join` claim about the failures that a cluster tolerates. */
import { expect, it } from 'vitest';
import { toleranceText } from './messages.ts';

it.each([
  [3, 1, 'failure of 1.'],
  [5, 4, 'failure of 2.'],
  [5, 3, 'failure of 1 of its 3 voters.'],
  [50, 5, 'failure of 2 of its 5 voters.'],
])('reports that %i nodes with %i voters tolerate the %s', (length, votersCount, text) => {
  expect(toleranceText(Array.from({ length }, (_, at) => ({ voter: at < votersCount, alive: true })))).toContain(text);
});

it.each([
  [3, 3, [0], 'no further failure'],
  [4, 3, [0], 'no further failure'],
  [4, 3, [3], 'failure of 1 more'],
  [5, 5, [0], 'failure of 1 more'],
  [5, 5, [0, 1], 'no further failure'],
])('does not count on dead members among %i nodes with %i voters: %j', (length, votersCount, dead, text) => {
  const members = Array.from({ length }, (_, at) => ({ voter: at < votersCount, alive: !dead.includes(at) }));
  expect(toleranceText(members)).toContain(text);
});
