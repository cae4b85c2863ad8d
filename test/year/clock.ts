/** Time for the rules. It runs slowly while the machine is overloaded, so that a busy machine makes a run wait instead of fail. */
import { readFileSync } from 'node:fs';
import { availableParallelism, getPriority, setPriority } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';

const TICK_MS = 100;
const POLL_MS = 250;
const RUNNABLE_MAX_COUNT = 4 * availableParallelism();
const OVERLOADED_SPEED = 0.5;
/** The nodes cannot notice an outage while its visitors wait. The clock does not stop, so that a run always ends. */
const EXHAUSTED_SPEED = 0.05;
/** After a pause of this length, health checks may have timed out for no fault of the product, and the pager may say so. */
const STALL_MS = 700;
/** With this many threads waiting for a CPU, the nodes rightly refuse connections. */
const STALL_RUNNABLE_COUNT = 12 * availableParallelism();
const AFTER_STALL_MS = 60_000;
const OWN_PRIORITY = -20;

let [patientMs, runnableCount, tickedMs, stalledMs] = [0, 0, performance.now(), -Infinity];

setInterval(() => {
  const nowMs = performance.now();
  if (nowMs - tickedMs > STALL_MS || isExhausted()) stalledMs = nowMs;
  tickedMs = nowMs;
  const count = Number.parseInt(readFileSync('/proc/loadavg', 'utf8').split(' ')[3] ?? '', 10);
  runnableCount += (count - runnableCount) / 10;
  patientMs += TICK_MS * speed();
}, TICK_MS).unref();

/** While this is true, visitors wait. */
export const isExhausted = (): boolean => runnableCount > STALL_RUNNABLE_COUNT;

export const isOverloaded = (): boolean => runnableCount > RUNNABLE_MAX_COUNT;

function speed(): number {
  if (isExhausted()) return EXHAUSTED_SPEED;
  return isOverloaded() ? OVERLOADED_SPEED : 1;
}

/** Whether the servers in this process, or the nodes, have recently lacked the CPU time to work. */
export const hasStalled = (): boolean =>
  performance.now() - stalledMs < AFTER_STALL_MS || performance.now() - tickedMs > STALL_MS;

/** The servers run in this thread, and must pass their health checks while nodes and commands compete for the CPUs. */
export function takePriority(): void {
  try {
    setPriority(OWN_PRIORITY);
  } catch {
    // Only root may do that, and then the nodes cannot raise their priority either.
  }
}

/** Returns the command prefix with which a child process does not inherit that priority. */
export const niceness = (): string[] => ['nice', `-n${Math.max(0, -getPriority())}`];

/** Returns false if the condition has not become true in time. It is evaluated at least once. */
export async function within(limitMs: number, condition: () => boolean | Promise<boolean>): Promise<boolean> {
  const endMs = patientMs + limitMs;
  while (!(await condition())) {
    if (patientMs >= endMs) return false;
    await sleep(POLL_MS);
  }
  return true;
}

/** Lets time pass in the story. */
export const pass = (durationMs: number): Promise<void> => sleep(durationMs);
