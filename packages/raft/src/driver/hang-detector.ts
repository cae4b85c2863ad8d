/**
 * Distinguishes a disk that hangs from a slow one, which only makes a leader step down (see disk-watch.ts). A write of
 * the log can wait for a long time behind other writes, such as the chunks of a snapshot. The disk therefore counts as
 * hung only if the log's write is overdue and no write at all has finished for `DISK_HUNG_MS`.
 */
import { DISK_HUNG_MS } from './limits.ts';

export class HangDetector {
  #isHung = false;
  #finishedCount = 0;
  /** The part of the current write's delay that does not count, because the disk was still finishing other writes. */
  #excusedMs = 0;
  /** The rest of that delay, during which the disk has finished nothing. */
  #waitedMs = 0;

  /** Stays true until a write finishes in time or none is left, so that a very slow disk does not flap. */
  get isHung(): boolean {
    return this.#isHung;
  }

  /**
   * `overdueMs` is the delay of the log's current write, or null if there is none. `finishedCount` counts the finished
   * writes of the whole store, not only those of the log.
   */
  check(overdueMs: number | null, finishedCount: number): void {
    const hasFinished = finishedCount !== this.#finishedCount;
    this.#finishedCount = finishedCount;
    if (overdueMs === null || (hasFinished && this.#waitedMs <= DISK_HUNG_MS)) this.#isHung = false;
    this.#excusedMs = Math.min(overdueMs ?? 0, hasFinished ? Infinity : this.#excusedMs);
    this.#waitedMs = (overdueMs ?? 0) - this.#excusedMs;
    if (this.#waitedMs > DISK_HUNG_MS) this.#isHung = true;
  }
}
