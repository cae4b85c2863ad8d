/** Log time on a proxy thread: the last value from the control thread, advanced by the monotonic clock. */

/** A smaller difference is the delay of a message, and a larger one comes from old entries after a partition. */
const SETBACK_MIN_MS = 1_000;
const SETBACK_MAX_MS = 5_000;

export class LogClock {
  readonly #now: () => number;
  #logTimeMs = 0;
  #atMs = 0;
  #receivedMs = 0;

  constructor(now: () => number) {
    this.#now = now;
    this.#atMs = now();
  }

  /** Sets the log time. This clock goes back only to follow a log time that advances, but more slowly. */
  set(logTimeMs: number): void {
    const aheadMs = this.#logTimeMs === 0 ? 0 : Math.max(0, this.nowMs() - logTimeMs);
    const isSlow = logTimeMs > this.#receivedMs && aheadMs > SETBACK_MIN_MS && aheadMs < SETBACK_MAX_MS;
    this.#logTimeMs = isSlow ? logTimeMs : logTimeMs + aheadMs;
    this.#receivedMs = logTimeMs;
    this.#atMs = this.#now();
  }

  nowMs(): number {
    return this.#logTimeMs + (this.#now() - this.#atMs);
  }
}
