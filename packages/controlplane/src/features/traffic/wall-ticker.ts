/** Ticks at each full period of the wall clock, so that nodes act at the same moments without talking to each other. */
export class WallTicker {
  readonly #periodMs: number;
  readonly #onTick: (period: number) => void;
  #timer: NodeJS.Timeout | undefined;

  /**
   * `onTick` receives the number of the new period, counted from the Unix epoch. It never receives the same number
   * twice in a row.
   */
  constructor(periodMs: number, onTick: (period: number) => void) {
    this.#periodMs = periodMs;
    this.#onTick = onTick;
  }

  start(): void {
    this.#wait(Date.now());
  }

  close(): void {
    clearTimeout(this.#timer);
  }

  #wait(sinceMs: number): void {
    const periodMs = this.#periodMs;
    const waitMs = periodMs - (sinceMs % periodMs);
    this.#timer = setTimeout(() => {
      const nowMs = Date.now();
      this.#wait(nowMs);
      const period = Math.floor(nowMs / periodMs);
      // Timers use the monotonic clock, and often fire a millisecond early by the wall clock.
      if (period !== Math.floor(sinceMs / periodMs)) this.#onTick(period);
    }, waitMs).unref();
  }
}
