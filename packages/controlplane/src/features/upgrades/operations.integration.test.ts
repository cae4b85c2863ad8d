/** Tests the routes of held upgrades on control threads. A lower feature level stands for the previous version. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { TEST_SEED, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { restoreInto } from '../../recovery/restore.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const DAY_MS = 86_400_000;

const post = (node: TestNode, action: string, body?: object) =>
  waitFor(`a definite response to ${action}`, async () => {
    const response = await node.request(`/v1/upgrade/${action}`, { method: 'POST', body });
    return response.status < 500 ? response : null;
  });

it('reports whether a hold has won the race with the last node, and holds the next upgrade in advance', async () => {
  const cluster = new TestCluster({ featureLevel: 7 });
  onTestFinished(() => cluster.close());
  const [first, last] = (await cluster.start(2)) as [TestNode, TestNode];
  await Promise.all([first.whenReady(), last.whenReady()]);
  const node = await cluster.restart(first, { featureLevel: 8 });
  expect((await post(node, 'hold', { version: '0.6.0' })).status).toBe(409);
  expect((await post(node, 'hold', { version: '0.4.0' })).status).toBe(400);

  await cluster.restart(last, { featureLevel: 8 });
  await sleep(TEST_SEED % 1_000);
  const { status } = await post(node, 'hold', { version: '0.5.0' });
  const upgraded = await waitFor('both announcements', async () => {
    const { body } = await node.request('/v1/upgrade');
    return body.supportedLevel === 8 && body;
  });
  expect(['200 7 0.5.0', '409 8 null']).toContain(`${status} ${upgraded.featureLevel} ${upgraded.heldFor}`);

  await waitFor('level 8', async () => (await post(node, 'finish')).body.featureLevel === 8);
  expect((await post(node, 'hold', { version: '0.6.0' })).body).toMatchObject({ heldFor: '0.6.0' });
  expect((await post(node, 'finish')).body).toMatchObject({ featureLevel: 8, heldFor: null });
});

it('keeps a hold through an outage and a restore that each take longer than its lease', async () => {
  const [cluster, restored] = [new TestCluster({ featureLevel: 7 }), new TestCluster({ featureLevel: 8 })];
  for (const each of [cluster, restored]) onTestFinished(() => each.close());
  onTestFinished(() => void vi.useRealTimers());
  const expectHeld = async (node: TestNode): Promise<void> => {
    const upgrade = await waitFor('a tick and the announcement', async () => {
      const { meta, tables } = (await node.request('/v1/backup')).body;
      const { body } = await node.request('/v1/upgrade');
      return meta.tickMs >= Date.now() && tables.members.length === 1 && body.supportedLevel === 8 && body;
    });
    expect(upgrade).toMatchObject({ featureLevel: 7, heldFor: '0.5.0' });
    // If the original lease expired, the hold would depend on whether the announcement precedes the first tick.
    expect((await node.request('/v1/leases')).body.items[0]?.since).toBeLessThan(Date.now() - DAY_MS / 2);
  };
  const [previous] = (await cluster.start(1)) as [TestNode];
  await previous.whenReady();
  expect((await post(previous, 'hold', { version: '0.5.0' })).status).toBe(200);
  await previous.stop();

  vi.setSystemTime(Date.now() + DAY_MS);
  const node = await cluster.restart(previous, { featureLevel: 8 });
  await expectHeld(node);
  restoreInto(join(restored.directory, 'n1'), (await node.request('/v1/backup')).body);
  await node.stop();

  vi.setSystemTime(Date.now() + DAY_MS);
  await expectHeld((await restored.start(1))[0]!);
});
