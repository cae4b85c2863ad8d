/** The latest period in which a backend refused the connections of one proxy thread, as it does while it restarts. */
import { SUSPECT_MS } from '../limits.ts';

/** A thread may not try a backend for a long time. Refusals that are further apart belong to different periods. */
const GAP_MAX_MS = 10_000;

export class Refusals {
  sinceMs = -Infinity;
  /** The end of the period. Until a connection succeeds, it is assumed to be shortly after the last refusal. */
  untilMs = -Infinity;
  /** When the backend accepted its first connection while it was marked down for refusing its health checks. */
  returnedMs = -Infinity;
  #isOver = true;
  #hasReturned = false;

  refused(nowMs: number): void {
    if (this.#isOver || nowMs - this.untilMs > GAP_MAX_MS) this.sinceMs = nowMs;
    this.untilMs = nowMs + SUSPECT_MS;
    this.returnedMs = -Infinity;
    this.#isOver = this.#hasReturned = false;
  }

  connected(nowMs: number, isMarkedRefusing = false): void {
    if (isMarkedRefusing && !this.#hasReturned) this.returnedMs = nowMs;
    this.#hasReturned = isMarkedRefusing;
    this.untilMs = Math.min(this.untilMs, nowMs);
    this.#isOver = true;
  }
}
