/** Runs a long task in steps, so that the thread can serve requests in between. */
import { setImmediate as nextTurn } from 'node:timers/promises';

/** Runs the first step synchronously. Returns undefined if there are no more steps. */
export function runInSteps(steps: Iterator<void>): Promise<void> | undefined {
  return steps.next().done === true ? undefined : runRemaining(steps);
}

async function runRemaining(steps: Iterator<void>): Promise<void> {
  do await nextTurn();
  while (steps.next().done !== true);
}
