/**
 * Learns how long the clients of a pool wait before they give up.
 *
 * In a queue that is longer than that, first come, first served gives each worker a request whose client is about to
 * leave. Such requests therefore let younger ones pass. One that has outlasted the timeout evidently has a longer one, and
 * regains its position, so nobody starves. While few clients give up, the order is that of arrival.
 */

/** The weight of one request in the share of those that were given up, and the share from which the order changes. */
const SMOOTHING_RATIO = 0.02;
const LEFT_MIN_RATIO = 0.05;
const NEGLIGIBLE_RATIO = 0.001;
const AGES_COUNT = 9;
const EXPIRY_MS = 10_000;
/** A request is at risk between these multiples of the timeout. */
const RISK_FROM_RATIO = 0.5;
const RISK_UNTIL_RATIO = 1.5;

export class ClientTimeouts {
  readonly #agesMs: number[] = [];
  #medianMs = Infinity;
  #leftRatio = 0;
  #leftMs = -Infinity;

  noteServed(): void {
    if (this.#leftRatio > NEGLIGIBLE_RATIO) this.#leftRatio *= 1 - SMOOTHING_RATIO;
  }

  noteLeft(ageMs: number, nowMs: number): void {
    this.#leftRatio += (1 - this.#leftRatio) * SMOOTHING_RATIO;
    this.#leftMs = nowMs;
    if (this.#agesMs.push(ageMs) > AGES_COUNT) this.#agesMs.shift();
    this.#medianMs = this.#agesMs.toSorted((a, b) => a - b)[this.#agesMs.length >> 1] as number;
  }

  isAtRisk(ageMs: number, nowMs: number): boolean {
    if (this.#leftRatio < LEFT_MIN_RATIO || nowMs - this.#leftMs > EXPIRY_MS) return false;
    return ageMs > this.#medianMs * RISK_FROM_RATIO && ageMs < this.#medianMs * RISK_UNTIL_RATIO;
  }
}
