/**
 * Delays the start of a test file while the CPUs are saturated. Idle clusters use CPU time too, so a fixed number of
 * workers overloads a slow or busy machine: nodes take twenty seconds to start, and tests time out.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const SAMPLE_EVERY_MS = 50;
/**
 * Each additional worker samples `stepMs` longer, so that it sees the load of a file that another has just started. A
 * scenario runs whole clusters for minutes, so a short pause of the other files must not admit it.
 */
const SCENARIO = { stepMs: 3_000, runnableMaxPerCore: 1.4 };
const PACKAGE_TEST = { stepMs: 150, runnableMaxPerCore: 2 };
/** Limits the wait, because other programs may keep the machine busy indefinitely. */
const WAIT_MAX_MS = 900_000;

/** Returns the number of runnable threads, excluding the caller. */
function runnableCount(): number {
  return Number.parseInt(readFileSync('/proc/loadavg', 'utf8').split(' ')[3] ?? '', 10) - 1;
}

/** Waits until the CPUs have spare capacity. `worker` counts from 1, and workers up to the core count never wait. */
export async function waitForSpareCpu(worker: number, path: string): Promise<void> {
  const { stepMs, runnableMaxPerCore } = /\/packages\/[^/]+\/src\//.test(path) ? PACKAGE_TEST : SCENARIO;
  const cores = availableParallelism();
  if (process.platform !== 'linux' || worker <= cores) return;
  const windowCount = ((worker - cores) * stepMs) / SAMPLE_EVERY_MS;
  const samples: number[] = [];
  const deadlineMs = performance.now() + WAIT_MAX_MS;
  while (performance.now() < deadlineMs) {
    if (samples.push(runnableCount()) > windowCount) samples.shift();
    const mean = samples.reduce((sum, sample) => sum + sample, 0) / windowCount;
    if (samples.length === windowCount && mean <= runnableMaxPerCore * cores) return;
    await sleep(SAMPLE_EVERY_MS);
  }
}
