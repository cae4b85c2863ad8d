/**
 * Checks that reads and writes are linearizable with the log in etcd, under seeded faults in the nodes, the etcd
 * members and the network between them.
 */
import { spawnSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EtcdCluster } from '@flotilla/store/testing';
import { rounds } from '@flotilla/shared/testing';
import { runCombined } from '../chaos/schedule.ts';
import { storeFaults } from '../chaos/store-faults.ts';
import { FaultCluster } from '../harness/fault-cluster.ts';
import { SeededRandom } from '../harness/random.ts';
import { StoreLinks } from '../harness/store-links.ts';
import { OPERATIONS_MIN, Scenario } from '../linearizability/scenario.ts';

const hasEtcd = spawnSync('etcd', ['--version']).status === 0;
if (!hasEtcd) console.log('skipping the etcd store tests: etcd is not installed');
const FAULTS_COUNT = rounds(8, 50);
const NODES = ['n1', 'n2', 'n3'];

describe.skipIf(!hasEtcd)('a log in etcd', () => {
  const etcd = new EtcdCluster();
  let links: StoreLinks;
  let faulty: FaultCluster;

  beforeAll(async () => {
    await etcd.start();
    links = await StoreLinks.open(
      NODES,
      etcd.members.map(({ port }) => port),
    );
    faulty = await FaultCluster.start({
      nodes: NODES.length,
      envOf: (id) => ({ FLOTILLA_STORE: `etcd://${links.hostsOf(id)}/chaos` }),
    });
  });
  afterAll(async () => {
    await faulty?.[Symbol.asyncDispose]();
    await links?.close();
    await etcd.stop();
  });

  it('keeps reads and writes linearizable under combined node, etcd and network faults', async () => {
    const { nodes } = faulty.cluster;
    const scenario = await Scenario.start(nodes);
    const counts = await runCombined(
      {
        faulty,
        random: new SeededRandom(),
        onDown: () => undefined,
        onUp: () => undefined,
        killBackend: async (_id, kill) => void (await kill()),
        onBackendUp: () => undefined,
      },
      { isDone: (count) => scenario.isDone(count, FAULTS_COUNT), atOnce: 2, nodes, faults: storeFaults(etcd, links) },
    );
    faulty.heal();
    links.heal();
    await faulty.cluster.leader(30_000);
    const end = await scenario.end(counts, faulty.machine.missing);
    expect(end.errors).toEqual([]);
    expect(end.verdict, `drawn in ${end.timeline}`).toBe('linearizable');
    expect(end.operations).toBeGreaterThan(OPERATIONS_MIN);
    expect(end.injected).toBeGreaterThanOrEqual(FAULTS_COUNT);
    await faulty.cluster.converge(30_000);
  });
});
