/** Tests the healing of diverged replicas, using control threads with real sockets and disks. */
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { recoverDataDir } from '../../recovery/recover.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const CONFIG = {
  settings: { drainPropagationMs: 0 },
  pools: [{ name: 'api', health: { protocol: 'none' }, backends: [{ id: 'b1', address: '10.0.0.1:80' }] }],
};

let cluster: TestCluster;
beforeEach(() => expectIncidents('divergence', 'quarantine'));
afterEach(() => cluster?.close());

async function start(count: number, overrides: object = {}): Promise<TestNode[]> {
  cluster = new TestCluster({ seedConfig: CONFIG, ...overrides });
  const nodes = await cluster.start(count);
  await Promise.all(nodes.map((node) => node.whenReady()));
  await waitFor('the pools', () => nodes.every((node) => node.thread.snapshot?.pools.length === 1));
  return nodes;
}

const idOf = (node: TestNode): string => node.settings.nodeId;

async function memberOf(node: TestNode, id: string) {
  const { items = [] } = (await node.request('/v1/members')).body;
  return items.find((member: { id: string }) => member.id === id);
}

const write = (node: TestNode, weight: number) =>
  node.request('/v1/pools/api/backends/b1', { method: 'PATCH', body: { weight } });
const remove = (node: TestNode, id: string) => node.request(`/v1/members/${id}`, { method: 'DELETE' });

/** Waits until the node requests a restart, then restarts it as the supervisor would. */
async function rejoin(node: TestNode): Promise<TestNode> {
  await waitFor(`${idOf(node)} to restart`, () => node.ended === 'restart');
  return cluster.restart(node);
}

async function waitUntilVoter(node: TestNode, id: string, previousIncarnation: string): Promise<void> {
  await waitFor(`${id} to vote again`, async () => {
    const member = await memberOf(node, id);
    return (
      member?.voter === true &&
      member.operational &&
      member.drain === null &&
      member.incarnation !== previousIncarnation
    );
  });
}

it('heals a diverged follower as a new replica, but not twice within a day', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const diverged = nodes.find((node) => node !== leader)!;
  const previousIncarnation = (await memberOf(leader, idOf(diverged))).incarnation;
  diverged.handle?.diverge();
  const restarted = await rejoin(diverged);
  await waitUntilVoter(leader, idOf(diverged), previousIncarnation);
  expect([...diverged.logLines, ...restarted.logLines].join()).not.toContain('removed from the cluster');
  const stores = readdirSync(diverged.settings.dataDir).filter((name) => name.startsWith('raft.fenced-'));
  expect(stores).toHaveLength(1);
  const audit = (await leader.request('/v1/audit')).body.items.map(({ summary }: { summary: string }) => summary);
  expect(audit).toContain('its state differs in: backends (api/b1)');
  // The archived store can be inspected as described in docs/failure-modes.md.
  const inspectionDir = join(cluster.directory, 'inspection');
  cpSync(join(diverged.settings.dataDir, stores[0] ?? ''), join(inspectionDir, 'raft'), { recursive: true });
  const recovery = await recoverDataDir(inspectionDir);
  expect(recovery.revision).toBeGreaterThan(0);
  expect(recovery).toMatchObject({ wasFenced: true, isDrained: false });
  expect((await restarted.request('/v1/status')).body.warnings.join()).toContain('healed itself');
  expect((await restarted.request('/metrics')).text).toContain('flotilla_members_fenced 0');
  restarted.handle?.diverge();
  await waitFor('the advice', async () => (await restarted.request('/ready')).text.includes('again within a day'));
  expect((await restarted.request('/ready')).text).toContain('flotilla members remove');
});

it('completes healing if the replica was replaced while it was down and its own log does not show that', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const diverged = nodes.find((node) => node !== leader)!;
  const previousIncarnation = (await memberOf(leader, idOf(diverged))).incarnation;
  const { dataDir } = diverged.settings;
  diverged.handle?.diverge();
  await waitFor('its fence', async () => (await diverged.request('/ready')).text.includes('differs'), { everyMs: 20 });
  await diverged.stop();
  cpSync(join(dataDir, 'raft'), join(dataDir, 'before'), { recursive: true });
  const replaced = await cluster.restart(diverged);
  await waitFor('its replacement', () => replaced.ended === 'restart');
  await replaced.stop();
  // Simulate a crash right after the node announced its successor.
  const record = join(dataDir, 'successor.json');
  writeFileSync(record, JSON.stringify({ ...JSON.parse(readFileSync(record, 'utf8')), isMember: false }));
  rmSync(join(dataDir, 'raft'), { recursive: true });
  renameSync(join(dataDir, 'before'), join(dataDir, 'raft'));
  await rejoin(await cluster.restart(replaced));
  await waitUntilVoter(leader, idOf(diverged), previousIncarnation);
});

it('heals a diverged non-voter without changing the voters', async () => {
  await start(3, { seedConfig: { ...CONFIG, settings: { ...CONFIG.settings, voters: 3 } } });
  const leader = await cluster.leader();
  const diverged = await cluster.join('n4', leader);
  await diverged.whenReady();
  diverged.handle?.diverge();
  await (await rejoin(diverged)).whenReady();
  expect(await memberOf(leader, 'n4')).toMatchObject({ voter: false, drain: null, healed: expect.anything() });
  expect(leader.logLines.join()).not.toContain('no longer votes');
});

it('transfers leadership before healing a diverged leader', async () => {
  await start(3);
  const diverged = await cluster.leader();
  const previousIncarnation = (await memberOf(diverged, idOf(diverged))).incarnation;
  diverged.handle?.diverge();
  await rejoin(diverged);
  const next = await cluster.leader();
  expect(idOf(next)).not.toBe(idOf(diverged));
  await waitUntilVoter(next, idOf(diverged), previousIncarnation);
});

it('heals two diverged nodes of five one at a time', async () => {
  const nodes = await start(5);
  const leader = await cluster.leader();
  const diverged = nodes.filter((node) => node !== leader).slice(0, 2);
  const previousIncarnations = await Promise.all(
    diverged.map(async (node) => (await memberOf(leader, idOf(node))).incarnation),
  );
  for (const node of diverged) node.handle?.diverge();
  const first = await waitFor('one to restart', () => diverged.find((node) => node.ended === 'restart'));
  const second = diverged.find((node) => node !== first)!;
  // The second node is running and would restart immediately if it were allowed to.
  await waitFor('the other to wait', async () => (await second.request('/ready')).text.includes('waiting for'));
  expect(second.ended).toBeNull();
  await cluster.restart(first);
  await rejoin(second);
  await Promise.all(diverged.map((node, at) => waitUntilVoter(leader, idOf(node), previousIncarnations[at])));
});

it('postpones healing while another voter of three is down', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const [diverged, stopped] = nodes.filter((node) => node !== leader) as [TestNode, TestNode];
  await stopped.stop();
  diverged.handle?.diverge();
  const reason = `waiting for ${idOf(stopped)}`;
  await waitFor('the reason', async () => (await diverged.request('/ready')).text.includes(reason));
  expect((await memberOf(leader, idOf(diverged))).voter).toBe(true);
  expect(diverged.ended).toBeNull();
  await cluster.restart(stopped);
  await rejoin(diverged);
});

it('postpones healing of two diverged nodes of three until an operator replaces one', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const diverged = nodes.filter((node) => node !== leader) as [TestNode, TestNode];
  for (const [at, node] of diverged.entries()) node.handle?.diverge(at + 1);
  const reason = 'no majority of the nodes has the same state';
  for (const node of diverged)
    await waitFor('the reason', async () => (await node.request('/ready')).text.includes(reason));
  const written = await write(leader, 7);
  expect(written.status).toBe(200);
  // Give the leader several chances to act: it ticks once per second and runs its tasks twice per second.
  const index = async (): Promise<number> => (await leader.request('/v1/status')).body.appliedIndex;
  await waitFor('some ticks', async () => (await index()) >= written.body.index + 4);
  expect(diverged.map(({ ended }) => ended)).toEqual([null, null]);
  const [first, second] = diverged;
  await first.stop();
  await waitFor('its removal', async () => (await remove(leader, idOf(first))).status === 200);
  cluster.nodes.splice(cluster.nodes.indexOf(first), 1);
  await (await cluster.join('n4', leader)).whenReady();
  await (await rejoin(second)).whenReady();
});

it.each(['a follower', 'the leader'])(
  'regains a quorum if %s is lost permanently while another node heals',
  async (victim) => {
    const nodes = await start(3);
    const leader = await cluster.leader();
    const [diverged, other] = nodes.filter((node) => node !== leader) as [TestNode, TestNode];
    const previousIncarnation = (await memberOf(leader, idOf(diverged))).incarnation;
    diverged.handle?.diverge();
    await waitFor('the exchange', () => diverged.ended === 'restart');
    const [lost, survivor] = victim === 'the leader' ? [leader, other] : [other, leader];
    await diverged.stop();
    await lost.stop();
    await cluster.restart(diverged);
    await waitUntilVoter(survivor, idOf(diverged), previousIncarnation);
    expect((await write(survivor, 7)).status).toBe(200);
  },
);

it('queries its peers if it missed its own replacement, and never runs as both replicas', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const diverged = nodes.find((node) => node !== leader)!;
  const previousIncarnation = (await memberOf(leader, idOf(diverged))).incarnation;
  diverged.handle?.diverge();
  await waitFor('the exchange', () => diverged.ended === 'restart');
  const file = join(diverged.settings.dataDir, 'successor.json');
  const record = JSON.parse(readFileSync(file, 'utf8')) as object;
  await diverged.stop();
  writeFileSync(file, JSON.stringify({ ...record, isMember: false }));
  const restarted = await cluster.restart(diverged);
  const incarnation = async () => (await restarted.request('/v1/status')).body.node.incarnation;
  expect(await waitFor('its store', incarnation)).toBe(previousIncarnation);
  await rejoin(restarted);
  await waitUntilVoter(leader, idOf(diverged), previousIncarnation);
});
