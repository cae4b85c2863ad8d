/** Tests the cluster host on real Raft nodes. */
import { setImmediate as immediate } from 'node:timers/promises';
import { TestCluster } from '@flotilla/raft/testing';
import { FLOOR } from '@flotilla/shared';
import { afterEach, expect, test } from 'vitest';
import { ClusterStateMachine, FEATURE_LEVEL } from '../state-machine/index.ts';
import { ClusterHost, type Draft } from './cluster-host.ts';

const WRITE: Draft = { type: 'backend.set', pool: 'none', id: 'b1', weight: 1 };

let cluster: TestCluster<ClusterStateMachine> | null = null;
afterEach(async () => {
  await cluster?.close();
  cluster = null;
});

async function raise(host: ClusterHost, level: number): Promise<void> {
  const facts = { replica: `${host.nodeId}#1`, raft: 'r', api: 'a', version: '1', featureLevel: level };
  await host.propose({ type: 'member.announce', id: host.nodeId, ...facts });
  await host.propose({ type: 'features.raise', level });
}

test("refuses a client's command below the floor, and lets a background command wait for the raise", async () => {
  cluster = await TestCluster.start({ names: ['n1'], machine: () => new ClusterStateMachine() });
  const { name, node, machine } = await cluster.leader();
  const host = new ClusterHost(node, machine, name);
  await raise(host, FLOOR.level - 1);
  const init: Draft = { type: 'cluster.init', affinityKey: 'ab'.repeat(16) };
  const refusal = { code: 'NO_QUORUM', message: expect.stringContaining('to start with this version') };
  const waiting = host.proposeOwn(init);
  await expect(host.propose({ ...init, source: '127.0.0.1' })).rejects.toMatchObject(refusal);
  await expect(host.proposeOwn(init, 20)).rejects.toMatchObject(refusal);
  await host.proposeOwn({ type: 'tick' });
  expect(host.state.meta.affinityKey).toBe('');
  await raise(host, FLOOR.level);
  await expect(waiting).resolves.toMatchObject({ changed: true });
});

test('rejects a write with NO_QUORUM once the status has reported quorum loss', async () => {
  cluster = await TestCluster.start({ names: ['n1', 'n2', 'n3'], machine: () => new ClusterStateMachine() });
  const { name, node, machine } = await cluster.leader();
  // Freeze the clock, so that the host's cached quorum status always appears fresh.
  let stoppedMs: number | null = performance.now();
  const host = new ClusterHost(node, machine, name, () => stoppedMs ?? performance.now());
  await raise(host, FEATURE_LEVEL);
  const earlier = host.propose(WRITE).catch((error: unknown) => error);
  const others = cluster.running.filter((member) => member.name !== name);
  const killed = others.map((member) => cluster!.kill(member.name));
  while (node.status().quorum) await immediate();
  expect(host.status()).toMatchObject({ role: 'leader', quorum: false });
  const write = host.propose(WRITE, 500);
  stoppedMs = null;
  await expect(write).rejects.toMatchObject({ code: 'NO_QUORUM' });
  await Promise.all([earlier, ...killed]);
});

test("passes a deposed leader's proposals on to its successor, but not its decisions", async () => {
  cluster = await TestCluster.start({ names: ['n1', 'n2', 'n3'], machine: () => new ClusterStateMachine() });
  const { name, node, machine } = await cluster.leader();
  const host = new ClusterHost(node, machine, name);
  await host.proposeAsLeader({ type: 'tick' });
  const successor = cluster.running.find((member) => member.name !== name)!;
  const transfer = node.transferLeadership(successor.replica);
  const results = Promise.allSettled([host.proposeOwn({ type: 'tick' }), host.proposeAsLeader({ type: 'tick' })]);
  await transfer;
  expect(await results).toMatchObject([{ status: 'fulfilled' }, { reason: { code: 'NO_LEADER' } }]);
  await expect(host.proposeAsLeader({ type: 'tick' })).rejects.toMatchObject({ code: 'NO_LEADER' });
});

test('reports overlapping long-running work once, until all of it has ended', async () => {
  cluster = await TestCluster.start({ names: ['n1'], machine: () => new ClusterStateMachine() });
  const { name, node, machine } = await cluster.leader();
  const host = new ClusterHost(node, machine, name);
  const reports: string[] = [];
  host.onWorkload = (workload) => reports.push(workload);
  const [endFirst, endSecond] = [host.announceBusy(), host.announceBusy()];
  endFirst();
  endFirst();
  expect(reports).toEqual(['blocking']);
  endSecond();
  expect(reports).toEqual(['blocking', 'light']);
});

test('refuses configuration that has not been admitted, without appending it to the log', async () => {
  cluster = await TestCluster.start({ names: ['n1'], machine: () => new ClusterStateMachine() });
  const { name, node, machine } = await cluster.leader();
  const host = new ClusterHost(node, machine, name);
  const pool = { kind: 'pool', name: 'api' } as const;
  const drafts: Draft[] = [
    { type: 'config.replace', document: {} },
    { type: 'config.rollback', revision: 1 },
    { type: 'resource.put', ...pool, value: {} },
    { type: 'resource.patch', ...pool, patch: {} },
    { type: 'provider.update', provider: 'a', put: [{ ...pool, object: '', value: {}, fingerprint: '' }], remove: [] },
  ];
  for (const draft of drafts) await expect(host.propose(draft)).rejects.toThrow('without admission');
  expect(host.revision).toBe(0);
});
