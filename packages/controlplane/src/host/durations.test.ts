/** Tests the timeouts that the leader tracks with its local clock. */
import { expect, it } from 'vitest';
import { Durations } from './durations.ts';

const BOTH = new Map([
  ['a', 100],
  ['b', 200],
]);

it('times each key separately and restarts its timer after an interruption', () => {
  const durations = new Durations();
  expect(durations.overdue(BOTH, 1, 0)).toEqual([]);
  expect(durations.overdue(BOTH, 1, 100)).toEqual(['a']);
  expect(durations.overdue(new Map([['b', 200]]), 1, 150)).toEqual([]);
  expect(durations.overdue(BOTH, 1, 200)).toEqual(['b']);
});

it('restarts all timers when the term changes', () => {
  const durations = new Durations();
  durations.overdue(BOTH, 1, 0);
  expect(durations.overdue(BOTH, 3, 10_000)).toEqual([]);
  expect(durations.overdue(BOTH, 3, 10_100)).toEqual(['a']);
});
