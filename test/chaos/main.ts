/**
 * The chaos report. Runs traffic, sticky sessions and writes against real processes and injects every fault,
 * first one at a time and then several at once. Prints a table. Exits with 1 if any column that must be zero is not.
 *
 *   npm run chaos -- [--minutes 3] [--nodes 3] [--seed N]
 */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Workload, MUST_BE_ZERO } from './workload.ts';
import type { Totals } from './workload.ts';
import { FAULTS } from './faults.ts';
import { formatTable } from './report.ts';
import type { Row } from './report.ts';
import { ROUTING_FAULTS } from './routing-faults.ts';
import { injectFault, runCombined, pickTarget } from './schedule.ts';
import { VOTER_FAULTS } from './voter-faults.ts';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '3' },
    nodes: { type: 'string', default: '3' },
    seed: { type: 'string' },
  },
});
const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 31));
const totalMs = Number(values.minutes) * 60_000;
const nodes = Number(values.nodes);
if (!(totalMs > 0) || !Number.isInteger(nodes) || nodes < 3 || !Number.isInteger(seed)) {
  console.error('usage: npm run chaos -- [--minutes N] [--nodes N] [--seed N]');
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

async function run(): Promise<boolean> {
  log(`seed ${seed}`);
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
    if (!isClean) saveLogs(workload);
    return isClean;
  } catch (error) {
    saveLogs(workload);
    throw error;
  } finally {
    await workload[Symbol.asyncDispose]();
  }
}

function saveLogs(workload: Workload): void {
  const file = join(mkdtempSync(join(tmpdir(), 'flotilla-chaos-')), 'nodes.log');
  writeFileSync(file, workload.outputs);
  log(`node logs: ${file}`);
}

process.exitCode = (await run()) ? 0 : 1;
