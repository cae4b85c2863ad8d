/** Tests that the banner claims only the health that the nodes have reported. */
import { expect, it } from 'vitest';
import { summary } from './summary.ts';

const problem = (severity: string, code = 'pool-down') => ({ severity, code, summary: `${code} summary` });
const list = (items: object[], isComplete = true) => ({ items, isComplete, omittedCount: 0, nodes: [] });

it.each([
  ['no problems', true, list([]), [], 'good Healthy: 0 nodes ready, 0 backends up'],
  ['no list yet', true, undefined, [], 'quiet Checking for problems …'],
  ['a failed request', true, list([]), ['stale'], 'warn Health is unknown'],
  ['an incomplete list', true, list([], false), [], 'warn Health is unknown'],
  ['a list from before the quorum was lost', false, list([]), [], 'warn Health is unknown'],
  ['planned work', true, list([problem('planned')]), [], 'quiet pool-down summary'],
  ['planned work in an incomplete list', true, list([problem('planned')], false), [], 'warn Health is unknown'],
  ['a lost quorum', false, list([problem('critical', 'no-quorum')], false), [], 'bad no-quorum summary'],
  [
    'a quorum that is back',
    true,
    list([problem('critical', 'no-quorum'), problem('warning')]),
    [],
    'warn pool-down summary',
  ],
])('summarizes a cluster with %s', (...[, quorum, found, errors, expected]) => {
  const { tone, title } = summary({ status: { quorum } as never, members: [], health: [] }, found as never, errors);
  expect(`${tone} ${title}`).toBe(expected);
});
