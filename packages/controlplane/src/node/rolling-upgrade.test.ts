/**
 * Tests a rolling upgrade of three control threads over real TCP and disks. The previous version is simulated by running
 * the current code at a lower feature level.
 */
import { FEATURE_LEVEL, FLOOR } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster, type TestNode } from '../testing/index.ts';

const OLD = FLOOR.level;

const levelOf = async (node: TestNode): Promise<number> => (await node.request('/v1/upgrade')).body.featureLevel;

it('raises the level only after the last node is upgraded, saves a snapshot, and then rejects older nodes', async () => {
  const cluster = new TestCluster({ featureLevel: OLD });
  onTestFinished(() => cluster.close());
  const nodes = await cluster.start(3);
  await Promise.all(nodes.map((node) => node.whenReady()));
  for (const node of nodes.slice(0, 2)) {
    const upgraded = await cluster.restart(node, { featureLevel: FEATURE_LEVEL });
    await upgraded.whenReady();
  }
  const [first, , last] = cluster.nodes as [TestNode, TestNode, TestNode];
  const levels = async (): Promise<number[]> =>
    (await first.request('/v1/members')).body.items.map((member: { featureLevel: number }) => member.featureLevel);
  await waitFor(
    'two nodes to announce the new feature level',
    async () => (await levels()).join() === `${FEATURE_LEVEL},${FEATURE_LEVEL},${OLD}`,
  );
  expect(await levelOf(first)).toBe(OLD);

  const snapshotsCount = (): number => first.logLines.filter((line) => line.includes('snapshot saved')).length;
  const before = snapshotsCount();
  await cluster.restart(last, { featureLevel: FEATURE_LEVEL });
  await waitFor('the new level', async () => (await levelOf(first)) === FEATURE_LEVEL);
  await waitFor('the snapshot', () => snapshotsCount() > before);

  const old = await cluster.join('n4', first);
  await waitFor('the reason', async () =>
    (await old.request('/ready')).text.includes(`supports feature level ${OLD}, but the cluster uses`),
  );
});
