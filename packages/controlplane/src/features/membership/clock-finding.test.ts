/** Tests when a node reports the cluster's time. */
import { expect, it } from 'vitest';
import { clockFindings } from './clock-finding.ts';

it.each([
  [60_000, []],
  [8 * 3_600_000, [expect.stringMatching(/8 hours ahead of the clock of node n1.*returns by itself/)]],
  [-300_000, [expect.stringMatching(/5 minutes behind the clock of node n1.*stop all nodes/)]],
])('reports a cluster time that is %i ms ahead', (aheadMs, summaries) => {
  expect(clockFindings('n1', 1e12 + aheadMs, 1e12).map(({ summary }) => summary)).toEqual(summaries);
});
