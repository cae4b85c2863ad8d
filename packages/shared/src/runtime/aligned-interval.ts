/**
 * Runs the periodic tasks of a thread from one timer. Waking an idle thread costs more than most of these tasks do, so
 * they share their wake-ups.
 */

/** Tasks run at multiples of this on the monotonic clock, as do the connection checks of Raft's transport. */
const STEP_MS = 250;

interface Task {
  readonly everySteps: number;
  readonly run: (lateMs: number) => void;
}

const tasks = new Set<Task>();
let timer: NodeJS.Timeout | undefined;

/**
 * Calls `run` every `everyMs`, which must be a multiple of 250, and returns a function that stops it. The first call
 * may come sooner. After a pause of the thread, missed calls are merged into one. `run` gets the time by which the
 * timer was late.
 */
export function alignedInterval(everyMs: number, run: (lateMs: number) => void): () => void {
  const everySteps = everyMs / STEP_MS;
  if (!Number.isInteger(everySteps) || everySteps < 1) throw new RangeError(`${everyMs} is no multiple of ${STEP_MS}`);
  const task = { everySteps, run };
  if (tasks.size === 0) waitAfter(Math.floor(performance.now() / STEP_MS));
  tasks.add(task);
  return () => {
    tasks.delete(task);
    if (tasks.size === 0) clearTimeout(timer);
  };
}

/** Returns the value of `performance.now()` nearest to `atMs` at which the shared timer wakes the thread anyway. */
export function nearestAlignedMs(atMs: number): number {
  return Math.round(atMs / STEP_MS) * STEP_MS;
}

function waitAfter(previous: number): void {
  // The time may have passed meanwhile, and Node prints a warning about a negative delay.
  const delayMs = Math.max(0, Math.ceil((previous + 1) * STEP_MS - performance.now()));
  timer = setTimeout(() => {
    // Timers may fire a millisecond early.
    const lateMs = Math.max(0, performance.now() - (previous + 1) * STEP_MS);
    const step = previous + 1 + Math.floor(lateMs / STEP_MS);
    waitAfter(step);
    for (const { everySteps, run } of tasks) if (step - (step % everySteps) > previous) run(lateMs);
  }, delayMs);
}
