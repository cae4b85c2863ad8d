/** Tests the advice of the banner. */
import { expect, it } from 'vitest';
import { summary } from './summary.ts';

it.each([
  [[], 'No quorum'],
  [['removed from the cluster: stop this node'], 'n3 was removed from the cluster'],
])('describes a node without a quorum and with the reasons %j as "%s"', (reasons, title) => {
  const status = { node: { id: 'n3' }, quorum: false, store: null, warnings: [], reasons };
  expect(summary({ status: status as never, members: [], health: [] }, []).title).toBe(title);
});
