/** Exponential backoff for restarting a crashed thread. It resets once a thread has run long enough. */
import { RESTART_BACKOFF_MAX_MS, RESTART_BACKOFF_MIN_MS, RESTART_HEALTHY_AFTER_MS } from '../limits.ts';

export class Backoff {
  #pauseMs = RESTART_BACKOFF_MIN_MS;

  /** Returns the delay before restarting a thread that ran for `livedMs`. */
  next(livedMs: number): number {
    if (livedMs >= RESTART_HEALTHY_AFTER_MS) this.#pauseMs = RESTART_BACKOFF_MIN_MS;
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(RESTART_BACKOFF_MAX_MS, pauseMs * 2);
    return pauseMs;
  }
}
