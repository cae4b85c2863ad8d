/** Tests that leader and node tasks are isolated from each other and start only after the leader has caught up. */
import { RaftNode } from '@flotilla/raft';
import { MemoryDisk, MemoryNetwork, MemoryStorage, MemoryTransport } from '@flotilla/raft/testing';
import { createLineLogger, createLogger } from '@flotilla/shared/runtime';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, it, onTestFinished } from 'vitest';
import { Fencing } from '../features/membership/fencing.ts';
import { membershipLeaderTasks } from '../features/membership/leader-tasks.ts';
import { ClusterHost } from '../host/cluster-host.ts';
import { Peers } from '../rpc/peers.ts';
import { ClusterStateMachine, FEATURE_LEVEL } from '../state-machine/index.ts';
import { TestCluster } from '../testing/index.ts';
import { LeaderTasks } from './leader-tasks.ts';
import { NodeTasks } from './node-tasks.ts';

let cluster: TestCluster | null = null;
afterEach(async () => cluster?.close());

it('reports a bug in a leader task, and keeps advancing log time', async () => {
  expectIncidents('crash');
  const seedConfig = {
    get listeners(): never {
      throw new TypeError('a bug in the bootstrap task');
    },
  };
  cluster = new TestCluster({ seedConfig });
  const [node] = await cluster.start(1);
  await cluster.leader();
  const applied = async (): Promise<number> => (await node?.request('/v1/status'))?.body.appliedIndex;
  const before = await applied();
  // Only ticks can account for this many entries beyond those of the election, announcements and reports.
  await waitFor('two more seconds of log time', async () => (await applied()) >= before + 6);
  expect((await node?.request('/v1/config'))?.body.listeners).toEqual([]);
  expect(node?.logLines.filter((line) => line.includes('unexpected error: a leader task'))).toHaveLength(1);
  expect((await node?.request('/metrics'))?.text).toMatch(/^flotilla_unexpected_errors_total [1-9]/m);
});

it('moves only draining backends into maintenance when the drain deadline of their pool expires', async () => {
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
    const found: typeof pools = (await node?.request('/v1/config'))?.body.pools ?? [];
    return found.flatMap((pool) => pool.backends.map(({ state }) => state)).join();
  };
  await waitFor('the deadline', async () => (await states()).includes('maintenance'));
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

async function raiseLevel(host: ClusterHost): Promise<void> {
  const facts = { replica: REPLICA, raft: '127.0.0.1:1', api: '127.0.0.1:2', version: '', featureLevel: FEATURE_LEVEL };
  await host.proposeOwn({ type: 'member.announce', id: 'n1', ...facts });
  await host.proposeOwn({ type: 'features.raise', level: FEATURE_LEVEL });
}

it('runs no leader task until a new leader has applied all committed entries', async () => {
  const disk = new MemoryDisk();
  const fresh = new MemoryStorage(disk);
  await fresh.open();
  await fresh.initialise({ clusterId: 'c', replica: REPLICA, format: 1, createdMs: 0 }, CONF);
  const first = await hostOn(disk);
  await first.raft.open();
  await raiseLevel(first);
  await first.propose({ type: 'cluster.init', affinityKey: 'ab'.repeat(16) });
  // The first drain is due immediately but is canceled. The second one is not due for a long time.
  await first.propose({ type: 'drain.set', id: 'n1', propagationMs: 0, force: true });
  await first.raft.saveSnapshot();
  await first.propose({ type: 'drain.cancel', id: 'n1' });
  await first.propose({ type: 'drain.set', id: 'n1', propagationMs: 600_000, force: true });
  await first.raft.close({ transfer: false });
  // Simulate a crash, after which only the snapshot is known to be committed.
  disk.hard = { ...disk.hard, commit: disk.snapshot?.meta.index ?? 0 };
  // Slow down the disk, so that the remaining entries are not committed and applied immediately.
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
  await waitFor('the tasks after the drains', () => host.state.meta.tickMs > 0);
  expect(host.state.drains.get('n1')).toMatchObject({ phase: 'withdrawing', propagationMs: 600_000 });
  tasks.close();
  peers.close();
  await host.raft.close({ transfer: false });
});

it("grants leases with a nearly full disk, and rejects the leader's other commands without queuing them", async () => {
  const disk = new MemoryDisk();
  disk.freeBytes = 100 * 1024 * 1024;
  const fresh = new MemoryStorage(disk);
  await fresh.open();
  await fresh.initialise({ clusterId: 'c', replica: REPLICA, format: 1, createdMs: 0 }, CONF);
  const host = await hostOn(disk);
  onTestFinished(() => host.raft.close());
  await host.raft.open();
  await waitFor('a leader with little space', () => host.status().quorum && host.status().disk.full);
  await raiseLevel(host);
  await host.proposeOwn({ type: 'lease.take', name: 'job', holder: 'test', session: 'a', ttlMs: 60_000 });
  const refused = host.proposeOwn({ type: 'backend.set', pool: 'web', id: 'b1', weight: 2 });
  expect(host.status().pendingProposals).toBe(0);
  await expect(refused).rejects.toMatchObject({ code: 'DISK_FULL' });
});

it('reports a bug in a node task and runs the next task, but does not report a rejected command', async () => {
  const disk = new MemoryDisk();
  const fresh = new MemoryStorage(disk);
  await fresh.open();
  await fresh.initialise({ clusterId: 'c', replica: REPLICA, format: 1, createdMs: 0 }, CONF);
  const host = await hostOn(disk);
  onTestFinished(() => host.raft.close());
  await host.raft.open();
  await raiseLevel(host);
  const lines: string[] = [];
  const log = createLineLogger({ node: 'n1', thread: 'control' }, (line) => lines.push(line));
  let rounds = 0;
  const rejected = async (): Promise<void> => {
    rounds += 1;
    await host.proposeOwn({ type: 'drain.cancel', id: 'n9' });
  };
  const nodeTasks = [() => Promise.reject(new Error('impossible state')), rejected];
  const tasks = new NodeTasks({ host, hooks: [{ nodeTasks }], log, onRound: () => undefined });
  onTestFinished(() => tasks.close());
  await waitFor('two rounds', () => rounds >= 2);
  expect(lines).toEqual([expect.stringMatching(/impossible state.*unexpected error/)]);
});
