/**
 * Compares virtual address failover with keepalived and HAProxy: how long clients get no response when the holder
 * fails, and how long two nodes hold the address. Needs both programs and root, because it uses network namespaces.
 *
 *   ./scripts/with-node node bench/steering.ts [--rounds 3] [--only flotilla,keepalived] [--cases killed,paused]
 *
 * A client opens a connection every 5 ms, each for one request.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { AddressWatch, Agent, Lan } from '../test/harness/lan.ts';
import { SteeredCluster } from '../test/harness/steered-cluster.ts';
import { KeepalivedNode } from './harness/keepalived.ts';

const ADDRESS = '10.77.0.100';
const NAMES = ['n1', 'n2', 'n3'];
const BEFORE_MS = 1_000;
const AFTER_MS = 6_000;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: 'keepalived,flotilla' },
    cases: { type: 'string', default: '' },
  },
});

interface Side {
  readonly lan: Lan;
  readonly client: Agent;
  readonly watch: AddressWatch;
  signal(name: string, signal: NodeJS.Signals): void;
  start(name: string): void;
  /** Takes a node out of service or returns it. keepalived has no drain, so it is stopped and restarted. */
  drain(name: string, isDrained: boolean): Promise<void>;
  settled(): Promise<void>;
  remove(): void;
}

async function keepalivedSide(): Promise<Side> {
  const lan = new Lan([...NAMES, 'client']);
  const machines = NAMES.map((name) => lan.machine(name));
  const watch = new AddressWatch(machines, [ADDRESS]);
  const client = new Agent(lan.machine('client'));
  const nodes = new Map(machines.map((machine, at) => [machine.name, new KeepalivedNode(machine, ADDRESS, 100 - at)]));
  const settled = async (): Promise<void> => {
    await waitFor('one holder', () => watch.holders(ADDRESS).length === 1, { timeoutMs: 60_000 });
    // Preemption and its announcements take a few advertisements.
    await sleep(6_000);
    await waitFor('one holder', () => watch.holders(ADDRESS).length === 1, { timeoutMs: 60_000 });
  };
  for (const node of nodes.values()) node.start();
  await settled();
  const side: Side = {
    lan,
    client,
    watch,
    settled,
    signal: (name, signal) => nodes.get(name)?.signal(signal),
    start: (name) => nodes.get(name)?.start(),
    async drain(name, isDrained) {
      if (isDrained) nodes.get(name)?.signal('SIGTERM');
      else await restart(side, name);
    },
    remove() {
      for (const node of nodes.values()) node.remove();
      watch.end();
      client.end();
      lan.remove();
    },
  };
  return side;
}

async function flotillaSide(): Promise<Side> {
  const cluster = new SteeredCluster([ADDRESS]);
  await cluster.start({ addresses: [{ name: 'web', address: `${ADDRESS}/24` }] });
  const { lan, client, watch } = cluster;
  return {
    lan,
    client,
    watch,
    settled: () => cluster.settled(),
    signal: (name, signal) => cluster.node(name).signal(signal),
    start: (name) => cluster.node(name).start(),
    async drain(name, isDrained) {
      const { status } = await client.call(
        isDrained ? 'PUT' : 'DELETE',
        cluster.api(name, `/v1/members/${name}/drain`),
      );
      if (status !== 200) throw new Error(`the drain of ${name} got ${status}`);
    },
    remove: () => cluster.remove(),
  };
}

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

/** Simulates a reboot: kills any remaining processes, removes a leftover address and starts the node again. */
async function restart(side: Side, name: string): Promise<void> {
  side.signal(name, 'SIGKILL');
  await sleep(500);
  side.lan.removeAddress(name, ADDRESS);
  side.start(name);
}

for (const kind of (values.only ?? '').split(',')) {
  const side = await (kind === 'flotilla' ? flotillaSide() : keepalivedSide());
  try {
    for (const { name, inject, recover } of CASES) {
      if (values.cases !== '' && !(values.cases ?? '').split(',').includes(name)) continue;
      const rows: string[] = [];
      for (let round = 0; round < Number(values.rounds); round++) {
        const holder = side.watch.holders(ADDRESS)[0] ?? '';
        const overlapsBefore = side.watch.overlaps.length;
        await side.client.startTraffic(`http://${ADDRESS}/`);
        await sleep(BEFORE_MS);
        await inject(side, holder);
        await sleep(AFTER_MS);
        const { longestGapMs: silenceMs, failed } = await side.client.stopTraffic();
        await recover(side, holder);
        await side.settled();
        const twoMs = side.watch.overlaps.slice(overlapsBefore).reduce((sum, { ms }) => sum + ms, 0);
        const failures = Object.values(failed).reduce((sum, count) => sum + count, 0);
        rows.push(`outage ${silenceMs} ms, failed ${failures}, two holders ${twoMs} ms`);
      }
      console.log(`${kind.padEnd(11)} ${name.padEnd(30)} ${rows.join(' | ')}`);
    }
  } finally {
    side.remove();
  }
}
process.exit();
