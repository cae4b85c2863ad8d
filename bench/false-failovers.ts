/**
 * Counts needless moves of a virtual address and gaps in its service, for Flotilla and keepalived at the same time on the
 * same CPUs. Needs keepalived, HAProxy, a C compiler and root.
 *
 *   ./scripts/with-node node bench/false-failovers.ts [--minutes 10] [--default]
 *
 * Two busy processes per CPU run all the time, and the switch drops 1 % of all frames. In each minute, Flotilla also
 * applies 5,000 routes and pools, and its disks stall for 10 s. keepalived has neither a disk nor such a change.
 */
import { fork, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { ADDRESS, NAMES, type Side, startSide, steeringOf } from './harness/failover-sides.ts';

const SITES_COUNT = 5_000;
const WINDOW_MS = 5_000;
const GAP_MS = 150;

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '10' },
    default: { type: 'boolean', default: false },
    side: { type: 'string' },
  },
});

async function disturb({ cluster }: Side): Promise<void> {
  for (let round = 0; cluster !== null; round++) {
    const startMs = performance.now();
    const names = Array.from({ length: SITES_COUNT }, (_, at) => `s${round}-${at}`);
    const routes = names.map((name) => ({ match: { host: `${name}.test` }, pool: name }));
    const body = {
      steering: steeringOf(!values.default),
      listeners: [{ name: 'web', port: 80, protocol: 'http', routes: [...routes, { redirect: { path: '/there' } }] }],
      pools: names.map((name) => ({ name, backends: [] })),
    };
    // The response can take longer than the client waits, so the result is read instead.
    await cluster
      .node('n1')
      .call('PUT', '/v1/config', { body })
      .catch(() => null);
    const isApplied = async () => (await cluster.node('n1').call('GET', `/v1/pools/${names[0]}`)).status === 200;
    const outcome = await waitFor('the sites', isApplied, { everyMs: 1_000, timeoutMs: 90_000 }).then(
      () => 'applied',
      () => 'did not apply',
    );
    console.log(`flotilla    ${outcome} ${SITES_COUNT} sites in ${Math.round(performance.now() - startMs)} ms`);
    await sleep(5_000);
    for (const name of NAMES) cluster.faults.slowDisk(name, 10_000);
    await sleep(2_000);
    for (const name of NAMES) cluster.faults.slowDisk(name, 0);
    await sleep(Math.max(15_000, startMs + 60_000 - performance.now()));
  }
}

async function measure(kind: string): Promise<void> {
  const side = await startSide(kind, !values.default, { faults: 'slow-disks' });
  try {
    side.lan.loseFrames(1);
    // The client must not wait for a CPU, or its own stalls would count as gaps.
    spawnSync('chrt', ['--fifo', '--pid', '1', String(side.client.pid)]);
    process.send?.('ready');
    await once(process, 'message');
    const eventsBefore = side.watch.events.length;
    const gapsMs: number[] = [];
    void disturb(side);
    for (const endMs = performance.now() + Number(values.minutes) * 60_000; performance.now() < endMs; ) {
      await side.client.startTraffic(`http://${ADDRESS}/`, 10);
      await sleep(WINDOW_MS);
      const { longestGapMs } = await side.client.stopTraffic();
      if (longestGapMs >= GAP_MS) gapsMs.push(longestGapMs);
    }
    const events = side.watch.events.slice(eventsBefore);
    const added = events.filter((event) => event.includes('+')).length;
    console.log(
      `${kind.padEnd(11)} address added ${added} times; ${gapsMs.length} gaps of ${GAP_MS} ms or more: ${gapsMs.join(' ')}`,
    );
    for (const event of events) console.log(`${kind.padEnd(11)} ${event}`);
    // The cluster's own events show why an address has moved.
    if (added > 0 && side.cluster !== null)
      console.log(JSON.stringify((await side.cluster.node('n1').call('GET', '/v1/events')).body));
  } finally {
    await side.remove();
  }
}

if (values.side === undefined) {
  const sides = ['keepalived', 'flotilla'].map((side) =>
    fork(import.meta.filename, [...process.argv.slice(2), '--side', side]),
  );
  await Promise.all(sides.map((side) => once(side, 'message')));
  const seconds = String(Number(values.minutes) * 60 + 10);
  const busy = Array.from({ length: 2 * availableParallelism() }, () =>
    spawn('timeout', [seconds, 'sh', '-c', 'while :; do :; done']),
  );
  for (const side of sides) side.send('start');
  await Promise.all(sides.map((side) => once(side, 'exit')));
  for (const child of busy) child.kill();
} else {
  await measure(values.side);
}
process.exit();
