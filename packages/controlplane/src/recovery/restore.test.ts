/** Tests that a node either starts with the complete restored state or refuses to start. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../testing/index.ts';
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
});
