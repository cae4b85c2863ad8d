/** Tests the routes of held upgrades on control threads. A lower feature level stands for the previous version. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { FEATURE_LEVEL, FEATURE_LEVELS, RELEASED_LEVELS } from '@flotilla/shared';
import { TEST_SEED, waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { restoreInto } from '../../recovery/restore.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const DAY_MS = 86_400_000;
const { level: OLD, version: PREVIOUS } = RELEASED_LEVELS.at(-1)!;
const CURRENT = FEATURE_LEVELS.at(-1)!.version;

const post = (node: TestNode, action: string, body?: object) =>
  waitFor(`a definite response to ${action}`, async () => {
    const response = await node.request(`/v1/upgrade/${action}`, { method: 'POST', body });
    return response.status < 500 ? response : null;
  });

it('reports whether a hold has won the race with the last node, and holds the next upgrade in advance', async () => {
  const cluster = new TestCluster({ featureLevel: OLD });
  onTestFinished(() => cluster.close());
  const [first, last] = (await cluster.start(2)) as [TestNode, TestNode];
  await Promise.all([first.whenReady(), last.whenReady()]);
  const node = await cluster.restart(first, { featureLevel: FEATURE_LEVEL });
  expect((await post(node, 'hold', { version: CURRENT })).status).toBe(409);
  expect((await post(node, 'hold', { version: '0.4.0' })).status).toBe(400);

  await cluster.restart(last, { featureLevel: FEATURE_LEVEL });
  await sleep(TEST_SEED % 1_000);
  const { status } = await post(node, 'hold', { version: PREVIOUS });
  const upgraded = await waitFor('both announcements', async () => {
    const { body } = await node.request('/v1/upgrade');
    return body.supportedLevel === FEATURE_LEVEL && body;
  });
  expect([`200 ${OLD} ${PREVIOUS}`, `409 ${FEATURE_LEVEL} null`]).toContain(
    `${status} ${upgraded.featureLevel} ${upgraded.heldFor}`,
  );

  await waitFor('the new level', async () => (await post(node, 'finish')).body.featureLevel === FEATURE_LEVEL);
  expect((await post(node, 'hold', { version: CURRENT })).body).toMatchObject({ heldFor: CURRENT });
  expect((await post(node, 'finish')).body).toMatchObject({ featureLevel: FEATURE_LEVEL, heldFor: null });
});

it('keeps a hold through an outage and a restore that each take longer than its lease', async () => {
  const [cluster, restored] = [
    new TestCluster({ featureLevel: OLD }),
    new TestCluster({ featureLevel: FEATURE_LEVEL }),
  ];
  for (const each of [cluster, restored]) onTestFinished(() => each.close());
  onTestFinished(() => void vi.useRealTimers());
  const expectHeld = async (node: TestNode): Promise<void> => {
    const upgrade = await waitFor('a tick and the announcement', async () => {
      const { meta, tables } = (await node.request('/v1/backup')).body;
      const { body } = await node.request('/v1/upgrade');
      return meta.tickMs >= Date.now() && tables.members.length === 1 && body.supportedLevel === FEATURE_LEVEL && body;
    });
    expect(upgrade).toMatchObject({ featureLevel: OLD, heldFor: PREVIOUS });
    // If the original lease expired, the hold would depend on whether the announcement precedes the first tick.
    expect((await node.request('/v1/leases')).body.items[0]?.since).toBeLessThan(Date.now() - DAY_MS / 2);
  };
  const [previous] = (await cluster.start(1)) as [TestNode];
  await previous.whenReady();
  expect((await post(previous, 'hold', { version: PREVIOUS })).status).toBe(200);
  await previous.stop();

  vi.setSystemTime(Date.now() + DAY_MS);
  const node = await cluster.restart(previous, { featureLevel: FEATURE_LEVEL });
  await expectHeld(node);
  restoreInto(join(restored.directory, 'n1'), (await node.request('/v1/backup')).body);
  await node.stop();

  vi.setSystemTime(Date.now() + DAY_MS);
  await expectHeld((await restored.start(1))[0]!);
});
