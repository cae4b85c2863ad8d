/**
 * SIGSTOP takes effect only when one thread of the process is scheduled and handles it. On a busy machine, the other
 * threads can still respond to requests until then.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';

const TIMEOUT_MS = 30_000;

function hasStopBegun(pid: number): boolean {
  try {
    const states = readdirSync(`/proc/${pid}/task`).map((id) => readFileSync(`/proc/${pid}/task/${id}/stat`, 'utf8'));
    // The first thread that stops also interrupts all others.
    return states.some((stat) => /\) [TZ] /.test(stat));
  } catch {
    // A thread has just ended, or the whole process, or this system has no /proc.
    return !existsSync(`/proc/${pid}`);
  }
}

/** Blocks until the process no longer runs, which usually takes less than a millisecond. */
export function waitUntilStopped(pid: number): void {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  while (!hasStopBegun(pid)) {
    if (performance.now() > deadlineMs) throw new Error(`process ${pid} did not stop`);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
  }
}
