/**
 * Compares the memory use of a witness with that of the two balancers in its cluster, idle and under many changes.
 *
 *   ./scripts/with-node node bench/witness.ts [--writes 50000]
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Cluster } from '../test/harness/cluster.ts';

const { values } = parseArgs({ options: { writes: { type: 'string', default: '50000' } } });
const WRITERS = 16;
const IDLE_MS = 20_000;

await using cluster = await Cluster.prepare({
  // Use the production defaults instead of the test settings.
  env: { FLOTILLA_SNAPSHOT_EVERY: '' },
  envOf: (id) => (id === 'n3' ? { FLOTILLA_WITNESS: '1' } : {}),
});
const balancer = cluster.nodes[0];
if (balancer === undefined) throw new Error('the cluster has no nodes');

function show(title: string): void {
  const rows = cluster.nodes.map(({ id, process: { pid } }) => {
    const status = readFileSync(`/proc/${pid}/status`, 'utf8');
    const mib = (field: string): number =>
      Math.round(Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1]) / 1_024);
    const node = id === 'n3' ? 'witness' : 'balancer';
    return { node, 'own, MiB': mib('RssAnon'), 'with mapped files': mib('VmRSS'), highest: mib('VmHWM') };
  });
  console.log(title);
  console.table(rows);
}

await Promise.all(cluster.backends.map((backend) => backend.start()));
for (const node of cluster.nodes) node.process.start();
await balancer.waitReady();
await sleep(IDLE_MS);
show('idle');

let left = Number(values.writes);
const write = async (): Promise<void> => {
  while (left-- > 0) {
    const { status } = await balancer.call('PATCH', '/v1/pools/api/backends/b1', {
      body: { weight: 1 + (left % 100) },
    });
    if (status !== 200) throw new Error(`a change got ${status}`);
  }
};
const startMs = performance.now();
await Promise.all(Array.from({ length: WRITERS }, write));
show(`after ${values.writes} changes in ${Math.round((performance.now() - startMs) / 1_000)} s`);
