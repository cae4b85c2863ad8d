/** Control threads over real TCP and disks, of which some diverge: who comes back by itself, who waits, and who stays out. */
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { featureLevel } from '../../limits.ts';
import { recoverDataDir } from '../../recovery/recover.ts';
import { commandLevel } from '../../state-machine/index.ts';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const CONFIG = {
  settings: { drainPropagationMs: 0 },
  pools: [{ name: 'api', health: { protocol: 'none' }, backends: [{ id: 'b1', address: '10.0.0.1:80' }] }],
};
/** Knows fences, and nothing of healing. */
const OLDER = commandLevel('fence.heal') - 1;
const WITHIN = { timeoutMs: 30_000, everyMs: 20 };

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

async function memberOf(asked: TestNode, id: string) {
  const { items = [] } = (await asked.ask('/v1/members')).body;
  return items.find((member: { id: string }) => member.id === id);
}

const write = (node: TestNode, weight: number) =>
  node.ask('/v1/pools/api/backends/b1', { method: 'PATCH', body: { weight } });
const remove = (node: TestNode, id: string) => node.ask(`/v1/members/${id}`, { method: 'DELETE' });

/** Restarts it as the supervisor would, when it asks for that. */
async function rejoin(node: TestNode): Promise<TestNode> {
  await waitFor(`${idOf(node)} to restart`, () => node.ended === 'restart', WITHIN);
  return cluster.restart(node);
}

async function voterAgain(asked: TestNode, id: string, former: string): Promise<void> {
  await waitFor(
    `${id} to vote again`,
    async () => {
      const member = await memberOf(asked, id);
      return member?.voter === true && member.operational && member.drain === null && member.incarnation !== former;
    },
    WITHIN,
  );
}

it('a follower that diverges comes back as another replica; the second time within a day it stays out', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const odd = nodes.find((node) => node !== leader)!;
  const former = (await memberOf(leader, idOf(odd))).incarnation;
  odd.handle?.diverge();
  const again = await rejoin(odd);
  await voterAgain(leader, idOf(odd), former);
  const stores = readdirSync(odd.settings.dataDir).filter((name) => name.startsWith('raft.fenced-'));
  expect(stores).toHaveLength(1);
  const audit = (await leader.ask('/v1/audit')).body.items.map(({ summary }: { summary: string }) => summary);
  expect(audit).toContain('its state differs in: backends (api/b1)');
  // What was put aside can be looked into, as docs/failure-modes.md says.
  const look = join(cluster.directory, 'look');
  cpSync(join(odd.settings.dataDir, stores[0] ?? ''), join(look, 'raft'), { recursive: true });
  expect((await recoverDataDir(look)).revision).toBeGreaterThan(0);
  expect((await again.ask('/v1/status')).body.warnings.join()).toContain('healed itself');
  expect((await again.ask('/metrics')).text).toContain('flotilla_members_fenced 0');
  again.handle?.diverge();
  await waitFor('the advice', async () => (await again.ask('/ready')).text.includes('again within a day'), WITHIN);
  expect((await again.ask('/ready')).text).toContain('flotilla members remove');
});

it('finds out for itself that it was replaced while it was down, though its own state ends before that', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const odd = nodes.find((node) => node !== leader)!;
  const former = (await memberOf(leader, idOf(odd))).incarnation;
  const { dataDir } = odd.settings;
  odd.handle?.diverge();
  await waitFor('its fence', async () => (await odd.ask('/ready')).text.includes('differs'), WITHIN);
  await odd.stop();
  cpSync(join(dataDir, 'raft'), join(dataDir, 'before'), { recursive: true });
  const replaced = await cluster.restart(odd);
  await waitFor('its replacement', () => replaced.ended === 'restart', WITHIN);
  await replaced.stop();
  // As if it had been killed right after it had announced its successor.
  const record = join(dataDir, 'successor.json');
  writeFileSync(record, JSON.stringify({ ...JSON.parse(readFileSync(record, 'utf8')), isMember: false }));
  rmSync(join(dataDir, 'raft'), { recursive: true });
  renameSync(join(dataDir, 'before'), join(dataDir, 'raft'));
  await rejoin(await cluster.restart(replaced));
  await voterAgain(leader, idOf(odd), former);
});

it('a leader that diverges hands over first', async () => {
  await start(3);
  const odd = await cluster.leader();
  const former = (await memberOf(odd, idOf(odd))).incarnation;
  odd.handle?.diverge();
  await rejoin(odd);
  const next = await cluster.leader();
  expect(idOf(next)).not.toBe(idOf(odd));
  await voterAgain(next, idOf(odd), former);
});

it('two of five come back one after the other, and the group never lacks more than one', async () => {
  const nodes = await start(5);
  const leader = await cluster.leader();
  const odd = nodes.filter((node) => node !== leader).slice(0, 2);
  const formers = await Promise.all(odd.map(async (node) => (await memberOf(leader, idOf(node))).incarnation));
  for (const node of odd) node.handle?.diverge();
  const first = await waitFor('one to restart', () => odd.find((node) => node.ended === 'restart'), WITHIN);
  const second = odd.find((node) => node !== first)!;
  // It is there and would restart at once, were it let.
  await waitFor('the other to wait', async () => (await second.ask('/ready')).text.includes('waiting for'), WITHIN);
  expect(second.ended).toBeNull();
  await cluster.restart(first);
  await rejoin(second);
  await Promise.all(odd.map((node, at) => voterAgain(leader, idOf(node), formers[at])));
});

it('waits while a majority would hang on a node that is away', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const [odd, away] = nodes.filter((node) => node !== leader) as [TestNode, TestNode];
  await away.stop();
  odd.handle?.diverge();
  const reason = `waiting for ${idOf(away)}`;
  await waitFor('the reason', async () => (await odd.ask('/ready')).text.includes(reason), WITHIN);
  expect((await memberOf(leader, idOf(odd))).voter).toBe(true);
  expect(odd.ended).toBeNull();
  await cluster.restart(away);
  await rejoin(odd);
});

it('two of three that differ from everybody wait, without harm to the quorum, until a hand has replaced one', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const odd = nodes.filter((node) => node !== leader) as [TestNode, TestNode];
  for (const [at, node] of odd.entries()) node.handle?.diverge(at + 1);
  const reason = 'no majority of the nodes has the same state';
  for (const node of odd)
    await waitFor('the reason', async () => (await node.ask('/ready')).text.includes(reason), WITHIN);
  const written = await write(leader, 7);
  expect(written.status).toBe(200);
  // The leader has looked several times meanwhile: it ticks once a second, and looks twice.
  const index = async (): Promise<number> => (await leader.ask('/v1/status')).body.appliedIndex;
  await waitFor('some ticks', async () => (await index()) >= written.body.index + 4, WITHIN);
  expect(odd.map(({ ended }) => ended)).toEqual([null, null]);
  const [first, second] = odd;
  await first.stop();
  await waitFor('its removal', async () => (await remove(leader, idOf(first))).status === 200, WITHIN);
  cluster.nodes.splice(cluster.nodes.indexOf(first), 1);
  await (await cluster.join('n4', leader)).whenReady();
  await (await rejoin(second)).whenReady();
});

it.each(['a follower', 'the leader'])(
  '%s is lost for good while the node comes back: the quorum is not',
  async (who) => {
    const nodes = await start(3);
    const leader = await cluster.leader();
    const [odd, other] = nodes.filter((node) => node !== leader) as [TestNode, TestNode];
    const former = (await memberOf(leader, idOf(odd))).incarnation;
    odd.handle?.diverge();
    await waitFor('the exchange', () => odd.ended === 'restart', WITHIN);
    const [lost, left] = who === 'the leader' ? [leader, other] : [other, leader];
    await odd.stop();
    await lost.stop();
    await cluster.restart(odd);
    await voterAgain(left, idOf(odd), former);
    expect((await write(left, 7)).status).toBe(200);
  },
);

it('one that was not told that it is exchanged asks, and never comes back as both', async () => {
  const nodes = await start(3);
  const leader = await cluster.leader();
  const odd = nodes.find((node) => node !== leader)!;
  const former = (await memberOf(leader, idOf(odd))).incarnation;
  odd.handle?.diverge();
  await waitFor('the exchange', () => odd.ended === 'restart', WITHIN);
  const file = join(odd.settings.dataDir, 'successor.json');
  const record = JSON.parse(readFileSync(file, 'utf8')) as object;
  await odd.stop();
  writeFileSync(file, JSON.stringify({ ...record, isMember: false }));
  const again = await cluster.restart(odd);
  const incarnation = async () => (await again.ask('/v1/status')).body.node.incarnation;
  expect(await waitFor('its store', incarnation)).toBe(former);
  await rejoin(again);
  await voterAgain(leader, idOf(odd), former);
});

it('where an older version is a member a hand is needed, until it is upgraded', async () => {
  const nodes = await start(3, { featureLevel: OLDER });
  const leader = await cluster.leader();
  const odd = nodes.find((node) => node !== leader)!;
  odd.handle?.diverge();
  await waitFor('the advice', async () => (await odd.ask('/ready')).text.includes('members remove'), WITHIN);
  for (const node of nodes) await (await cluster.restart(node, { featureLevel })).ask('/ready');
  await rejoin(cluster.nodes.find((node) => idOf(node) === idOf(odd))!);
});
