/** Tests what a node reports to its peers between opening its log and learning their addresses. */
import { createLineLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster, type TestNode } from '../testing/index.ts';
import { Boot } from './boot.ts';
import { PlaintextPolicy } from './plaintext-policy.ts';

it('lists a member whose address is not known yet, so that it does not consider itself removed', async () => {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close());
  const nodes = (await cluster.start(2)) as [TestNode, TestNode];
  await nodes[0].whenReady();
  for (const node of nodes) await node.stop();

  const log = createLineLogger({ node: 'n1', thread: 'control' }, () => undefined);
  const boot = new Boot(nodes[0].settings, {
    log,
    plaintext: new PlaintextPolicy(nodes[0].settings, log),
    metrics: {},
    activeIndex: () => Promise.resolve(0),
    openLog: undefined,
    onFatal: () => undefined,
  });
  const { raft, membersBy } = (await boot.open(''))!;
  onTestFinished(() => raft.close({ transfer: false }));
  await raft.open();
  const members = await waitFor('a response', () => membersBy(boot.raftAddress));
  expect(members).toEqual([expect.stringMatching(/^n1#/), expect.stringMatching(/^n2#/)]);
});
