/** Updates costs.tsv from the reports of the last test runs. Files that did not run keep their record. */
import { existsSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { COSTS_FILE, QUICK_MAX_CPU_SECONDS, readCosts } from './costs.ts';
import type { Report } from './gate.ts';
import { RESULTS_DIRECTORY } from './results.ts';

/** The order of shorter files has no effect on the length of a run. */
const RECORDED_FROM_SECONDS = 10;

/** Rounding down could move a file below the limit of `npm test`. */
const roundedUp = (seconds: number): string => (Math.ceil(Math.round(seconds * 100) / 10) / 10).toFixed(1);

const costs = readCosts();
const reports = globSync(`${RESULTS_DIRECTORY}/*.json`).toSorted((a, b) => statSync(a).mtimeMs - statSync(b).mtimeMs);
for (const report of reports) {
  const { files, hasUsualCosts } = JSON.parse(readFileSync(report, 'utf8')) as Report;
  if (!hasUsualCosts) console.log(`skipped ${report}: that run failed, selected tests by name, or was a release run`);
  else for (const file of files) if (!file.tier.startsWith('io-')) costs.set(file.path, file);
}
const rows = [...costs]
  .filter(([path]) => existsSync(new URL(`../../${path}`, import.meta.url)))
  .filter(([, { seconds, cpuSeconds }]) => cpuSeconds > QUICK_MAX_CPU_SECONDS || seconds >= RECORDED_FROM_SECONDS)
  .map(([path, { seconds, cpuSeconds }]) => `${path}\t${seconds.toFixed(0)}\t${roundedUp(cpuSeconds)}\n`);
writeFileSync(COSTS_FILE, `path\tseconds\tcpuSeconds\n${rows.toSorted().join('')}`);
console.log(`recorded ${rows.length} files in ${fileURLToPath(COSTS_FILE)}`);
