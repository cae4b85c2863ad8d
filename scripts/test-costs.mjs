/** Measures the steps of `npm test`, and prints where the time of a run went. */
import { cpus } from 'node:os';

const EXPENSIVE_FILES_COUNT = 10;

/** Returns the busy time of the whole machine, because containers and pods are not children of the tests. */
function machineCpuSeconds() {
  return cpus().reduce((sum, { times }) => sum + times.user + times.nice + times.sys + times.irq, 0) / 1000;
}

/** Starts a measurement. The returned function gives the elapsed and CPU time since then. */
export function measureCost() {
  const [startMs, startCpuSeconds] = [Date.now(), machineCpuSeconds()];
  return () => ({ seconds: (Date.now() - startMs) / 1000, cpuSeconds: machineCpuSeconds() - startCpuSeconds });
}

function printTable(heading, rows) {
  const column = (seconds) => `${seconds.toFixed(1).padStart(9)} s`;
  console.log(`\n${'elapsed'.padStart(11)}${'CPU'.padStart(11)}  ${heading}`);
  for (const { name, seconds, cpuSeconds } of rows) console.log(`${column(seconds)}${column(cpuSeconds)}  ${name}`);
}

/** Prints the costs of the steps and tiers, and of the files that took the longest or the most CPU time. */
export function printCosts(steps, files, resultsDirectory) {
  printTable('steps', steps);
  if (files.length < 2) return;
  const tiers = [...new Set(files.map(({ tier }) => tier))].map((name) => {
    const sumOf = (key) => files.reduce((sum, file) => sum + (file.tier === name ? file[key] : 0), 0);
    return { name, seconds: sumOf('seconds'), cpuSeconds: sumOf('cpuSeconds') };
  });
  if (tiers.length > 1) printTable('tiers, as the sum of their files', tiers);
  const top = (key) => files.toSorted((a, b) => b[key] - a[key]).slice(0, EXPENSIVE_FILES_COUNT);
  const expensive = [...new Set([...top('cpuSeconds'), ...top('seconds')])];
  const rows = expensive.map((file) => ({ ...file, name: `${file.path} (${file.tier})` }));
  printTable(`most expensive files (all are in ${resultsDirectory})`, rows);
}
