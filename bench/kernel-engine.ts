/**
 * Counts how many of 1,000 connections through the kernel engine break while nodes are killed, drained, cut off and
 * restarted. Just before each fault, a weight changes and new connections open, so the other nodes must know which
 * flows no longer match the hash. Needs root, because each machine is a network namespace.
 *
 *   ./scripts/with-node node bench/kernel-engine.ts [--minutes 10]
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Cluster } from '../test/harness/cluster.ts';
import { holdStreams, type Machine, streamAgent } from '../test/harness/lan.ts';
import { flotilla } from '../test/harness/process.ts';
import type { StreamKind, StreamReport } from '../test/harness/stream-agent.ts';

const VIRTUAL = '10.77.0.100';
const BACKENDS = ['b1', 'b2', 'b3'];
const STREAM_PORT = 5432;
const KINDS: Readonly<Record<StreamKind, number>> = { download: 100, idle: 400, echo: 400, udp: 100 };
const FAULT_EVERY_MS = 20_000;
const WEIGHTS = [20, 300, 100, 50];
const BEGUN_COUNT = 20;

const { values } = parseArgs({ options: { minutes: { type: 'string', default: '10' } } });
const cluster = await Cluster.prepare({ network: 'lan', addresses: [VIRTUAL], machines: BACKENDS });
const machine = (name: string): Machine => cluster.lan.machine(name);

async function prepare(): Promise<void> {
  for (const name of BACKENDS) {
    const { within } = machine(name);
    const { code, stderr } = await flotilla(['backend-setup', '--apply', VIRTUAL], { within });
    if (code !== 0) throw new Error(stderr);
    await once(streamAgent(machine(name), ['serve', String(STREAM_PORT), VIRTUAL]), 'message');
  }
  const backends = BACKENDS.map((id) => ({ id, address: `${machine(id).address}:${STREAM_PORT}` }));
  const listener = { port: STREAM_PORT, engine: 'kernel', routes: [{ pool: 'streams' }] };
  await cluster.start({
    steering: { addresses: [{ name: 'web', address: `${VIRTUAL}/24`, prefer: ['n1'] }] },
    listeners: ['tcp', 'udp'].map((protocol) => ({ ...listener, name: protocol, protocol })),
    pools: [{ name: 'streams', health: { protocol: 'tcp' }, backends }],
  });
}

/** The faults are injected in turn, each on the node that currently holds the address. */
const FAULTS: readonly ((holder: string) => Promise<string>)[] = [
  async (holder) => {
    await cluster.node(holder).process.end('SIGKILL');
    cluster.node(holder).process.start();
    return 'killed';
  },
  async (holder) => {
    const other = cluster.node(holder === 'n1' ? 'n2' : 'n1');
    const drain = `/v1/members/${holder}/drain`;
    await other.call('PUT', drain);
    await sleep(FAULT_EVERY_MS / 2);
    await other.call('DELETE', drain);
    return 'drained';
  },
  async (holder) => {
    cluster.lan.plug(holder, false);
    await sleep(FAULT_EVERY_MS / 4);
    cluster.lan.plug(holder, true);
    return 'cut off';
  },
  async (holder) => {
    await cluster.node(holder).process.end();
    cluster.node(holder).process.start();
    return 'restarted';
  },
];

/** Opens connections while a weight changes, without waiting for the nodes to load the change. */
async function beginDuringChange(at: number, holder: string): Promise<() => Promise<StreamReport>> {
  const path = `/v1/pools/streams/backends/${BACKENDS[at % BACKENDS.length]}`;
  const begun = holdStreams(machine('client'), { host: VIRTUAL, port: STREAM_PORT, count: BEGUN_COUNT });
  const { status } = await cluster.node(holder).call('PATCH', path, { body: { weight: WEIGHTS[at % WEIGHTS.length] } });
  if (status !== 200) throw new Error(`the weight change returned ${status}`);
  return begun;
}

async function faults(): Promise<void> {
  const held = await Promise.all(
    Object.entries(KINDS).map(async ([kind, count]) => ({
      kind,
      end: await holdStreams(machine('client'), {
        host: VIRTUAL,
        port: STREAM_PORT,
        count,
        kind: kind as StreamKind,
      }),
    })),
  );
  const done: Record<string, number> = {};
  const endMs = performance.now() + Number(values.minutes) * 60_000;
  for (let at = 0; performance.now() < endMs; at++) {
    const startMs = performance.now();
    const holder = await cluster.watch.holder(VIRTUAL);
    held.push({ kind: 'echo, begun during a change', end: await beginDuringChange(at, holder) });
    const what = (await FAULTS[at % FAULTS.length]?.(holder)) ?? '';
    console.log(`${at + 1}: ${what}`);
    done[what] = (done[what] ?? 0) + 1;
    await sleep(Math.max(0, FAULT_EVERY_MS - (performance.now() - startMs)));
  }
  console.log(`balancers: ${JSON.stringify(done)}`);
  const rows = await Promise.all(
    [...Map.groupBy(held, ({ kind }) => kind)].map(async ([kind, groups]) => {
      const reports = await Promise.all(groups.map(({ end }) => end()));
      const opened = reports.reduce((sum, report) => sum + report.opened, 0);
      const lost = reports.flatMap(({ broken }) => Object.values(broken)).reduce((sum, count) => sum + count, 0);
      return { kind, opened, lost, 'longest stall, ms': Math.max(...reports.map((report) => report.longestGapMs)) };
    }),
  );
  console.table(rows);
  await cluster.settled();
}

try {
  await prepare();
  await faults();
} finally {
  await cluster[Symbol.asyncDispose]();
}
process.exit();
