/** Tests that an interrupted recovery leaves the old or the new store, never a directory that looks like a new node. */
import { once } from 'node:events';
import { readdirSync, renameSync, watch } from 'node:fs';
import { join } from 'node:path';
import { LevelStorage } from '@flotilla/raft';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { TestCluster, type TestNode } from '../testing/index.ts';
import { finishRecovery, recoverDataDir } from './recover.ts';

let cluster: TestCluster | null = null;
afterEach(async () => {
  await cluster?.close();
  cluster = null;
});

/** Returns a stopped node with data, whose recovery was interrupted between its two renames. */
async function interruptedRecovery(): Promise<{ readonly node: TestNode; readonly clusterId: string }> {
  cluster = new TestCluster();
  const [node] = await cluster.start(1);
  await node!.whenReady();
  const body = { name: 'kept', backends: [{ id: 'b1', address: '10.0.0.1:80' }] };
  expect((await node!.request('/v1/pools/kept', { method: 'PUT', body })).status).toBe(200);
  await node!.stop();
  const { dataDir } = node!.settings;
  const { clusterId } = await recoverDataDir(dataDir);
  renameSync(join(dataDir, 'raft'), join(dataDir, 'raft.recovering'));
  return { node: node!, clusterId };
}

describe('a recovery interrupted after the old store was moved aside', () => {
  it('completes an interrupted recovery when the node starts', async () => {
    const { node } = await interruptedRecovery();
    const again = await cluster!.restart(node);
    await again.whenReady();
    expect((await again.request('/v1/pools/kept')).body.backends).toHaveLength(1);
    expect(readdirSync(node.settings.dataDir)).not.toContain('raft.recovering');
  });

  it('allows running the recovery again after an interruption', async () => {
    const { node, clusterId } = await interruptedRecovery();
    const { formerClusterId, revision } = await recoverDataDir(node.settings.dataDir);
    expect(formerClusterId).toBe(clusterId);
    expect(revision).toBeGreaterThan(0);
  });
});

it('keeps a starting node from opening the old store while the new one is written', async () => {
  const { node, clusterId } = await interruptedRecovery();
  const { dataDir } = node.settings;
  finishRecovery(dataDir);
  const watcher = watch(dataDir);
  onTestFinished(() => watcher.close());
  const recovery = recoverDataDir(dataDir);
  expect(await once(watcher, 'change')).toContain('raft.recovering');
  const store = new LevelStorage({ directory: join(dataDir, 'raft') });
  const [opening] = await Promise.allSettled([store.open(), recovery]);
  await store.close();
  expect(opening).not.toMatchObject({ value: { identity: { clusterId } } });
});

it('does not adopt a temporary store if the old store is missing', async () => {
  const { node } = await interruptedRecovery();
  const { dataDir } = node.settings;
  for (const name of readdirSync(dataDir)) {
    if (name.startsWith('raft.before-recovery')) renameSync(join(dataDir, name), `${dataDir}-moved-away`);
  }
  await expect(recoverDataDir(dataDir)).rejects.toThrow('is not the data directory of a node');
});
