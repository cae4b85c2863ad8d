/**
 * The recorded costs of the expensive test files. They decide which files start first, and which ones `npm test` leaves
 * to CI. A file without a record counts as cheap, so a new file is never left out.
 */
import { readFileSync } from 'node:fs';

export const COSTS_FILE = new URL('costs.tsv', import.meta.url);

export interface Cost {
  readonly seconds: number;
  readonly cpuSeconds: number;
}

/** With this limit, `npm test` stays below four minutes on two cores. */
export const QUICK_MAX_CPU_SECONDS = 0.9;
/** These files are worth their cost in every run: a real cluster, and the rules that an ordinary edit can break. */
const ALWAYS_QUICK = /^test\/(smoke\/cluster|repo\/(boundaries|configuration|docs|reference|tidy|tiers))\.test\.ts$/;

/** Returns the costs by path. */
export function readCosts(): Map<string, Cost> {
  const [_heading, ...rows] = readFileSync(COSTS_FILE, 'utf8').trimEnd().split('\n');
  return new Map(
    rows.map((row) => {
      const [path = '', seconds, cpuSeconds] = row.split('\t');
      return [path, { seconds: Number(seconds), cpuSeconds: Number(cpuSeconds) }];
    }),
  );
}

export function tooExpensiveForQuickRun(): string[] {
  return [...readCosts()]
    .filter(([path, { cpuSeconds }]) => cpuSeconds > QUICK_MAX_CPU_SECONDS && !ALWAYS_QUICK.test(path))
    .map(([path]) => path);
}
