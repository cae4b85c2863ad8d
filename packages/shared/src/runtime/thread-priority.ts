/**
 * Scheduling priorities of a node's threads. Linux schedules each thread by its own niceness. On other systems, and without root or
 * CAP_SYS_NICE, all threads keep the same priority.
 */
import { readlinkSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';
import { basename } from 'node:path';

/** From -20 (first) to 19 (last), as in nice(2): five steps are about three times the share of a contended CPU. */
export const NICENESS = {
  /** Heartbeats and lease renewals are little work, but must not wait behind proxy threads that use every CPU. */
  control: -10,
  /** Ahead of V8's helper threads, each of which runs until the kernel's next tick. At -10, writes would take twice as long (p99). */
  proxy: -5,
  /** The control thread while it works on a large configuration, for which requests must not wait. */
  longWork: 3,
} as const;

/** Changes the calling thread only. Returns true if that raised its priority, which proves that it may do so again. */
export function setThreadNiceness(niceness: number): boolean {
  if (process.platform !== 'linux') return false;
  try {
    const threadId = Number(basename(readlinkSync('/proc/thread-self')));
    const before = getPriority(threadId);
    setPriority(threadId, niceness);
    return niceness < before;
  } catch {
    // Not permitted.
    return false;
  }
}
