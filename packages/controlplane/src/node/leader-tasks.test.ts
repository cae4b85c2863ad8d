/** The leader's duties among each other, and when they begin. */
import { RaftNode } from '@flotilla/raft';
import { MemoryDisk, MemoryNetwork, MemoryStorage, MemoryTransport } from '@flotilla/raft/testing';
import { createLogger } from '@flotilla/shared/runtime';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, it } from 'vitest';
import { Fencing } from '../features/membership/fencing.ts';
import { membershipLeaderTasks } from '../features/membership/leader-tasks.ts';
import { ClusterHost } from '../host/cluster-host.ts';
import { Peers } from '../rpc/peers.ts';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { TestCluster } from '../testing/index.ts';
import { LeaderTasks } from './leader-tasks.ts';

let cluster: TestCluster | null = null;
afterEach(async () => cluster?.close());

it('a duty that fails every time does not hold up the others: log time goes on', async () => {
  // No such document can be written down.
  cluster = new TestCluster({ seedConfig: { listeners: 1n } });
  const [node] = await cluster.start(1);
  await cluster.leader();
  const applied = async (): Promise<number> => (await node?.ask('/v1/status'))?.body.appliedIndex;
  const before = await applied();
  // More than the first entries of a term, announcements and reports: ticks.
  await waitFor('two more seconds of log time', async () => (await applied()) >= before + 6, { timeoutMs: 12_000 });
  expect((await node?.ask('/v1/config'))?.body.listeners).toEqual([]);
});

it('a drained backend goes into maintenance at the deadline of its pool, and no other one does', async () => {
  const backends = ['draining', 'enabled'].map((state, at) => ({
    id: `b${at}`,
    address: `127.0.0.1:${at + 1}`,
    state,
  }));
  const pools = [0, 600_000, 200].map((drainDeadlineMs, at) => ({
    name: `p${at}`,
    health: { protocol: 'none' },
    drainDeadlineMs,
    backends,
  }));
  cluster = new TestCluster({ seedConfig: { pools } });
  const [node] = await cluster.start(1);
  const states = async (): Promise<string> => {
    const found: typeof pools = (await node?.ask('/v1/config'))?.body.pools ?? [];
    return found.flatMap((pool) => pool.backends.map(({ state }) => state)).join();
  };
  await waitFor('the deadline', async () => (await states()).includes('maintenance'), { timeoutMs: 20_000 });
  expect(await states()).toBe('draining,enabled,draining,enabled,maintenance,enabled');
});

const REPLICA = 'n1#a';
const CONF = { voters: [REPLICA], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };

async function hostOn(disk: MemoryDisk): Promise<ClusterHost> {
  const storage = new MemoryStorage(disk);
  const machine = new ClusterStateMachine();
  const transport = new MemoryTransport(new MemoryNetwork(), REPLICA);
  const raft = new RaftNode({ storage, recovered: await storage.open(), transport, stateMachine: machine });
  return new ClusterHost(raft, machine, 'n1');
}

it('none is done by a state that lacks what was committed before: a new leader catches up first', async () => {
  const disk = new MemoryDisk();
  const fresh = new MemoryStorage(disk);
  await fresh.open();
  await fresh.initialise({ clusterId: 'c', replica: REPLICA, format: 1, createdMs: 0 }, CONF);
  const first = await hostOn(disk);
  await first.raft.open();
  const facts = { replica: REPLICA, raft: '127.0.0.1:1', api: '127.0.0.1:2', version: '', featureLevel: 1 };
  await first.propose({ type: 'member.announce', id: 'n1', ...facts });
  await first.propose({ type: 'cluster.init', affinityKey: 'ab'.repeat(16) });
  // Due at once, but undone; the next one has time.
  await first.propose({ type: 'drain.set', id: 'n1', propagationMs: 0, force: true });
  await first.raft.saveSnapshot();
  await first.propose({ type: 'drain.cancel', id: 'n1' });
  await first.propose({ type: 'drain.set', id: 'n1', propagationMs: 600_000, force: true });
  await first.raft.close({ transfer: false });
  // All that this disk knows to be committed is its snapshot, as after a crash.
  disk.hard = { ...disk.hard, commit: disk.snapshot?.meta.index ?? 0 };
  // And real disks take their time: what it still has to commit is not applied in the same moment.
  disk.beforeWrite = () => new Promise((resolve) => void setTimeout(resolve, 5));

  const host = await hostOn(disk);
  const peers = new Peers(
    () => [],
    () => null,
  );
  const log = createLogger({ level: 'silent', nodeId: 'n1', thread: 'control' });
  const self = () => ({ connections: 3, drained: false });
  const leaderTasks = membershipLeaderTasks({
    host,
    peers,
    fencing: new Fencing(host, log),
    self,
    forgetAfterMs: 0,
    log,
  });
  const tasks = new LeaderTasks({ host, hooks: [{ leaderTasks }], log });
  host.raft.on('role', () => tasks.run());
  await host.raft.open();
  await waitFor('the duties after the drains', () => host.state.meta.tickMs > 0);
  expect(host.state.drains.get('n1')).toMatchObject({ phase: 'withdrawing', propagationMs: 600_000 });
  tasks.close();
  peers.close();
  await host.raft.close({ transfer: false });
});
