/**
 * Finds how many requests a backend can work on, from the delay of its health checks. It has no clock or I/O.
 *
 * A check waits in the same backlog as the requests. When its response arrives, all earlier requests have been started,
 * so those that are still open are this node's share of the workers. The limit is that share plus a short backlog, which
 * keeps the workers busy. Each node measures for itself, and equal backlogs make their shares converge.
 *
 * A check can also be slow because of a dependency, and a limit would then delay requests for nothing. Three rules guard
 * against that: a check that a later request has overtaken proves nothing; the limit holds for everybody only if the
 * delay grows or clients give up; and a delay that a limit does not shorten is excused.
 */

/** A check has waited if it takes this much longer than usual. */
const DELAY_RATIO = 2;
const DELAY_MIN_MS = 25;
/** A shorter delay is no reason to limit everybody. */
const OVERLOAD_MS = 400;
const GROWTH_RATIO = 1.2;
/** The delay is to blame for a client that has given up if it is this part of that client's wait. */
const GAVE_UP_RATIO = 0.6;
/** This many more checks with either sign than without show an overload. */
const SIGNS_COUNT = 2;
/** The limit as a multiple of the workers, and its growth after a check that has not waited. */
const HEADROOM_RATIO = 1.5;
const EXCESS_RATIO = 2;
/** If the limit holds for everybody, one check lowers it to no less than this part of the open requests. */
const CUT_RATIO = 0.7;
/** A limit is futile if this many checks were sent under it, and still took this part of the longest delay. */
const FUTILE_COUNT = 3;
const FUTILE_RATIO = 0.8;
const UNREDUCED_WEIGHT_RATIO = 0.5;
/** The limits end when no check or request has waited long for this time. */
const CALM_MS = 2_000;

export interface CheckProgress {
  readonly latencyMs: number;
  /** This node's open requests. In a result, those that were open when the check was sent. */
  readonly openCount: number;
  /** How long a client that has recently given up on this backend had waited, or Infinity. */
  readonly gaveUpAfterMs: number;
}

export interface CheckResult extends CheckProgress {
  /** The waits for a response that have ended since the check was sent. */
  readonly endedCount: number;
  /** Those among them whose clients have left. */
  readonly abandonedCount: number;
  /** True if a request that was sent after the check got its response first. */
  readonly wasOvertaken: boolean;
}

/** What the gauges of one pool have in common, because their backends share the same traffic. */
export class PoolPressure {
  /** When a check or a request was last seen to wait long. */
  #strainedMs = -Infinity;
  #waitingMs = -Infinity;
  #signsCount = 0;
  #isOverloaded = false;

  isCalm(nowMs: number): boolean {
    return nowMs - this.#strainedMs >= CALM_MS;
  }

  /** True if the limits hold for all requests, and not only for those of a flood. */
  isOverloaded(nowMs: number): boolean {
    return this.#isOverloaded && !this.isCalm(nowMs);
  }

  /** True if the limits have recently kept requests in the queue. */
  hasWaiting(nowMs: number): boolean {
    return nowMs - this.#waitingMs < CALM_MS;
  }

  noteWaiting(atMs: number): void {
    this.noteStrain(atMs);
    this.#waitingMs = Math.max(this.#waitingMs, atMs);
  }

  noteStrain(atMs: number): void {
    if (this.isCalm(atMs)) {
      this.#isOverloaded = false;
      this.#signsCount = 0;
    }
    this.#strainedMs = Math.max(this.#strainedMs, atMs);
  }

  noteCheck(isSign: boolean): void {
    this.#signsCount = isSign ? this.#signsCount + 1 : Math.max(0, this.#signsCount - 1);
    this.#isOverloaded ||= this.#signsCount >= SIGNS_COUNT;
  }
}

export class Gauge {
  /** The most requests that this node should have open, or 0. */
  limit = 0;
  /** The highest number of open requests at which the backend still had a free worker for a health check. */
  provenCount = 0;
  /** When the backend was last seen to lack workers. */
  queuedMs = -Infinity;
  readonly #pool: PoolPressure;
  /** How long a check takes if a worker is free. Null until the first result. */
  #usualMs: number | null = null;
  /** A longer delay that a limit has failed to shorten, or 0. */
  #excusedMs = 0;
  #futileCount = 0;
  /** The limit that follows from the last check that has waited. */
  #measuredLimit = 0;
  /** How long the previous check has waited, or 0. */
  #previousMs = 0;
  #isOverdue = false;
  /** True if the outstanding check has already counted as a sign of overload. */
  #isSign = false;
  /** The most requests that were open during the current watch, and the longest delay. */
  #peakCount = 0;
  #peakMs = 0;

  constructor(pool: PoolPressure) {
    this.#pool = pool;
  }

  get usualMs(): number {
    return this.#usualMs ?? 0;
  }

  /** A check that takes longer than this has waited for a worker. */
  get dueMs(): number {
    return Math.max((this.#usualMs ?? Infinity) * DELAY_RATIO, this.#excusedMs * GROWTH_RATIO) + DELAY_MIN_MS;
  }

  /** The part of the limit that exists only because it falls in steps. A flood must not refill the backlog with it. */
  get surplusCount(): number {
    const hasBacklog = this.#previousMs > 0 || this.#isOverdue;
    return hasBacklog ? Math.max(0, this.limit - (this.#measuredLimit || withHeadroom(this.provenCount))) : 0;
  }

  /** By how much a request that has waited in the queue may exceed the limit. */
  get excessCount(): number {
    return EXCESS_RATIO * (this.limit - this.surplusCount + 1);
  }

  /** Takes a scheduled check that has passed while the backend was not watched. One slow check changes little. */
  noteUsual(latencyMs: number): void {
    const usualMs = this.#usualMs ?? latencyMs;
    this.#usualMs = (usualMs + Math.min(latencyMs, usualMs * DELAY_RATIO + DELAY_MIN_MS)) / 2;
    this.#reviewExcuse(latencyMs);
  }

  /** Acts on a check that is overdue, because its response may take as long as a flood needs to do its harm. */
  noteOverdue(progress: CheckProgress, nowMs: number): void {
    this.#peakCount = Math.max(this.#peakCount, progress.openCount);
    this.#noteDelay(progress, nowMs);
    this.#isOverdue = true;
    if (!this.#pool.isOverloaded(nowMs)) this.limit = this.#measuredLimit || withHeadroom(this.provenCount);
    else if (this.limit === 0) this.limit = Math.max(progress.openCount, withHeadroom(this.provenCount));
  }

  /** Returns true if the check has waited for a worker. */
  noteResult(result: CheckResult, nowMs: number): boolean {
    const { latencyMs, openCount, endedCount } = result;
    this.#usualMs ??= latencyMs;
    this.#peakCount = Math.max(this.#peakCount, openCount);
    this.#reviewExcuse(latencyMs);
    if (this.#isFutile(result, nowMs)) this.#excuse(latencyMs);
    const hasWaited = latencyMs > this.dueMs && !result.wasOvertaken;
    if (hasWaited) {
      const workersCount = Math.max(0, openCount - endedCount);
      this.#noteDelay(result, nowMs);
      if (!this.#isSign && latencyMs <= this.#previousMs * GROWTH_RATIO && result.gaveUpAfterMs === Infinity)
        this.#pool.noteCheck(false);
      this.#measuredLimit = withHeadroom(workersCount);
      this.limit = Math.max(
        this.#measuredLimit,
        this.#pool.isOverloaded(nowMs) ? Math.floor(openCount * CUT_RATIO) : 0,
      );
      this.provenCount = Math.min(this.provenCount, workersCount);
    } else {
      this.provenCount = Math.max(this.provenCount, openCount);
      if (this.limit > 0) this.limit = Math.max(this.limit, withHeadroom(openCount));
    }
    this.#previousMs = hasWaited ? latencyMs : 0;
    this.#isSign = this.#isOverdue = false;
    return hasWaited;
  }

  endWatch(): void {
    this.limit = this.#measuredLimit = this.#previousMs = this.#peakCount = this.#peakMs = this.#futileCount = 0;
    this.#isSign = this.#isOverdue = false;
  }

  /** Requests whose clients have given up are still in the backlog, so a limit cannot show its effect yet. */
  #isFutile({ latencyMs, openCount, abandonedCount }: CheckResult, nowMs: number): boolean {
    this.#peakMs = Math.max(this.#peakMs, latencyMs);
    const isAsLong = latencyMs > this.dueMs && latencyMs >= this.#peakMs * FUTILE_RATIO;
    const isReduced = openCount <= Math.max(this.#measuredLimit, this.#peakCount / 2);
    // A limit that holds only for floods may never reduce the open requests that far.
    const weight = isReduced ? 1 : this.#pool.isOverloaded(nowMs) ? 0 : UNREDUCED_WEIGHT_RATIO;
    if (!isAsLong || !this.#pool.hasWaiting(nowMs)) this.#futileCount = 0;
    else if (abandonedCount === 0 && !this.#isSign) this.#futileCount += weight;
    return this.#futileCount >= FUTILE_COUNT;
  }

  #excuse(latencyMs: number): void {
    this.#excusedMs = latencyMs;
    this.limit = this.#measuredLimit = withHeadroom(this.#peakCount);
    this.#futileCount = 0;
  }

  #reviewExcuse(latencyMs: number): void {
    if (latencyMs * DELAY_RATIO < this.#excusedMs) this.#excusedMs = 0;
  }

  #noteDelay({ latencyMs, openCount, gaveUpAfterMs }: CheckProgress, nowMs: number): void {
    this.queuedMs = nowMs;
    // A backend that hangs gets no more requests, and then puts no pressure on the pool.
    if (latencyMs < OVERLOAD_MS || openCount === 0) return;
    this.#pool.noteStrain(nowMs);
    const isGrowing = this.#previousMs > 0 && latencyMs > this.#previousMs * GROWTH_RATIO;
    if (this.#isSign || !(isGrowing || latencyMs >= gaveUpAfterMs * GAVE_UP_RATIO)) return;
    this.#isSign = true;
    this.#pool.noteCheck(true);
  }
}

export const withHeadroom = (count: number): number => Math.floor(count * HEADROOM_RATIO) + 1;
