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

it('warns about virtual addresses if there is no quorum', () => {
  const status = { node: { id: 'n3' }, quorum: false, store: null, warnings: [], reasons: [] };
  const { details } = summary({ status: status as never, members: [], health: [] }, []);
  expect(details.join()).toMatch(/virtual addresses, they may be unable to connect/);
});

it('does not call a cluster with an avoided backend healthy', () => {
  const status = { node: { id: 'n1' }, revision: 1, quorum: true, store: null, warnings: [], reasons: [] };
  const conditions = new Map([['api/b1', { state: 'avoided', reason: 'why', nodes: [] } as const]]);
  expect(summary({ status: status as never, members: [], health: [] }, [], [], conditions)).toMatchObject({
    title: 'Needs attention',
    details: ['api/b1 is avoided: why'],
  });
});
