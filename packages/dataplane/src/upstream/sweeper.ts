/** A single timer for the periodic work of a pool or queue. The callback schedules the next run if work remains. */
import type { Timers } from '../base/timers.ts';
import { fileBudget, type IdleCloser } from '../wire/file-budget.ts';

export class Sweeper {
  readonly #timers: Timers;
  readonly #sweep: () => void;
  readonly #closeIdle: IdleCloser | undefined;
  #isScheduled = false;

  /** A pool with idle connections always has a sweep scheduled, so the file budget may call `closeIdle` during that time. */
  constructor(timers: Timers, sweep: () => void, closeIdle?: IdleCloser) {
    this.#timers = timers;
    this.#sweep = sweep;
    this.#closeIdle = closeIdle;
  }

  /** Schedules a sweep, unless one is already scheduled. */
  after(delayMs: number): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    if (this.#closeIdle !== undefined) fileBudget.idleClosers.add(this.#closeIdle);
    this.#timers.after(delayMs, () => {
      this.#isScheduled = false;
      if (this.#closeIdle !== undefined) fileBudget.idleClosers.delete(this.#closeIdle);
      this.#sweep();
    });
  }
}
