/** A single timer for the periodic work of a pool or queue. The callback schedules the next run if work remains. */
import type { Timers } from '../base/timers.ts';

export class Sweeper {
  readonly #timers: Timers;
  readonly #sweep: () => void;
  #isScheduled = false;

  constructor(timers: Timers, sweep: () => void) {
    this.#timers = timers;
    this.#sweep = sweep;
  }

  /** Schedules a sweep, unless one is already scheduled. */
  after(delayMs: number): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#timers.after(delayMs, () => {
      this.#isScheduled = false;
      this.#sweep();
    });
  }
}
