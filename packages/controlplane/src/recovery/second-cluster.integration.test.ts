/** Starts the first node of a cluster with an empty, an old or a restored disk while other nodes run. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { DATA_FILES } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { TestCluster, type TestNode } from '../testing/index.ts';
import { recoverDataDir } from './recover.ts';
import { restoreInto } from './restore.ts';

let cluster: TestCluster;
let n1: TestNode;
beforeEach(async () => {
  cluster = new TestCluster();
  [n1] = (await cluster.start(1)) as [TestNode];
  await n1.whenReady();
  return () => cluster.close();
});

async function addNode(): Promise<TestNode> {
  const n2 = await cluster.join('n2', n1);
  await n2.whenReady();
  await waitFor('two voters', async () => (await n2.request('/v1/members')).text.match(/"voter":true/g)?.length === 2);
  return n2;
}

async function wipe(node: TestNode): Promise<void> {
  await node.stop();
  rmSync(node.settings.dataDir, { recursive: true });
}

const refusalOf = (node: TestNode): Promise<string> => waitFor('the node to stop', () => node.fatal);

async function expectToSurvive(node: TestNode, code: string): Promise<void> {
  await waitFor(code, () => node.fatal !== null || node.logLines.some((line) => line.includes(code)));
  await node.whenReady();
}

it('stops a lone node with an empty disk once a member dials it, until the operator overrides that', async () => {
  let n2 = await addNode();
  await n2.stop();
  await wipe(n1);
  n1 = await cluster.restart(n1);
  await n1.whenReady();
  n2 = await cluster.restart(n2);
  expect(await refusalOf(n1)).toContain('second cluster: n2 knows it as a member');
  await n2.stop();
  n1 = await cluster.restart(n1);
  expect(await refusalOf(n1)).toContain(DATA_FILES.secondCluster);
  rmSync(join(n1.settings.dataDir, DATA_FILES.secondCluster));
  await (await cluster.restart(n1)).whenReady();
});

it('stops a node whose disk is from before the others joined', async () => {
  const copy = join(cluster.directory, 'copy');
  await n1.stop();
  cpSync(n1.settings.dataDir, copy, { recursive: true });
  n1 = await cluster.restart(n1);
  await n1.whenReady();
  await addNode();
  expect(await refusalOf(await cluster.restart(n1, { dataDir: copy }))).toContain('from before n2 joined');
});

it('lets a follower with an old disk catch up under the same leader', async () => {
  const n2 = await addNode();
  await (await cluster.join('n3', n1)).whenReady();
  await waitFor(
    'three voters',
    async () => (await n1.request('/v1/members')).text.match(/"voter":true/g)?.length === 3,
  );
  const copy = join(cluster.directory, 'copy');
  await n2.stop();
  cpSync(n2.settings.dataDir, copy, { recursive: true });
  const restarted = await cluster.restart(n2);
  await restarted.whenReady();
  await waitFor(
    'a write',
    async () => (await restarted.request('/v1/pools/later', { method: 'PUT', body: {} })).status === 200,
  );
  const reset = await cluster.restart(restarted, { dataDir: copy });
  await reset.whenReady();
  expect((await reset.request('/v1/pools/later?consistency=local')).status).toBe(200);
});

it('keeps a new cluster running if the caller has another secret', async () => {
  await addNode();
  await wipe(n1);
  await expectToSurvive(await cluster.restart(n1, { clusterSecret: 'another one' }), 'BAD_SECRET');
});

it('keeps a recovered node running while an old member dials it', async () => {
  await addNode();
  await n1.stop();
  await recoverDataDir(n1.settings.dataDir);
  await expectToSurvive(await cluster.restart(n1), 'WRONG_CLUSTER');
});

it('keeps the last member running while a removed one dials it', async () => {
  const n2 = await addNode();
  expect((await n1.request('/v1/members/n2?force=true', { method: 'DELETE' })).status).toBeLessThan(300);
  await n2.stop();
  n1 = await cluster.restart(n1);
  await cluster.restart(n2);
  await expectToSurvive(n1, 'NOT_MEMBER');
});

it('starts a restored node only if no member in the backup runs a cluster', async () => {
  const n2 = await addNode();
  const { body: backup } = await n1.request('/v1/backup');
  const restore = async (node: TestNode): Promise<TestNode> => {
    await wipe(node);
    restoreInto(node.settings.dataDir, backup);
    // The first start fails before it can query the members, because its Raft port is taken.
    const { raftListen, apiListen } = node.settings;
    const failed = await cluster.restart(node, { raftListen: apiListen });
    expect(await refusalOf(failed)).toContain('EADDRINUSE');
    // The second start only tries the backup, which is allowed beside a running cluster.
    const trial = await cluster.restart(failed, { raftListen, portOffset: 20_000 });
    await trial.whenReady();
    return cluster.restart(trial, { portOffset: 0 });
  };
  n1 = await restore(n1);
  expect(await refusalOf(n1)).toContain('restored from a backup, but n2 runs cluster');
  await n2.stop();
  await (await restore(n1)).whenReady();
  expect(await refusalOf(await restore(n2))).toContain('restored from a backup, but n1 runs cluster');
});
