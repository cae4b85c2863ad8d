/** Distinguishes a disk that hangs from a slow one. A slow disk only ends a leadership, see disk-watch.ts. */
import { DISK_HUNG_MS } from './limits.ts';

export class HangDetector {
  #isHung = false;
  #finishedCount = 0;
  /** How overdue the log's write was when the disk last finished another one, such as a chunk of a snapshot. */
  #excusedMs = 0;
  #waitedMs = 0;

  /** Stays true until a write finishes in time or none is left, so that a very slow disk does not flap. */
  get isHung(): boolean {
    return this.#isHung;
  }

  /** `overdueMs` is null if the log has no write in flight. `finishedCount` includes all other writes to the store. */
  check(overdueMs: number | null, finishedCount: number): void {
    const hasFinished = finishedCount !== this.#finishedCount;
    this.#finishedCount = finishedCount;
    if (overdueMs === null || (hasFinished && this.#waitedMs <= DISK_HUNG_MS)) this.#isHung = false;
    this.#excusedMs = Math.min(overdueMs ?? 0, hasFinished ? Infinity : this.#excusedMs);
    this.#waitedMs = (overdueMs ?? 0) - this.#excusedMs;
    if (this.#waitedMs > DISK_HUNG_MS) this.#isHung = true;
  }
}
