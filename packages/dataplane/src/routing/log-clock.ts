/** Log time on a proxy thread: the last value from the control thread, advanced by the monotonic clock. */

export class LogClock {
  readonly #now: () => number;
  #logTimeMs = 0;
  #atMs = 0;

  constructor(now: () => number) {
    this.#now = now;
    this.#atMs = now();
  }

  /** Sets the log time. Never moves it backward, even if the message was delayed. */
  set(logTimeMs: number): void {
    const extrapolatedMs = this.nowMs();
    this.#logTimeMs = this.#logTimeMs === 0 ? logTimeMs : Math.max(logTimeMs, extrapolatedMs);
    this.#atMs = this.#now();
  }

  nowMs(): number {
    return this.#logTimeMs + (this.#now() - this.#atMs);
  }
}
