/** Tests which changes reach a non-voter out of turn. Its regular turns are an hour apart here. */
import { type PeerAddress, RaftError, RaftNode } from '@flotilla/raft';
import { MemoryDisk, MemoryNetwork, MemoryStorage, MemoryTransport } from '@flotilla/raft/testing';
import { encodeKey, newPinKey, PIN_NEEDED } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { ClusterHost } from '../host/cluster-host.ts';
import { FEATURE_LEVEL } from '../limits.ts';
import type { OpenExternalLog } from '../ports.ts';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { TestCluster, type TestNode } from '../testing/index.ts';

const LEARNER = 'n2#a';
const CORE = { learnerGapMs: 3_600_000, learnerDelayMs: 3_600_000, learnerLagEntries: 1_000_000 };
const POOL = {
  name: 'api',
  affinity: { type: 'header', name: 'x-user', ttlMs: 3_600_000 },
  health: { protocol: 'none' },
  backends: [1, 2].map((at) => ({ id: `b${at}`, address: `127.0.0.1:${at}` })),
};

/** Treats its learner as a large cluster does: it is paced and never promoted. */
class PacedLog extends RaftNode {
  override setPeers(): void {
    const { voters, learners } = this.status().conf;
    const peers = [...voters, ...learners].map((replica): PeerAddress => ({ replica, host: '', port: 0 }));
    super.setPeers(peers, { paceLearners: true });
  }

  override changeMembership(): Promise<never> {
    return Promise.reject(new RaftError('NO_QUORUM', 'the members are fixed'));
  }
}

async function logParts(network: MemoryNetwork, replica: string, voter: string) {
  const disk = new MemoryDisk();
  const blank = new MemoryStorage(disk);
  await blank.open();
  const conf = { voters: [voter], votersOutgoing: [], learners: [LEARNER], learnersNext: [], autoLeave: false };
  await blank.initialise({ clusterId: 'c', replica, format: 1, createdMs: 0 }, conf);
  const storage = new MemoryStorage(disk);
  return { storage, recovered: await storage.open(), transport: new MemoryTransport(network, replica), core: CORE };
}

async function start(): Promise<{ leader: TestNode; learner: ClusterHost }> {
  const network = new MemoryNetwork();
  const voter = Promise.withResolvers<string>();
  const openLog: OpenExternalLog = async ({ replica, stateMachine, storage }) => {
    await storage.close();
    const parts = await logParts(network, replica, replica);
    voter.resolve(replica);
    return { log: new PacedLog({ ...parts, stateMachine }), recovered: parts.recovered };
  };
  const cluster = new TestCluster({ seedConfig: { pools: [POOL] } }, { openLog });
  onTestFinished(() => cluster.close());
  const [leader] = (await cluster.start(1)) as [TestNode];
  const stateMachine = new ClusterStateMachine();
  const log = new PacedLog({ ...(await logParts(network, LEARNER, await voter.promise)), stateMachine });
  onTestFinished(() => log.close());
  const learner = new ClusterHost(log, stateMachine, 'n2');
  await log.open();
  log.setPeers();
  const facts = { replica: LEARNER, raft: '127.0.0.1:1', api: '', version: '', featureLevel: FEATURE_LEVEL };
  await waitFor('the announcement', () => learner.propose({ type: 'member.announce', id: 'n2', ...facts }));
  await leader.whenReady();
  await waitFor('the pool', () => leader.thread.snapshot?.pools.length === 1);
  return { leader, learner };
}

it('sends pins, maintenance and its own leases to a non-voter without waiting for its turn', async () => {
  const { leader, learner } = await start();
  const change = async (method: string, path: string, body?: object): Promise<void> => {
    const { status, text } = await leader.request(path, { method, body });
    expect(status, text).toBeLessThan(300);
  };
  await change('PATCH', '/v1/pools/api/backends/b1', { state: 'maintenance' });
  await waitFor('the maintenance', () => learner.state.backends.get('api/b1')?.config.state === 'maintenance');

  const key = newPinKey();
  encodeKey('api', 'ann', key);
  const words = Int32Array.of(key.pool, ...key.words, 1 | PIN_NEEDED);
  leader.thread.send({ type: 'pin-proposals', words, skipped: 0 });
  await waitFor('the pin', () => learner.state.pins.size === 1);
  await change('DELETE', '/v1/sessions/api/ann');
  await waitFor('the end of the pin', () => learner.state.pins.size === 0);

  await change('POST', '/v1/leases/job', { holder: 'n2', ttlMs: 60_000 });
  await waitFor('the lease', () => learner.state.leases.size === 1);
});
