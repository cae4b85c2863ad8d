/**
 * Tests `flotilla recover` after two of three nodes are lost. The survivor rejects writes until it is turned into a new
 * cluster with all its state. The old members can rejoin only with empty data directories.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

let cluster: Cluster;
let survivor: ClusterNode;
beforeAll(async () => {
  cluster = await Cluster.start({ backends: 1 });
  survivor = cluster.node('n1');
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const weight = async (node: ClusterNode): Promise<number> =>
  (await node.call('GET', '/v1/pools/api/backends/b1')).body.weight as number;
const data = (): string => join(cluster.directory, 'n1');

/** Refuses to recover without confirmation or while the data directory is in use. */
async function recoverTooEarly(): Promise<void> {
  const unconfirmed = await flotilla(['recover', '--data-dir', data()]);
  expect(unconfirmed.code).toBe(64);
  expect(unconfirmed.stderr).toContain('--yes-i-lost-the-quorum');
  const used = await flotilla(['recover', '--data-dir', data(), '--yes-i-lost-the-quorum']);
  expect(used.code, used.stderr).toBe(74);
  expect(used.stderr).toContain('in use by another process');
  const read = await flotilla(['log', '--data-dir', data()]);
  expect([read.code, read.stderr]).toEqual([
    74,
    expect.stringContaining('in use by a running node; stop the node first'),
  ]);
  expect(await survivor.isReady()).toBe(true);
}

/** Recovers a new cluster from the survivor with all its state. */
async function recoverSurvivor(): Promise<void> {
  const written = await survivor.call('PATCH', '/v1/pools/api/backends/b1?wait=all', { body: { weight: 61 } });
  expect(written.status).toBe(200);
  const history = (await survivor.call('GET', '/v1/config/history')).body.items as object[];
  for (const id of ['n2', 'n3']) await cluster.node(id).process.end('SIGKILL');
  rmSync(join(cluster.directory, 'n3'), { recursive: true });
  const refused = await survivor.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 1 }, timeoutMs: 20_000 });
  expect(refused.status).toBe(503);
  await survivor.process.end('SIGKILL');
  const log = await flotilla(['log', '--data-dir', data(), '--output', 'json']);
  const lines = log.stdout.trim().split('\n');
  expect(lines.map((line) => JSON.parse(line))).toContainEqual(
    expect.objectContaining({ type: 'backend.set', content: expect.objectContaining({ id: 'b1', weight: 61 }) }),
  );
  expect(log.stdout).not.toContain('PRIVATE KEY');
  const result = await flotilla(['recover', '--data-dir', data(), '--yes-i-lost-the-quorum']);
  expect(result.code, result.stderr).toBe(0);
  expect(result.stdout).toContain('n1 is now a new cluster');
  expect(result.stderr).toContain('n2, n3: stop the node, move its data directory away');
  survivor.process.start();
  await survivor.waitReady();
  expect(await weight(survivor)).toBe(61);
  expect((await survivor.call('GET', '/v1/config/history')).body.items).toEqual(history);
  const { body } = await survivor.call('GET', '/v1/members');
  expect(body.items.map(({ id }: { id: string }) => id)).toEqual(['n1']);
  expect((await survivor.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 62 } })).status).toBe(200);
}

/** Rejects a member of the old cluster that returns with its old data. */
async function returnWithOldData(): Promise<void> {
  const oldMember = cluster.node('n2');
  oldMember.process.start();
  await oldMember.process.waitForOutput('WRONG_CLUSTER');
  await waitFor('n2 without a quorum', async () => !(await oldMember.status()).quorum);
  expect((await survivor.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 63 } })).status).toBe(200);
  await oldMember.process.end('SIGKILL');
}

/** Lets the old members join the recovered cluster after they are wiped. */
async function rejoinWiped(): Promise<void> {
  rmSync(join(cluster.directory, 'n2'), { recursive: true });
  const joined = [await cluster.addJoining('n2', survivor), await cluster.addJoining('n3', survivor)];
  for (const node of joined) node.process.start();
  for (const node of joined) await node.waitReady();
  await waitFor('three voters', async () => {
    const { body } = await survivor.call('GET', '/v1/members');
    return body.items.filter(({ voter }: { voter: boolean }) => voter).length === 3;
  });
  for (const node of joined) expect(await weight(node)).toBe(63);
  await survivor.process.end('SIGKILL');
  await waitFor(
    'a write without the survivor',
    async () => (await joined[0]!.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 64 } })).status === 200,
    { timeoutMs: 20_000 },
  );
}

it('turns the last survivor into a new cluster that only wiped members can join', async () => {
  await recoverTooEarly();
  await recoverSurvivor();
  await returnWithOldData();
  await rejoinWiped();
});
