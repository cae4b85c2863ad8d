/** Measures the CPU time of a test file, for the summary of a run. */
import { readFileSync } from 'node:fs';

declare module 'vitest' {
  interface TaskMeta {
    cpuSeconds?: number;
  }
}

/** Linux reports CPU time in this unit (`USER_HZ`) on all architectures that Node.js supports. */
const TICKS_PER_SECOND = 100;

/**
 * Returns the CPU time of this worker and of the child processes that it has waited for. That leaves out containers and
 * the children of killed processes, which only the total of a tier includes.
 */
export function workerCpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6 + childCpuSeconds();
}

function childCpuSeconds(): number {
  if (process.platform !== 'linux') return 0;
  const stat = readFileSync('/proc/self/stat', 'utf8');
  // proc_pid_stat(5): `cutime` and `cstime` are fields 16 and 17, and field 3 follows the name in parentheses.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
}
