/**
 * Finds how many requests a backend can work on, from the delay of its health checks. It has no clock or I/O.
 *
 * A check waits in the same backlog as the requests. When its response arrives, all earlier requests have been started,
 * so those that are still open are this node's share of the workers. The limit is that share plus a short backlog, which
 * keeps the workers busy. Each node measures for itself, and equal backlogs make their shares converge.
 *
 * A check can also be slow because of a dependency, and a limit would then delay requests for nothing. Three rules guard
 * against that: a check that a later request has overtaken proves nothing; the limit holds for everybody only if the
 * delay grows or clients give up; and a limit that does not shorten the delay is taken back.
 */

/** A check has waited if it takes this much longer than usual. */
const DELAY_RATIO = 2;
const DELAY_MIN_MS = 25;
/** A shorter delay is no reason to limit everybody. */
const OVERLOAD_MS = 400;
const GROWTH_RATIO = 1.1;
const GROWTHS_COUNT = 2;
/** The limit as a multiple of the workers, and its growth after a check that has not waited. */
const HEADROOM_RATIO = 1.5;
/** One check lowers the limit to no less than this part of the open requests. */
const CUT_RATIO = 0.7;
/** With half of the requests, the delay of a real backlog falls to less than this part. */
const RELIEF_RATIO = 0.8;
/** Smaller numbers of requests vary too much for that comparison. */
const RELIEF_MIN_COUNT = 8;
/** The watch ends when no check has waited for this long. */
const CALM_MS = 3_000;

export interface CheckResult {
  readonly latencyMs: number;
  /** This node's open requests when the check was sent, and how many of them have ended since. */
  readonly openCount: number;
  readonly endedCount: number;
  /** True if a request that was sent after the check got its response first. */
  readonly wasOvertaken: boolean;
  /** True if a client has recently given up on this backend. */
  readonly hasLostClients: boolean;
}

export class Gauge {
  /** The most requests that this node should have open, or 0. */
  limit = 0;
  isLimitForAll = false;
  /** The most requests with which a check has not waited. */
  provenCount = 0;
  /** When a check was last seen to wait. */
  queuedMs = -Infinity;
  /** How long a check takes if a worker is free. Null until the first result. */
  #usualMs: number | null = null;
  #previousMs = 0;
  #growthsCount = 0;
  /** The check of the current watch that has had the most requests ahead of it. */
  #peak: CheckResult | null = null;

  get usualMs(): number {
    return this.#usualMs ?? 0;
  }

  /** A check that takes longer than this has waited for a worker. */
  get dueMs(): number {
    return (this.#usualMs ?? Infinity) * DELAY_RATIO + DELAY_MIN_MS;
  }

  isCalm(nowMs: number): boolean {
    return nowMs - this.queuedMs >= CALM_MS;
  }

  /** Takes a scheduled check that has passed while the backend was not watched. One slow check changes little. */
  noteUsual(latencyMs: number): void {
    const usualMs = this.#usualMs ?? latencyMs;
    this.#usualMs = (usualMs + Math.min(latencyMs, this.dueMs)) / 2;
  }

  /** Stops a flood without waiting for a check that is already overdue. */
  noteOverdue(openCount: number, nowMs: number): void {
    this.queuedMs = nowMs;
    if (this.limit === 0) this.limit = Math.max(openCount, withHeadroom(this.provenCount));
  }

  /** Returns true if the check has waited for a worker. */
  noteResult(result: CheckResult, nowMs: number): boolean {
    this.#usualMs ??= result.latencyMs;
    if (result.latencyMs > this.dueMs && !result.wasOvertaken && !this.#findsNoRelief(result)) {
      this.#noteBacklog(result, nowMs);
      return true;
    }
    this.#previousMs = this.#growthsCount = 0;
    this.provenCount = Math.max(this.provenCount, result.openCount);
    if (this.limit > 0) this.limit = Math.max(this.limit, withHeadroom(result.openCount));
    return false;
  }

  endWatch(): void {
    this.limit = this.#previousMs = this.#growthsCount = 0;
    this.isLimitForAll = false;
    this.#peak = null;
  }

  #noteBacklog({ latencyMs, openCount, endedCount, hasLostClients }: CheckResult, nowMs: number): void {
    const workersCount = Math.max(0, openCount - endedCount);
    const isGrowing = this.#previousMs > 0 && latencyMs > this.#previousMs * GROWTH_RATIO;
    this.#growthsCount = isGrowing ? this.#growthsCount + 1 : 0;
    this.#previousMs = latencyMs;
    this.isLimitForAll ||= latencyMs >= OVERLOAD_MS && (hasLostClients || this.#growthsCount >= GROWTHS_COUNT);
    this.limit = Math.max(withHeadroom(workersCount), Math.floor(openCount * CUT_RATIO));
    this.provenCount = Math.min(this.provenCount, workersCount);
    this.queuedMs = nowMs;
  }

  /** If fewer requests have not shortened the delay, makes it the usual one and restores the earlier number. */
  #findsNoRelief(result: CheckResult): boolean {
    const peak = this.#peak;
    if (peak === null || result.openCount > peak.openCount) this.#peak = result;
    else if (
      peak.openCount >= RELIEF_MIN_COUNT &&
      result.openCount <= peak.openCount / 2 &&
      result.latencyMs >= peak.latencyMs * RELIEF_RATIO
    ) {
      this.#usualMs = result.latencyMs;
      this.limit = withHeadroom(peak.openCount);
      this.isLimitForAll = false;
      this.#peak = null;
      return true;
    }
    return false;
  }
}

const withHeadroom = (count: number): number => Math.floor(count * HEADROOM_RATIO) + 1;
