/**
 * Learns how long the clients of a pool wait before they give up.
 *
 * In a queue that is longer than that, first come, first served gives each worker a request whose client is about to
 * leave. Such requests therefore let younger ones pass. One that has outlasted the timeout evidently has a longer one, and
 * regains its position, so nobody starves. While few clients give up, or the queue is short enough to be served in
 * time, the order is that of arrival.
 */

/** The weight of one request in the share of those that were given up, and the share from which the order changes. */
const SMOOTHING_RATIO = 0.02;
const LEFT_MIN_RATIO = 0.05;
const NEGLIGIBLE_RATIO = 0.001;
const AGES_COUNT = 9;
/** A request is at risk between these multiples of the timeout. */
const RISK_FROM_RATIO = 0.2;
const RISK_UNTIL_RATIO = 1.5;
/** A queue is too long if serving all of it would take this part of the timeout. */
const LONG_QUEUE_RATIO = 0.5;

export class ClientTimeouts {
  readonly #agesMs: number[] = [];
  #medianMs = Infinity;
  #leftRatio = 0;
  /** When the queue was last too long while clients gave up. */
  #tooLongMs = -Infinity;

  get areManyLeaving(): boolean {
    return this.#leftRatio >= LEFT_MIN_RATIO;
  }

  noteServed(): void {
    if (this.#leftRatio > NEGLIGIBLE_RATIO) this.#leftRatio *= 1 - SMOOTHING_RATIO;
  }

  noteLeft(ageMs: number): void {
    this.#leftRatio += (1 - this.#leftRatio) * SMOOTHING_RATIO;
    if (this.#agesMs.push(ageMs) > AGES_COUNT) this.#agesMs.shift();
    this.#medianMs = this.#agesMs.toSorted((a, b) => a - b)[this.#agesMs.length >> 1] as number;
  }

  /** `drainMs` is how long it would take to serve the whole queue. */
  noteQueue(drainMs: number, nowMs: number): void {
    if (this.areManyLeaving && drainMs > this.#medianMs * LONG_QUEUE_RATIO) this.#tooLongMs = nowMs;
  }

  isAtRisk(ageMs: number, nowMs: number): boolean {
    if (!(nowMs - this.#tooLongMs < this.#medianMs)) return false;
    return ageMs > this.#medianMs * RISK_FROM_RATIO && ageMs < this.#medianMs * RISK_UNTIL_RATIO;
  }
}
