/** Tests complete nodes with real TCP and LevelDB in one process. */
import { afterEach, expect, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { RecordingMachine } from '../testing/recording-machine.ts';
import { LevelStorage } from '../storage/level-storage.ts';
import { chunkKey } from '../storage/records.ts';
import { TestCluster } from '../testing/cluster.ts';
import { TRANSFER_TIMEOUT_MS } from './limits.ts';
import type { RaftNode } from './raft-node.ts';
import { systemClock } from './system.ts';

let cluster: TestCluster | null = null;

afterEach(async () => {
  await cluster?.close();
  cluster = null;
});

async function start(
  options: Partial<Parameters<typeof TestCluster.start<RecordingMachine>>[0]> = {},
): Promise<TestCluster> {
  cluster = await TestCluster.start({ names: ['n1', 'n2', 'n3'], machine: () => new RecordingMachine(), ...options });
  return cluster;
}

const bytes = (text: string): Buffer => Buffer.from(text);

test('three nodes form a cluster, elect a leader and commit from every node', async () => {
  const c = await start();
  const leader = await c.leader();
  for (const { node, name } of c.running) {
    const { result } = await node.propose(bytes(`from ${name}`));
    expect(result).toBeTypeOf('number');
  }
  await c.converged();
  expect([...leader.machine.commands].sort()).toEqual(['from n1', 'from n2', 'from n3']);
});

test('a leader that has booted with its clock hours ahead does not carry log time along', async () => {
  const aheadMs: Record<string, number> = { n1: 0, n2: 0, n3: 0 };
  const clock = (name: string) => ({ ...systemClock, wallMs: () => Date.now() + aheadMs[name]! });
  const c = await start({ clock });
  // Only the node with the longer log can win after the outage.
  const [leader, follower] = [await c.leader(), await c.follower()];
  await c.converged();
  await c.kill(follower.name);
  await leader.node.propose(bytes('before'));
  for (const { name } of c.running) await c.kill(name);
  aheadMs[leader.name] = 8 * 3_600_000;
  for (const { name } of [leader, follower]) await c.startMember(name);
  const { name, node, machine } = await c.leader();
  await node.propose(bytes('after'));
  expect([name, machine.stampMs <= Date.now() + 1_000]).toEqual([leader.name, true]);
});

test('reads an acknowledged write through a follower', async () => {
  const c = await start();
  const follower = await c.follower();
  const leader = await c.leader();
  const { index } = await leader.node.propose(bytes('seen'));
  const at = await follower.node.readIndex();
  expect(at).toBeGreaterThanOrEqual(index);
  expect(follower.node.status().applied).toBeGreaterThanOrEqual(at);
  expect(follower.machine.commands).toContain('seen');
});

test('replaces a killed leader without losing acknowledged writes', async () => {
  const c = await start();
  const acknowledged: string[] = [];
  for (let round = 0; round < 3; round++) {
    const leader = await c.leader();
    for (let i = 0; i < 20; i++) {
      const command = `${round}/${i}`;
      await leader.node.propose(bytes(command));
      acknowledged.push(command);
    }
    await c.kill(leader.name);
    await c.leader();
    const survivor = c.running[0];
    await survivor?.node.propose(bytes(`${round}/after`));
    acknowledged.push(`${round}/after`);
    await c.startMember(leader.name);
  }
  await c.leader();
  await c.converged();
  for (const { machine } of c.running) expect(machine.commands).toEqual(acknowledged);
});

test('emits the same checkpoint digests at the same indexes on every node', async () => {
  const c = await start({ digestEvery: 4 });
  const checkpoints = c.running.map(({ node }) => {
    const digests = new Map<number, string>();
    node.on('checkpoint', ({ index, digest }) => digests.set(index, digest));
    return digests;
  });
  const leader = await c.leader();
  for (let count = 0; count < 40; count++) await leader.node.propose(bytes(`${count}`));
  await c.converged();
  const [first = new Map<number, string>(), ...others] = checkpoints.map(
    (digests) => new Map([...digests].filter(([index]) => index % 4 === 0)),
  );
  expect(first.size).toBeGreaterThanOrEqual(9);
  for (const other of others) expect(other).toEqual(first);
});

test('catches up a lagging node with a snapshot', async () => {
  const c = await start({ snapshots: { everyEntries: 50, trailingEntries: 5 }, digestEvery: 16 });
  const lagging = await c.follower();
  await c.kill(lagging.name);
  const leader = await c.leader();
  for (let i = 0; i < 40; i++) {
    await Promise.all(Array.from({ length: 10 }, (_, j) => leader.node.propose(bytes(`${i}/${j}`))));
  }
  await waitFor('a compacted log', () => leader.node.status().firstIndex > 100);
  const restarted = await c.startMember(lagging.name);
  await c.converged();
  expect(restarted.machine.commands).toHaveLength(400);
  expect(restarted.node.status().snapshotIndex).toBeGreaterThan(100);
  // The node continues from the snapshot and keeps its state across a restart.
  await restarted.node.propose(bytes('last'));
  await c.kill(restarted.name);
  const again = await c.startMember(lagging.name);
  await c.converged();
  expect(again.machine.commands.at(-1)).toBe('last');
});

test('replaces a damaged snapshot that a lagging node needs', async () => {
  const c = await start({ snapshots: { trailingEntries: 0 } });
  const lagging = await c.follower();
  await c.kill(lagging.name);
  const { node } = await c.leader();
  for (const text of ['a', 'b', 'c']) await node.propose(bytes(text));
  await c.converged();
  for (const member of c.running) {
    await member.node.saveSnapshot();
    await member.database.batch([{ type: 'put', key: chunkKey(1, 0), value: Buffer.from('damaged') }], { sync: true });
  }
  await node.propose(bytes('d'));
  const restarted = await c.startMember(lagging.name);
  await c.converged();
  expect(restarted.machine.commands).toEqual(['a', 'b', 'c', 'd']);
});

test('rejects writes and reads without a quorum and recovers when the quorum returns', async () => {
  const c = await start();
  const leader = await c.leader();
  await leader.node.propose(bytes('before'));
  const [first, second] = c.running.filter((member) => member !== leader);
  await c.kill(first?.name ?? '');
  await c.kill(second?.name ?? '');
  await waitFor('the leader to step down', () => leader.node.status().role !== 'leader');
  await expect(leader.node.propose(bytes('lost'), { timeoutMs: 300 })).rejects.toMatchObject({ code: 'NO_QUORUM' });
  await expect(leader.node.readIndex({ timeoutMs: 300 })).rejects.toMatchObject({ code: 'NO_QUORUM' });
  await c.startMember(first?.name ?? '');
  await leader.node.propose(bytes('after'));
  expect(leader.machine.commands).toEqual(['before', 'after']);
});

test('transfers leadership on request and when the leader shuts down', async () => {
  const c = await start();
  const first = await c.leader();
  const successor = await first.node.transferLeadership();
  expect(successor).not.toBe(first.replica);
  const second = await c.leader();
  expect(second.replica).toBe(successor);
  const chosen = c.running.find((member) => member !== second && member !== first);
  expect(await second.node.transferLeadership(chosen?.replica)).toBe(chosen?.replica);
  const third = await c.leader();
  await expect(second.node.transferLeadership()).rejects.toMatchObject({ code: 'NOT_LEADER', leader: third.replica });
  const writes = Array.from({ length: 50 }, (_, i) => second.node.propose(bytes(`w${i}`)));
  await third.node.close();
  await Promise.all(writes);
  c.forget(third.name);
  await c.leader();
});

test('commits a 10 MB command through a follower, and rejects one of 20 MB', async () => {
  // All nodes share one event loop, so copying the command delays their heartbeats on a busy machine.
  const c = await start({ core: { electionMinMs: 10_000, electionMaxMs: 20_000 } });
  const leader = await c.leader();
  const follower = await c.follower();
  const { term } = leader.node.status();
  const big = 'x'.repeat(10_000_000);
  await follower.node.propose(bytes(big), { timeoutMs: 90_000 });
  await c.converged();
  expect(c.running.map(({ machine }) => machine.commands.at(-1)?.length)).toEqual([big.length, big.length, big.length]);
  expect(leader.node.status()).toMatchObject({ role: 'leader', term });
  await expect(leader.node.propose(Buffer.alloc(20_000_000))).rejects.toMatchObject({ code: 'TOO_LARGE' });
});

test('adds and removes a learner', async () => {
  const c = await start();
  const leader = await c.leader();
  const change = (op: 'add-learner' | 'add-voter' | 'remove', id: string): Promise<unknown> =>
    leader.node.changeMembership({ steps: [{ op, id }], context: bytes('{}') });
  const confs: string[] = [];
  // The leader rejects membership changes until the first entry of its term is committed.
  await leader.node.propose(bytes('first'));
  leader.node.on('conf', ({ conf }) => confs.push(`${conf.voters.length} ${conf.learners.length}`));
  await change('add-learner', 'n4#d');
  await waitFor('the learner', () => leader.node.status().conf.learners.includes('n4#d'));
  await change('remove', 'n4#d');
  await waitFor('its removal', () => leader.node.status().conf.learners.length === 0);
  expect(confs).toEqual(['3 1', '3 0']);
});

test('elects a new leader without losing writes after the leader removes itself', async () => {
  const c = await start();
  const leader = await c.leader();
  await leader.node.propose(bytes('before'));
  await leader.node.changeMembership({ steps: [{ op: 'remove', id: leader.replica }], context: bytes('{}') });
  await waitFor('the leader to step down', () => leader.node.status().role !== 'leader');
  await c.kill(leader.name);
  const next = await c.leader();
  await next.node.propose(bytes('after'));
  await c.converged();
  expect(next.node.status().conf.voters).not.toContain(leader.replica);
  for (const { machine } of c.running) expect(machine.commands).toEqual(['before', 'after']);
});

test('applies writes through a follower exactly once across a leader failure', async () => {
  const c = await start();
  const leader = await c.leader();
  const follower = await c.follower();
  const acknowledged: string[] = [];
  let running = true;
  const writers = Array.from({ length: 8 }, async (_, w) => {
    for (let i = 0; running; i++) {
      await follower.node.propose(bytes(`${w}/${i}`));
      acknowledged.push(`${w}/${i}`);
    }
  });
  await waitFor('some writes', () => acknowledged.length > 100);
  await c.kill(leader.name);
  const before = acknowledged.length;
  await waitFor('writes under the next leader', () => acknowledged.length > before + 100);
  running = false;
  await Promise.all(writers);
  await c.startMember(leader.name);
  await c.leader();
  await c.converged();
  for (const { machine } of c.running) {
    expect([...machine.commands].sort()).toEqual([...acknowledged].sort());
  }
});

test('persists the commit index on shutdown, so that a restarted node applies its log without peers', async () => {
  const c = await start();
  const leader = await c.leader();
  const { index } = await leader.node.propose(bytes('newest'));
  await leader.node.close({ transfer: false });
  c.forget(leader.name);
  await Promise.all(c.running.map(({ name }) => c.kill(name)));
  const storage = new LevelStorage({ directory: leader.directory });
  expect((await storage.open()).hard.commit).toBeGreaterThanOrEqual(index);
  await storage.close();
  const { machine } = await c.startMember(leader.name);
  await waitFor('the command to be applied', () => machine.commands.includes('newest'));
});

test('does not wait for a successor when all nodes shut down together', async () => {
  const c = await start();
  await c.leader();
  const members = c.running;
  for (const { name } of members) c.forget(name);
  const ends: number[] = [];
  const close = async (node: RaftNode): Promise<void> => {
    await node.close();
    ends.push(performance.now());
  };
  await Promise.all(members.map(({ node }) => close(node)));
  // The last leader sees immediately that no peer is left, so it does not wait for TRANSFER_TIMEOUT_MS.
  const [last = 0, before = 0] = ends.reverse();
  expect(last - before).toBeLessThan(TRANSFER_TIMEOUT_MS);
});
