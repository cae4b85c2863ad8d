/**
 * The chaos report. Runs traffic, sticky sessions and writes against real processes and injects every fault,
 * first one at a time and then several at once. With root, a second cluster then gets a virtual address, long streams
 * and faults of its own. Prints a table for each. Exits with 1 if a fault has caused more harm than it may.
 *
 *   npm run chaos -- [--minutes 3] [--nodes 3] [--seed N] [--only requests|address]
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Cluster } from '../harness/cluster.ts';
import { canMakeNetworks } from '../harness/lan.ts';
import { ADDRESS_FAULTS } from './address-faults.ts';
import { type AddressResult, AddressWorkload } from './address-workload.ts';
import { Workload, MUST_BE_ZERO } from './workload.ts';
import type { Totals } from './workload.ts';
import { FAULTS } from './faults.ts';
import { formatAddressTable, formatTable } from './report.ts';
import type { Row } from './report.ts';
import { ROUTING_FAULTS } from './routing-faults.ts';
import { injectFault, runCombined, pickTarget } from './schedule.ts';
import { VOTER_FAULTS } from './voter-faults.ts';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '3' },
    nodes: { type: 'string', default: '3' },
    seed: { type: 'string' },
    only: { type: 'string' },
  },
});
const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 31));
const totalMs = Number(values.minutes) * 60_000;
const nodes = Number(values.nodes);
const parts = Object.entries({ requests: runRequests, address: runAddress }).filter(
  ([name]) => name === (values.only ?? name),
);
if (parts.length === 0 || !(totalMs > 0) || !Number.isInteger(nodes) || nodes < 3 || !Number.isInteger(seed)) {
  console.error('usage: npm run chaos -- [--minutes N] [--nodes N] [--seed N] [--only requests|address]');
  process.exit(64);
}
/** The share of the run that injects one fault at a time. Each fault is injected at least once. */
const SINGLE_RATIO = 0.6;
const COMBINED_MIN_MS = 40_000;
const COMBINED_SLICE_MS = 10_000;
const AT_ONCE = 2;

const startedMs = performance.now();
const elapsed = (): string => `${((performance.now() - startedMs) / 1_000).toFixed(0).padStart(4)} s`;
const log = (text: string): void => console.log(`${elapsed()}  ${text}`);

function difference(after: Totals, before: Totals): Totals {
  const entries = Object.entries(after).map(([name, value]) => [name, value - before[name as keyof Totals]]);
  return Object.fromEntries(entries) as unknown as Totals;
}

const addTo = (rows: Map<string, Row>, name: string, totals: Totals): void => {
  const row = rows.get(name);
  const sum = row === undefined ? totals : difference(totals, negated(row.totals));
  rows.set(name, { name, times: (row?.times ?? 0) + 1, totals: sum });
};
const negated = (totals: Totals): Totals =>
  Object.fromEntries(Object.entries(totals).map(([name, value]) => [name, -value])) as unknown as Totals;

async function runSingleFaults(workload: Workload, rows: Map<string, Row>, untilMs: number): Promise<void> {
  const all = [...(nodes > 7 ? VOTER_FAULTS : []), ...ROUTING_FAULTS, ...FAULTS];
  const faults = all.filter((fault) => fault.possible?.(workload.context) ?? true);
  for (let round = 0; round === 0 || performance.now() < untilMs; round += 1) {
    for (const fault of faults) {
      if (round > 0 && performance.now() >= untilMs) return;
      const before = await workload.totals();
      const node = await pickTarget(workload.context.cluster.nodes, workload.context.random, fault);
      await injectFault(workload.context, fault, node);
      await workload.waitForRecovery();
      const totals = difference(await workload.totals(), before);
      addTo(rows, fault.name, totals);
      const bad = MUST_BE_ZERO.filter((name) => totals[name] > 0).map((name) => `${totals[name]} ${name}`);
      log(`${fault.name} (${node.id}): ${bad.length === 0 ? 'nothing lost' : bad.join(', ')}`);
    }
  }
}

async function runCombinedFaults(workload: Workload, rows: Map<string, Row>, untilMs: number): Promise<void> {
  while (performance.now() < untilMs) {
    const before = await workload.totals();
    const sliceMs = Math.min(untilMs, performance.now() + COMBINED_SLICE_MS);
    const counts = await runCombined(workload.context, {
      isDone: () => performance.now() >= sliceMs,
      atOnce: AT_ONCE,
      nodes: workload.context.cluster.nodes,
      faults: FAULTS,
      log,
    });
    const times = [...counts.values()].reduce((sum, count) => sum + count, 0);
    await workload.waitForRecovery();
    const totals = difference(await workload.totals(), before);
    const row = rows.get('combined');
    addTo(rows, 'combined', totals);
    rows.set('combined', { ...rows.get('combined')!, times: (row?.times ?? 0) + times });
  }
}

async function runRequests(): Promise<boolean> {
  const workload = await Workload.open(seed, nodes);
  const rows = new Map<string, Row>();
  try {
    for (const line of workload.context.cluster.faults.missing) log(`skipped: ${line}`);
    const before = await workload.totals();
    await runSingleFaults(workload, rows, startedMs + totalMs * SINGLE_RATIO);
    await runCombinedFaults(workload, rows, Math.max(startedMs + totalMs, performance.now() + COMBINED_MIN_MS));
    const { totals, errors } = await workload.close();
    const total = difference(totals, before);
    console.log(formatTable([...rows.values()], total));
    for (const error of errors) console.log(error);
    const isClean = MUST_BE_ZERO.every((name) => total[name] === 0);
    if (!isClean) saveLogs(workload.context.cluster);
    return isClean;
  } catch (error) {
    saveLogs(workload.context.cluster);
    throw error;
  } finally {
    await workload[Symbol.asyncDispose]();
  }
}

async function runAddress(): Promise<boolean> {
  if (!canMakeNetworks()) {
    log('skipped: the virtual address and its long streams need root, network namespaces, ip and nft');
    return values.only === undefined;
  }
  await using workload = await AddressWorkload.open(seed);
  const { cluster } = workload;
  const results: AddressResult[] = [];
  let isClean = false;
  try {
    for (const fault of ADDRESS_FAULTS) {
      if (fault.needsSlowDisks === true && !cluster.faults.hasSlowDisks) {
        log(`skipped: ${fault.name}: there is no C compiler (cc)`);
        continue;
      }
      const result = await workload.inject(fault);
      results.push(result);
      log(`${fault.name}: ${result.violations.join('; ') || 'within limits'}`);
    }
    console.log(formatAddressTable(results));
    isClean = results.every(({ violations }) => violations.length === 0);
    return isClean;
  } finally {
    if (!isClean) saveLogs(cluster);
  }
}

function saveLogs(cluster: Cluster): void {
  const file = join(mkdtempSync(join(tmpdir(), 'flotilla-chaos-')), 'nodes.log');
  writeFileSync(file, cluster.nodes.map((node) => `--- ${node.id}\n${node.process.output}`).join('\n'));
  log(`node logs: ${file}`);
}

log(`seed ${seed}`);
for (const [, run] of parts) if (!(await run())) process.exitCode = 1;
