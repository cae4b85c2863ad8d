/** Tests the cluster host on real Raft nodes. */
import { setImmediate as immediate } from 'node:timers/promises';
import { TestCluster } from '@flotilla/raft/testing';
import { afterEach, expect, test } from 'vitest';
import { ClusterStateMachine } from '../state-machine/index.ts';
import { ClusterHost, type Draft } from './cluster-host.ts';

const WRITE: Draft = { type: 'backend.set', pool: 'none', id: 'b1', weight: 1 };

let cluster: TestCluster<ClusterStateMachine> | null = null;
afterEach(async () => {
  await cluster?.close();
  cluster = null;
});

test('rejects a write with NO_QUORUM once the status has reported quorum loss', async () => {
  cluster = await TestCluster.start({ names: ['n1', 'n2', 'n3'], machine: () => new ClusterStateMachine() });
  const { name, node, machine } = await cluster.leader();
  // Freeze the clock, so that the host's cached quorum status always appears fresh.
  let stoppedMs: number | null = performance.now();
  const host = new ClusterHost(node, machine, name, () => stoppedMs ?? performance.now());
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
