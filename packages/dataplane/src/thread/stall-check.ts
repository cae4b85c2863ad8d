/** Counts stalled requests for guards. A backend that hangs causes no error before a timeout, which may outlast a guard. */
import { STALLED_AFTER_MS } from '@flotilla/shared';
import { STALLED_CHECK_MS } from '../limits.ts';
import type { ListenerSet } from '../listeners/listener-set.ts';

export class StallCheck {
  /** The requests that began before this time have been checked. */
  #untilMs = -Infinity;

  /** Visits every connection, unless the previous check was recent. */
  run(listeners: ListenerSet, nowMs: number): void {
    const untilMs = nowMs - STALLED_AFTER_MS;
    if (untilMs - this.#untilMs < STALLED_CHECK_MS) return;
    listeners.countStalled(Math.max(this.#untilMs, untilMs - 2 * STALLED_CHECK_MS), untilMs);
    this.#untilMs = untilMs;
  }
}
