/**
 * Sees that a thread is behind, and says how much of the new work to refuse, so that the rest is served in time.
 *
 * The measure is the delay of the event loop, judged as CoDel judges a queue (RFC 8289): by the least of the last few delays. A
 * pause, however long, is one delay and sheds nothing; only a loop that stays late for several turns in a row has more work than time.
 */

/** Delays that must all be long. */
const WINDOW_COUNT = 5;

export interface ShedThresholds {
  /** From this delay on, some new requests are rejected. */
  readonly fromMs: number;
  /** From this delay on, all are. */
  readonly allMs: number;
}

/** Well above the delays that other programs on a busy machine cause, and well below the timeouts of clients. */
const THRESHOLDS: ShedThresholds = { fromMs: 2_000, allMs: 10_000 };

export class Overload {
  readonly #delaysMs: number[] = new Array<number>(WINDOW_COUNT).fill(0);
  #at = 0;
  #shedRatio = 0;
  readonly #thresholds: ShedThresholds;

  constructor(thresholds = THRESHOLDS) {
    this.#thresholds = thresholds;
  }

  /** 0 to 1. */
  get shedRatio(): number {
    return this.#shedRatio;
  }

  /** `delayMs`: how late the latest turn of the loop came. */
  note(delayMs: number): void {
    this.#delaysMs[this.#at] = delayMs;
    this.#at = (this.#at + 1) % WINDOW_COUNT;
    const { fromMs, allMs } = this.#thresholds;
    if (delayMs <= fromMs && this.#shedRatio === 0) return;
    const least = Math.min(...this.#delaysMs);
    this.#shedRatio = Math.min(1, Math.max(0, (least - fromMs) / (allMs - fromMs)));
  }
}
