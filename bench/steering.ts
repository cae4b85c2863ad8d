/**
 * Compares virtual address failover with keepalived and HAProxy: how long clients get no response when the holder
 * fails, and how long two nodes answer for the address. Needs both programs and root, because it uses network namespaces.
 *
 *   ./scripts/with-node node bench/steering.ts [--tuned] [--rounds 3] [--only flotilla,keepalived] [--cases killed,paused]
 *
 * A client opens a connection every 5 ms, each for one request. In every second round, Flotilla's holder is also its leader.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { ArpWatch } from '../test/harness/arp-watch.ts';
import { ADDRESS, NAMES, restart, type Side, startSide } from './harness/failover-sides.ts';

const { values } = parseArgs({
  options: {
    tuned: { type: 'boolean', default: false },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: 'keepalived,flotilla' },
    cases: { type: 'string', default: '' },
  },
});

interface Case {
  readonly name: string;
  readonly inject: (side: Side, holder: string) => void | Promise<void>;
  readonly recover: (side: Side, holder: string) => void | Promise<void>;
}

const CASES: readonly Case[] = [
  {
    name: 'killed',
    inject: (side, holder) => side.signal(holder, 'SIGKILL'),
    recover: restart,
  },
  {
    // As in a killed container: the steering process cannot remove the address or tell the other nodes.
    name: 'all processes killed',
    inject: (side, holder) => side.lan.powerOff(holder),
    recover: restart,
  },
  {
    name: 'power lost',
    inject(side, holder) {
      side.lan.plug(holder, false);
      side.lan.powerOff(holder);
      // A machine without power has no addresses.
      side.lan.removeAddress(holder, ADDRESS);
    },
    async recover(side, holder) {
      side.lan.plug(holder, true);
      await restart(side, holder);
    },
  },
  {
    name: 'paused',
    inject: (side, holder) => side.signal(holder, 'SIGSTOP'),
    recover: (side, holder) => side.signal(holder, 'SIGCONT'),
  },
  {
    name: 'cut off from the other nodes',
    inject: (side, holder) => side.lan.partition(NAMES.filter((name) => name !== holder).map((name) => [holder, name])),
    recover: (side) => side.lan.partition([]),
  },
  { name: 'stopped gracefully', inject: (side, holder) => side.signal(holder, 'SIGTERM'), recover: restart },
  {
    name: 'drained',
    inject: (side, holder) => side.drain(holder, true),
    recover: (side, holder) => side.drain(holder, false),
  },
];

/** Transfers leadership to the address's holder if `isHolder` is set, and otherwise to another node. */
async function chooseLeader({ cluster }: Side, holder: string, isHolder: boolean): Promise<void> {
  await cluster?.makeLeader(isHolder ? holder : (NAMES.find((name) => name !== holder) ?? ''));
}

for (const kind of values.only.split(',')) {
  const side = await startSide(kind, values.tuned);
  const arp = new ArpWatch(side.lan.machine('client'), ADDRESS);
  try {
    for (const { name, inject, recover } of CASES) {
      if (values.cases !== '' && !values.cases.split(',').includes(name)) continue;
      const gapsMs: number[] = [];
      const doubleBefore = arp.doubleCount;
      let failures = 0;
      for (let round = 0; round < Number(values.rounds); round++) {
        const holder = side.watch.holders(ADDRESS)[0] ?? '';
        await chooseLeader(side, holder, round % 2 === 1);
        await side.client.startTraffic(`http://${ADDRESS}/`);
        // A new lease is longer at first. The fault must also not be in step with the renewals or advertisements.
        await sleep(1_300 + Math.random() * (values.tuned ? 250 : 1_000));
        await inject(side, holder);
        await sleep(values.tuned ? 1_000 : 6_000);
        const { longestGapMs, failed } = await side.client.stopTraffic();
        await recover(side, holder);
        await side.settled();
        gapsMs.push(longestGapMs);
        failures += Object.values(failed).reduce((sum, count) => sum + count, 0);
      }
      const sorted = gapsMs.toSorted((a, b) => a - b);
      const medianMs = ((sorted[(sorted.length - 1) >> 1] ?? 0) + (sorted[sorted.length >> 1] ?? 0)) / 2;
      const twice = arp.hasReplies ? arp.doubleCount - doubleBefore : 'unknown';
      const summary = `median gap ${medianMs} ms (${gapsMs.join(' ')}), failed ${failures}, probes answered twice ${twice}`;
      console.log(`${kind.padEnd(11)} ${name.padEnd(30)} ${summary}`);
    }
  } finally {
    arp.end();
    await side.remove();
  }
}
process.exit();
