/**
 * Compares the working tree with the last release, and fails unless every cost is shown to be within its limit.
 * The default run takes about ten minutes.
 *
 *   ./scripts/with-node node bench/ratchet.ts [--against VERSION|COMMIT,...] [--only h1,h2,...] [--starts 4]
 *       [--copies 1]
 *
 * `MEASURES` lists the values of --only. The exit code is 0 for a pass, 1 for a loss or an error, and 2 if a measure is
 * inconclusive. In that case, repeat it with more --starts. --copies runs several demos of each version in every start,
 * which yields that many ratios for the idle measures in the same time.
 *
 * All versions run at the same time, and under load they take short turns. Two processes with the same code still
 * differ by a few percent, in what the JIT compiler and the allocator have done. So all turns of one start count as a
 * single ratio, and the confidence interval comes from several starts, in rotating order.
 *
 * Needs the Git history, two cores, nginx, wrk, h2load, openssl, ports 8110-8519, 9001-9023, 17410-17519 of 127.0.0.1
 * and those of the demo plus 4000, 4010 and so on. The first run against a version also needs the npm registry.
 */
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { waitFor } from '@flotilla/shared/testing';
import { alternate } from './harness/alternate.ts';
import { LAST_RELEASE, launcherOf } from './harness/baseline.ts';
import { addDemo, type Demo, leaderNumber, WEIGHT_CHANGES } from './harness/demo-run.ts';
import { paced, saturate, scripted } from './harness/load.ts';
import { flotilla, GRPC_OFFSET, TLS_OFFSET } from './harness/peers.ts';
import { replaying } from './harness/replay.ts';
import {
  cpuUs,
  joinLoadCpu,
  LAUNCHER,
  median,
  residentMiB,
  serves,
  startCpuClock,
  withTestbed,
} from './harness/testbed.ts';
import type { Testbed } from './harness/testbed.ts';
import { BROWSER_FIELDS, BROWSERS, GRPC_CLIENTS } from './harness/traffic.ts';
import { estimate, exitCodeOf, LIMIT, sum } from './harness/verdict.ts';

/** All are costs, so lower is better. */
const MEASURES = {
  'start-up': 'CPU ms until the first response',
  h1: 'CPU µs per request',
  'h1-epoll': 'CPU µs per request',
  'small-epoll': 'CPU µs per request',
  'paced-200': 'CPU µs per request',
  'paced-2000': 'CPU µs per request',
  connections: 'CPU µs per connection',
  h2: 'CPU µs per request',
  grpc: 'CPU µs per call',
  'peak-memory': 'MiB of a node, after all loads',
  'idle-cpu': '% of a core, three nodes',
  'idle-memory': 'MiB, three nodes',
  'writes-64': 'elapsed µs per write',
  'writes-256': 'elapsed µs per write',
};
type Measure = keyof typeof MEASURES;
/** The limits that differ from `LIMIT`. These requests are the cheapest, so any work per request weighs most here. */
const LIMITS: Partial<Record<Measure, number>> = { h1: 1.07, 'h1-epoll': 1.07, 'small-epoll': 1.07 };
/** Takes one cost for each launcher. */
type Report = (measure: Measure, costs: readonly number[]) => void;

const CONCURRENCY = 64;
const PACED_CONNECTIONS = 10;
/** The lower rate needs more time, to include the periodic work of a node in proportion. */
const PACED = {
  'paced-2000': { perSecond: 2_000, seconds: 3 },
  'paced-200': { perSecond: 200, seconds: 10 },
};
const SECONDS = {
  requests: { warmUp: 6, measured: 3 },
  // A younger node spends up to a fifth of its time on compiling, so its cost would depend on its exact age.
  idle: { warmUp: 30, measured: 15 },
  writes: { warmUp: 6, measured: 2 },
};
const [browsers, grpcClients] = [replaying(BROWSERS), replaying(GRPC_CLIENTS)];
const browse = (port: number, seconds: number) =>
  saturate(`http://127.0.0.1:${port}/shop/`, seconds, CONCURRENCY, BROWSER_FIELDS);
const REQUESTS = {
  h1: browse,
  'h1-epoll': browse,
  'small-epoll': (port: number, seconds: number) => saturate(`http://127.0.0.1:${port}/`, seconds, CONCURRENCY),
  connections: (port: number, seconds: number) =>
    saturate(`http://127.0.0.1:${port}/`, seconds, CONCURRENCY, ['Connection: close']),
  h2: (port: number, seconds: number) => browsers(`https://localhost:${port + TLS_OFFSET}`, seconds, CONCURRENCY),
  grpc: (port: number, seconds: number) => grpcClients(`http://127.0.0.1:${port + GRPC_OFFSET}`, seconds, CONCURRENCY),
};

const { values } = parseArgs({
  options: {
    against: { type: 'string', default: LAST_RELEASE },
    only: { type: 'string', default: Object.keys(MEASURES).join() },
    copies: { type: 'string', default: '1' },
    starts: { type: 'string', default: '4' },
  },
});
const [starts, copies] = [Number(values.starts), Number(values.copies)];
if (![starts, copies].every((count) => Number.isInteger(count) && count > 0))
  throw new Error('--starts and --copies must be positive integers.');
const versions = values.against.split(',');
/** For each selected measure and each start, the costs of the working tree and then of `versions`. */
const results = new Map<Measure, (readonly number[])[]>();
for (const name of values.only.split(',')) {
  if (!Object.hasOwn(MEASURES, name))
    throw new Error(`Unknown measure ${name}. Use ${Object.keys(MEASURES).join(', ')}.`);
  results.set(name as Measure, []);
}
const wants = (...measures: readonly Measure[]): boolean => measures.some((measure) => results.has(measure));

interface StartedNode {
  readonly pid: number;
  readonly port: number;
  readonly startUpMs: number;
}

/** `product` is `flotilla`, or `flotilla:IO` for another I/O implementation than the default. */
async function startNodes(
  testbed: Testbed,
  launchers: readonly string[],
  product = 'flotilla',
): Promise<StartedNode[]> {
  await testbed.startOrigin();
  return Promise.all(
    launchers.map(async (launcher, slot) => {
      const node = flotilla(`${product}@${launcher}`, slot);
      const pid = await testbed.start(node, '0');
      await waitFor(`a response from ${node.name}`, () => serves(node.port));
      return { pid, port: node.port, startUpMs: cpuUs(pid) / 1000 };
    }),
  );
}

/** The nodes take no turns here, because requests would pile up during a pause and then share one wake-up. */
async function pacedCost({ pid, port }: StartedNode, name: keyof typeof PACED): Promise<number> {
  const { perSecond, seconds } = PACED[name];
  const usedUs = startCpuClock(pid);
  await paced(`http://127.0.0.1:${port}/shop/`, seconds, PACED_CONNECTIONS, perSecond);
  return usedUs() / (seconds * perSecond);
}

/** Returns each node's CPU time per request, after a warm-up. */
async function requestCosts(nodes: readonly StartedNode[], name: keyof typeof REQUESTS): Promise<number[]> {
  const sides = nodes.map(({ pid, port }) => ({ pid, load: (seconds: number) => REQUESTS[name](port, seconds) }));
  // Closing connections invalidates compiled code the first time, so that has to happen within the warm-up.
  await alternate(sides, SECONDS.requests.warmUp / 3);
  await alternate(sides, (SECONDS.requests.warmUp * 2) / 3);
  return (await alternate(sides, SECONDS.requests.measured)).map((cost) => cost.cpuUs);
}

/** Docker forbids io_uring by default, so nodes in containers use epoll. */
async function measureEpoll(testbed: Testbed, launchers: readonly string[], report: Report): Promise<void> {
  const workloads = (['h1-epoll', 'small-epoll'] as const).filter((name) => wants(name));
  if (workloads.length === 0) return;
  const nodes = await startNodes(testbed, launchers, 'flotilla:epoll');
  for (const name of workloads) report(name, await requestCosts(nodes, name));
}

async function measureNodes(testbed: Testbed, launchers: readonly string[], report: Report): Promise<void> {
  const workloads = (['h1', 'connections', 'h2', 'grpc'] as const).filter(
    (name) => wants(name, 'peak-memory') || (name === 'h1' && wants('paced-200', 'paced-2000')),
  );
  if (workloads.length === 0 && !wants('start-up')) return;
  const nodes = await startNodes(testbed, launchers);
  const startUps = nodes.map(({ startUpMs }) => startUpMs);
  report('start-up', startUps);
  for (const name of workloads) {
    report(name, await requestCosts(nodes, name));
    if (name !== 'h1') continue;
    for (const rate of (['paced-2000', 'paced-200'] as const).filter((each) => wants(each))) {
      // Most of the code is compiled by now. The first run is the warm-up for the rest.
      await Promise.all(nodes.map((node) => pacedCost(node, rate)));
      report(rate, await Promise.all(nodes.map((node) => pacedCost(node, rate))));
    }
  }
  const peaks = nodes.map(({ pid }) => residentMiB(pid, 'VmHWM'));
  report('peak-memory', peaks);
}

/** Returns the demos of each copy. Copies start one after another, so that no demo is too slow to elect a leader. */
async function startDemos(testbed: Testbed, launchers: readonly string[], count: number): Promise<Demo[][]> {
  if (!wants('idle-cpu', 'idle-memory', 'writes-64', 'writes-256')) return [];
  const all: Demo[][] = [];
  for (let copy = 0; copy < count; copy += 1) {
    const firstSlot = copy * launchers.length;
    all.push(await Promise.all(launchers.map((launcher, slot) => addDemo(testbed, launcher, firstSlot + slot))));
  }
  return all;
}

async function measureIdle(demos: readonly Demo[], report: Report): Promise<void> {
  const clocks = demos.map(({ nodePids }) => nodePids.map(startCpuClock));
  await sleep(SECONDS.idle.measured * 1000);
  const percents = clocks.map((own) => sum(own.map((usedUs) => usedUs())) / SECONDS.idle.measured / 1e4);
  report('idle-cpu', percents);
  const sizes = demos.map(({ nodePids }) => sum(nodePids.map((pid) => residentMiB(pid))));
  report('idle-memory', sizes);
}

/** The single nodes are measured while the demos warm up. */
async function measureAll(testbed: Testbed, launchers: readonly string[], report: Report): Promise<void> {
  const demoCopies = await startDemos(testbed, launchers, copies);
  const warmMs = performance.now() + SECONDS.idle.warmUp * 1000;
  await testbed.scoped(() => measureNodes(testbed, launchers, report));
  await testbed.scoped(() => measureEpoll(testbed, launchers, report));
  if (wants('idle-cpu', 'idle-memory')) {
    await sleep(Math.max(0, warmMs - performance.now()));
    await Promise.all(demoCopies.map((demos) => measureIdle(demos, report)));
  }
  if (!wants('writes-64', 'writes-256')) return;
  const script = testbed.file('weights.lua', WEIGHT_CHANGES);
  const write = async (connections: number, eachSeconds: number): Promise<number[]> => {
    const sides = (demoCopies[0] ?? []).map(async ({ pid, api }) => {
      const url = api(await leaderNumber(api));
      return { pid, load: (seconds: number) => scripted(url, seconds, connections, script) };
    });
    return (await alternate(await Promise.all(sides), eachSeconds)).map(({ elapsedUs }) => elapsedUs);
  };
  await write(CONCURRENCY, SECONDS.writes.warmUp);
  for (const connections of [64, 256] as const)
    if (wants(`writes-${connections}`))
      report(`writes-${connections}`, await write(connections, SECONDS.writes.measured));
}

const launchers = [LAUNCHER, ...versions.map(launcherOf)];
// A node runs from the sources if the bundles are out of date. Any other command builds them again.
execFileSync(LAUNCHER, ['--version']);
joinLoadCpu();
// A start that has to fill the compile cache takes more memory than any later one.
await withTestbed(async (testbed) => {
  if ((await startDemos(testbed, launchers, 1)).length === 0) await startNodes(testbed, launchers);
});
for (let start = 1; start <= starts; start += 1) {
  console.error(`[${start}/${starts}, ${process.uptime().toFixed(0)} s]`);
  const ordered = launchers.map((_, slot) => launchers[(slot + start) % launchers.length] as string);
  const report: Report = (measure, bySlot) => {
    if (!wants(measure)) return;
    const costs = launchers.map((launcher) => bySlot[ordered.indexOf(launcher)] ?? NaN);
    results.get(measure)?.push(costs);
    console.error(`  ${measure}: ${costs.map((cost) => cost.toFixed(1)).join(' / ')}`);
  };
  await withTestbed((testbed) => measureAll(testbed, ordered, report));
}

console.log('| measure | unit | against | its cost | working tree | ratio | 90 % interval | limit | verdict |');
console.log('|---|---|---|---:|---:|---:|---:|---:|---|');
const rows = versions.flatMap((version, at) =>
  [...results].map(([measure, all]) => {
    const pairs = all.map(([after = NaN, ...others]) => ({ before: others[at] ?? NaN, after }));
    const [ratios, limit] = [pairs.map(({ before, after }) => after / before), LIMITS[measure] ?? LIMIT];
    return { measure, version, pairs, limit, ...estimate(ratios, limit) };
  }),
);
for (const { measure, version, pairs, limit, ratio, low, high, verdict } of rows) {
  const medians = (['before', 'after'] as const).map((side) => median(pairs.map((pair) => pair[side])).toFixed(1));
  const interval = Number.isNaN(low) ? 'unknown' : `${low.toFixed(3)}–${high.toFixed(3)}`;
  const cells = [measure, MEASURES[measure], version, ...medians, ratio.toFixed(3), interval, limit, verdict];
  console.log(`| ${cells.join(' | ')} |`);
}
const open = [...new Set(rows.filter(({ verdict }) => verdict === 'inconclusive').map(({ measure }) => measure))];
if (open.length > 0)
  console.log(`\nSome measures are inconclusive. Run again with --only ${open.join()} --starts ${starts * 3}.`);
process.exitCode = exitCodeOf(rows.map(({ verdict }) => verdict));
