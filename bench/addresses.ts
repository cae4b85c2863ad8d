/**
 * Measures what many virtual addresses cost three idle nodes, and how long they take to move. Requires root.
 *
 *   ./scripts/with-node node bench/addresses.ts [--addresses 250]
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, steered } from '../test/harness/cluster.ts';
import { run } from '../test/harness/lan.ts';

const { values } = parseArgs({ options: { addresses: { type: 'string', default: '250' } } });
const SETTLE_MS = 5_000;
const IDLE_MS = 10_000;
const TICK_MS = 10;

const ips = Array.from({ length: Number(values.addresses) }, (_, at) => `10.78.${at >> 7}.${(at & 127) + 1}`);
const cluster = await Cluster.prepare({ network: 'lan', addresses: ips });

/** The CPU time of all Flotilla processes, by machine. */
function cpuMs(): number[] {
  return cluster.ids.map((id) => {
    const { namespace } = cluster.lan.machine(id);
    const pids = run('ip', ['netns', 'pids', namespace]).trim().split('\n');
    const stats = pids.map((pid) => readFileSync(`/proc/${pid}/stat`, 'utf8')).filter((text) => !text.includes('(ip)'));
    const fields = stats.map((text) => text.slice(text.lastIndexOf(')') + 2).split(' '));
    return TICK_MS * fields.reduce((sum, items) => sum + Number(items[11]) + Number(items[12]), 0);
  });
}

try {
  await cluster.start(
    steered({ addresses: ips.map((ip, at) => ({ name: `a${at}`, address: `${ip}/16`, interface: 'eth0' })) }),
  );
  await sleep(SETTLE_MS);
  const [before, eventsCount] = [cpuMs(), cluster.watch.events.length];
  await sleep(IDLE_MS);
  const percents = cpuMs().map((ms, at) => Math.round((100 * (ms - (before[at] ?? 0))) / IDLE_MS));
  console.log(`idle: ${percents.join(', ')} % of a core, ${cluster.watch.events.length - eventsCount} address changes`);

  const holder = await cluster.watch.holder(ips[0] ?? '');
  const startMs = performance.now();
  cluster.lan.powerOff(holder);
  const isMoved = (ip: string): boolean => cluster.watch.holders(ip).some((node) => node !== holder);
  await waitFor('all addresses to move', () => ips.every(isMoved), { timeoutMs: 15_000 });
  console.log(`all processes of a node killed: moved after ${Math.round(performance.now() - startMs)} ms`);
  console.log(`addresses on two nodes: ${cluster.watch.overlaps.length}`);
} finally {
  await cluster[Symbol.asyncDispose]();
}
