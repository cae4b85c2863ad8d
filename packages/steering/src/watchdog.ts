/**
 * Decides when the steering process counts as hung. It counts unanswered pings instead of measuring time, so a suspended
 * machine or a blocked control thread costs at most one ping.
 */
import { readFileSync } from 'node:fs';

export const PING_EVERY_MS = 1_000;
/** After this many unanswered pings, the node lets its addresses move. */
export const UNRESPONSIVE_PINGS_COUNT = 5;
const BLOCKED_PINGS_COUNT = 10;
/** A process that is starting, or short of CPU time or memory, gets longer, because a new one would be no faster. */
const BUSY_PINGS_COUNT = 60;

/** Whether the process is running, or waits for a CPU or a disk. */
export function isBusy(pid: number | undefined): boolean {
  try {
    return /^State:\s+[RD]/m.test(readFileSync(`/proc/${pid}/status`, 'latin1'));
  } catch {
    // Without /proc, the longer limit is the safe one.
    return true;
  }
}

/** Watches one process. */
export class Watchdog {
  #hasStarted = false;
  #missedCount = 0;
  #blockedCount = 0;

  responded(): void {
    this.#hasStarted = true;
    this.#missedCount = this.#blockedCount = 0;
  }

  /** Records an unanswered ping. Returns true if the process must be replaced. */
  missed(isProcessBusy: boolean): boolean {
    this.#missedCount++;
    if (this.#hasStarted && !isProcessBusy) this.#blockedCount++;
    return this.#blockedCount >= BLOCKED_PINGS_COUNT || this.#missedCount >= BUSY_PINGS_COUNT;
  }
}
