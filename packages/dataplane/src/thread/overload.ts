/**
 * Detects that a thread is overloaded and computes the fraction of new requests to shed, so that the rest are served in
 * time.
 *
 * Like CoDel (RFC 8289), it uses the minimum of the last few event loop delays. A single pause, however long, sheds
 * nothing. Only a loop that is late for several consecutive iterations counts as overloaded.
 */

/** Number of consecutive delays that must exceed the threshold. */
const WINDOW_COUNT = 5;

export interface ShedThresholds {
  /** Above this delay, some new requests are rejected. */
  readonly fromMs: number;
  /** At this delay, all new requests are rejected. */
  readonly allMs: number;
}

/** Well above the delays that other programs on a busy machine cause, and well below the timeouts of clients. */
const THRESHOLDS: ShedThresholds = { fromMs: 2_000, allMs: 10_000 };

export class Overload {
  readonly #delaysMs: number[] = new Array<number>(WINDOW_COUNT).fill(0);
  #nextIndex = 0;
  #shedRatio = 0;
  readonly #thresholds: ShedThresholds;

  constructor(thresholds = THRESHOLDS) {
    this.#thresholds = thresholds;
  }

  /** The fraction of new requests to reject, from 0 to 1. */
  get shedRatio(): number {
    return this.#shedRatio;
  }

  /** Records how late the latest event loop iteration was. */
  recordDelay(delayMs: number): void {
    this.#delaysMs[this.#nextIndex] = delayMs;
    this.#nextIndex = (this.#nextIndex + 1) % WINDOW_COUNT;
    const { fromMs, allMs } = this.#thresholds;
    if (delayMs <= fromMs && this.#shedRatio === 0) return;
    const minDelayMs = Math.min(...this.#delaysMs);
    this.#shedRatio = Math.min(1, Math.max(0, (minDelayMs - fromMs) / (allMs - fromMs)));
  }
}
