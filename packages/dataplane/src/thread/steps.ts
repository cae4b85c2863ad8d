/** Runs long work in steps, and lets the thread serve requests in between. */
import { setImmediate as nextTurn } from 'node:timers/promises';

/** Runs the first step at once. Returns undefined if that was all. */
export function runInSteps(steps: Iterator<void>): Promise<void> | undefined {
  return steps.next().done === true ? undefined : runRemaining(steps);
}

async function runRemaining(steps: Iterator<void>): Promise<void> {
  do await nextTurn();
  while (steps.next().done !== true);
}
