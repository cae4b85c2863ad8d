/** Pairs measurements closely, because a shared machine's speed can change by a third from one second to the next. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Completed } from './load.ts';
import { processes, signalEach, startCpuClock } from './testbed.ts';

/** How long a side waits for the turns of all others: far below the election timeout, far above a refill of caches. */
const PAUSE_MS = 50;

export interface Loaded {
  readonly pid: number;
  readonly load: (seconds: number) => Promise<Completed>;
}

/** Microseconds per request. */
export interface Cost {
  readonly cpuUs: number;
  /** The time for which the side was not paused, which is the inverse of its rate. */
  readonly elapsedUs: number;
}

/** Puts all sides under load at once, but lets only one run at a time, until each has had about `seconds`. */
export async function alternate(sides: readonly Loaded[], seconds: number): Promise<Cost[]> {
  const all = sides.map(({ pid, load }) => ({ load, pids: processes(pid), usedUs: startCpuClock(pid), ranMs: 0 }));
  const totalSeconds = seconds * all.length;
  const turnMs = PAUSE_MS / (all.length - 1);
  const takeTurns = async (): Promise<void> => {
    const endMs = performance.now() + totalSeconds * 1000;
    for (const { pids } of all) signalEach(pids, 'SIGSTOP');
    while (performance.now() < endMs)
      for (const side of all) {
        const startedMs = performance.now();
        if (startedMs >= endMs) break;
        signalEach(side.pids, 'SIGCONT');
        await sleep(Math.min(turnMs, endMs - startedMs));
        signalEach(side.pids, 'SIGSTOP');
        side.ranMs += performance.now() - startedMs;
      }
    for (const { pids } of all) signalEach(pids, 'SIGCONT');
  };
  const loads = Promise.all(all.map(async (side) => ({ side, ...(await side.load(totalSeconds)) })));
  // A failure is reported only after the last turn, so that no side is paused again while the caller stops it.
  await Promise.allSettled([loads, takeTurns()]);
  return (await loads).map(({ side, requests }) => ({
    cpuUs: side.usedUs() / requests,
    elapsedUs: (side.ranMs * 1000) / requests,
  }));
}
