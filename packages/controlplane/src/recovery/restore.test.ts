/** Tests that a node starts only with the complete restored state, and never repeats a fencing token. */
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, it } from 'vitest';
import { FEATURE_LEVEL } from '../limits.ts';
import { type Backup, captureBackup, ClusterStateMachine } from '../state-machine/index.ts';
import type { State } from '../state/state.ts';
import { TestCluster, type TestNode } from '../testing/index.ts';
import { recoverDataDir } from './recover.ts';
import { restoreInto } from './restore.ts';

let cluster: TestCluster | null = null;
afterEach(async () => cluster?.close());

it('refuses to start from a truncated restore file and starts from a complete one', async () => {
  cluster = new TestCluster();
  const [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
  const body = { name: 'kept', backends: [{ id: 'b1', address: '10.0.0.1:80' }] };
  expect((await node.request('/v1/pools/kept', { method: 'PUT', body })).status).toBe(200);
  const backup = await node.request('/v1/backup');
  expect(backup.status).toBe(200);

  const made = join(cluster.directory, 'made');
  restoreInto(made, backup.body);
  const [name = ''] = readdirSync(made);
  let last = node;
  const whole = readFileSync(join(made, name));
  for (const length of [0, 20, whole.length >> 1, whole.length - 1]) {
    const dataDir = join(cluster.directory, `cut-at-${length}`);
    mkdirSync(dataDir);
    writeFileSync(join(dataDir, name), whole.subarray(0, length));
    const broken = (last = await cluster.restart(last, { dataDir }));
    await waitFor('the refusal', () => broken.fatal !== null);
    expect(broken.fatal).toMatch(/is incomplete: .*flotilla restore/s);
    expect(readdirSync(dataDir)).toEqual([name]);
  }
  const restored = await cluster.restart(last, { dataDir: made });
  await restored.whenReady();
  expect((await restored.request('/v1/pools/kept')).body.backends).toHaveLength(1);
  const renamed = await cluster.restart(restored, { nodeId: 'n2' });
  await waitFor('the renamed node to serve', () => renamed.thread.snapshot);
  expect(renamed.logLines.join()).toContain('belongs to n1, not to n2');
});

it('refuses to restore a backup with a newer feature level', () => {
  cluster = new TestCluster();
  const state = new ClusterStateMachine().state as State;
  state.features.set('cluster', { level: FEATURE_LEVEL + 1, index: 0 });
  const backup = JSON.parse([...captureBackup(state, true)].join('')) as Backup;
  expect(() => restoreInto(cluster!.directory, backup)).toThrow('install a newer one');
});

it('raises fencing tokens after two restores of one backup and after a recovery from an outdated disk', async () => {
  cluster = new TestCluster();
  let [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
  const backup = await node.request('/v1/backup');
  await node.stop();
  const outdated = join(cluster.directory, 'outdated');
  cpSync(node.settings.dataDir, outdated, { recursive: true });
  let highest = 0;
  const lockOn = async (dataDir: string): Promise<void> => {
    node = await cluster!.restart(node, { dataDir });
    await node.whenReady();
    for (let count = 0; count < 10; count++) {
      const take = { method: 'POST', body: { holder: 'job', ttlMs: 60_000 } };
      const token = await waitFor<number>(
        'a lock',
        async () => (await node.request('/v1/leases/job', take)).body.token,
      );
      expect(token).toBeGreaterThan(highest);
      highest = token;
      expect((await node.request(`/v1/leases/job?token=${token}`, { method: 'DELETE' })).body.released).toBe(true);
    }
  };
  await lockOn(node.settings.dataDir);
  for (const name of ['first', 'second']) {
    restoreInto(join(cluster.directory, name), backup.body);
    await lockOn(join(cluster.directory, name));
  }
  await recoverDataDir(outdated);
  await lockOn(outdated);
  // A restart reads the tokens' offset back from the disk.
  await lockOn(outdated);
  const { body } = await node.request('/v1/pools/web', { method: 'PUT', body: { backends: ['127.0.0.1:9'] } });
  expect(body.revision, 'a revision that an operator can type').toBeLessThan(1_000_000);
});
