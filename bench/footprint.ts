/**
 * Measures the memory of one node under small GETs, and its memory and CPU time without traffic, beside HAProxy. Then
 * measures each node of an idle demo cluster, which exchanges heartbeats and runs health checks.
 *
 *   ./scripts/with-node node bench/footprint.ts [--settle 10] [--idle 10] [--only node|demo] [--launcher PATH]...
 *
 * `--settle` is the time in seconds before the idle period, in which a node finishes compiling. `--launcher` starts the
 * demo with the `flotilla` of another clone or an installed package; repeat it to compare several. Private memory
 * excludes the pages of program files, which processes share and the kernel can reclaim. Takes about 70 s.
 * Needs nginx, haproxy, wrk, openssl and ports 8102-8510, 9001-9023, 17410, 17510, and those of the demo
 * plus 4000, 4010 and so on.
 */
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { LAUNCHER, NUMBERS, pidOf } from './harness/demo-run.ts';
import { haproxy } from './harness/peers.ts';
import { type Contestant, processes, Testbed, wrk } from './harness/testbed.ts';

const { values } = parseArgs({
  options: {
    settle: { type: 'string', default: '10' },
    idle: { type: 'string', default: '10' },
    only: { type: 'string' },
    launcher: { type: 'string', multiple: true, default: [LAUNCHER] },
  },
});
const NODE: Contestant = { name: 'flotilla', port: 8110, command: `${import.meta.dirname}/single-node.sh` };
const LOAD = { seconds: 3, connections: 64 };
const DEMO_PORT_SHIFT = 4_000;
const DEMO_PORT_STEP = 10;
const ALL_CPUS = `0-${availableParallelism() - 1}`;

type Row = Record<string, number>;

interface DemoNode {
  readonly pid: number;
  readonly api: string;
}

const testbed = new Testbed();

const sum = (numbers: readonly number[]): number => numbers.reduce((total, number) => total + number, 0);

function statusField(folder: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(readFileSync(`${folder}/status`, 'utf8'))?.[1]);
}

function memoryMiB(root: number, field: string): number {
  return Math.round(sum(processes(root).map((pid) => statusField(`/proc/${pid}`, field))) / 1024);
}

/** Reads `schedstat`, because the hundredths of a second in `stat` are too coarse for an idle process. */
function activity(root: number): { readonly cpuNs: number; readonly wakeUps: number } {
  const threads = processes(root).flatMap((pid) =>
    readdirSync(`/proc/${pid}/task`).map((thread) => `/proc/${pid}/task/${thread}`),
  );
  return {
    cpuNs: sum(threads.map((thread) => Number.parseInt(readFileSync(`${thread}/schedstat`, 'utf8'), 10))),
    wakeUps: sum(threads.map((thread) => statusField(thread, 'voluntary_ctxt_switches'))),
  };
}

async function measureIdle(pid: number, settleSeconds: number): Promise<Row> {
  await pause(settleSeconds * 1_000);
  const seconds = Number(values.idle);
  const before = activity(pid);
  await pause(seconds * 1_000);
  const after = activity(pid);
  return {
    'idle MiB': memoryMiB(pid, 'VmRSS'),
    'idle CPU, %': Number(((after.cpuNs - before.cpuNs) / seconds / 1e7).toFixed(2)),
    'wake-ups/s': Math.round((after.wakeUps - before.wakeUps) / seconds),
  };
}

async function measure({ port }: Contestant, pid: number, settleSeconds: number): Promise<Row> {
  wrk(`http://127.0.0.1:${port}/`, LOAD);
  const loaded = { 'peak MiB': memoryMiB(pid, 'VmHWM'), 'private under load': memoryMiB(pid, 'RssAnon') };
  return { ...loaded, ...(await measureIdle(pid, settleSeconds)) };
}

/** The demo serves DNS, so each node has a steering process, which all figures but the last include. */
async function measureDemoNode({ pid, api }: DemoNode, index: number): Promise<[name: string, row: Row]> {
  const idle = await measureIdle(pid, Number(values.settle));
  const ownMiB = Math.round(statusField(`/proc/${pid}`, 'VmRSS') / 1024);
  const { role } = (await (await fetch(`${api}/v1/status`)).json()) as { role: string };
  return [`n${index + 1}, ${role}`, { ...idle, 'MiB without steering': ownMiB }];
}

async function reportNode(): Promise<void> {
  await testbed.startOrigin();
  // The first start of a clone fills the compile cache, which takes more memory than any later start.
  await testbed.during(NODE, '0', () => Promise.resolve());
  const peer = haproxy(testbed);
  console.table({
    [NODE.name]: await testbed.during(NODE, '0', (pid) => measure(NODE, pid, Number(values.settle))),
    [peer.name]: await testbed.during(peer, '0', (pid) => measure(peer, pid, 0)),
  });
}

/** Runs `work` while a demo is ready. The index selects its ports. */
function duringDemo<T>(launcher: string, index: number, work: (nodes: readonly DemoNode[]) => Promise<T>): Promise<T> {
  const shift = DEMO_PORT_SHIFT + index * DEMO_PORT_STEP;
  const data = mkdtempSync(join(testbed.folder, 'demo-'));
  const command = `${launcher} demo --data ${data} --port-shift ${shift}`;
  const api = (number: number): string => `http://127.0.0.1:${7400 + shift + number}`;
  const isReady = async (): Promise<boolean> =>
    (await Promise.all(NUMBERS.map((number) => fetch(`${api(number)}/ready`)))).every(({ ok }) => ok);
  return testbed.during({ name: 'the demo', port: 8081 + shift, command }, ALL_CPUS, async () => {
    await waitFor('three ready nodes', isReady, { timeoutMs: 60_000 });
    return work(NUMBERS.map((number) => ({ pid: pidOf({ data }, number), api: api(number) })));
  });
}

/** The demos run at the same time, because the machine's speed drifts by more than they differ. */
async function reportDemos(launchers: readonly string[]): Promise<void> {
  const duringAll = <T>(work: (nodes: readonly DemoNode[]) => Promise<T>): Promise<T[]> =>
    Promise.all(launchers.map((launcher, index) => duringDemo(launcher, index, work)));
  // Fills the compile caches.
  await duringAll(() => Promise.resolve());
  const tables = await duringAll((nodes) => Promise.all(nodes.map(measureDemoNode)));
  for (const [index, rows] of tables.entries()) {
    console.log(`${launchers[index]} demo`);
    console.table(Object.fromEntries(rows));
  }
}

try {
  if (values.only !== 'demo') await reportNode();
  if (values.only !== 'node') await reportDemos(values.launcher);
} finally {
  await testbed.close();
}
