/** Runs a long task in steps, so that the thread can serve requests in between. */
import { setTimeout as sleep } from 'node:timers/promises';

/** A thread that never sleeps uses up its time slice, and the kernel then preempts it in the middle of a request. */
const PAUSE_MS = 1;

/** Runs the first step synchronously. Returns undefined if there are no more steps. */
export function runInSteps(steps: Iterator<void>): Promise<void> | undefined {
  return steps.next().done === true ? undefined : runRemaining(steps);
}

async function runRemaining(steps: Iterator<void>): Promise<void> {
  do await sleep(PAUSE_MS);
  while (steps.next().done !== true);
}
