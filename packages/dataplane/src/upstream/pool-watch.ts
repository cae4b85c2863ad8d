/**
 * One proxy thread's view of an adaptive pool: the requests that wait for a worker or for a response, and what is normal
 * for them. It finds the late ones, and asks the control thread to measure the backlog of a backend that looks strained.
 *
 * While all is well, a request only joins and leaves a list. Flows are counted only while a backend is avoided or limited.
 */
import { allocateConditions, type BackendEvent, CONDITION, ConditionTable, sharedClockMs } from '@flotilla/shared';
import { ClientTimeouts } from '../balancing/client-timeouts.ts';
import { Fairness, RecentFlows } from '../balancing/flows.ts';
import { PoolProfile } from '../balancing/pool-profile.ts';
import type { DataplaneContext } from '../base/context.ts';
import type { Timer } from '../base/timers.ts';
import { type AvoidanceHost, reviewAvoidance } from '../routing/avoidance.ts';
import type { Backend, BackendRuntime, Pool } from '../routing/table.ts';

const SWEEP_MS = 100;
/** A backend is strained if it has this many more requests than it is known to have workers for. */
const STRAIN_RATIO = 1.5;
const STRAIN_MARGIN_COUNT = 4;
const STRAIN_REPORT_MS = 250;
/** Flows are counted for this long after the last sign of trouble. */
const COUNTING_MS = 2_000;
/** A pool is tight if checks have waited at nearly all of its backends within this time. */
const TIGHT_MS = 2_000;
const TIGHT_RATIO = 0.9;
/** A backend is unresponsive if it has sent nothing, not even the response to a check, for this part of the late time. */
const UNRESPONSIVE_RATIO = 0.5;
/** The pool counts as overloaded for this long after a request has waited in the queue until it was late. */
const OVERLOADED_MS = 2_000;

export interface WatchedRequest {
  /** The index in the watch's list, or -1. */
  position: number;
  /** Is called for all requests at each sweep, before `act` is called for any. */
  observe(nowMs: number): void;
  act(nowMs: number): void;
}

type WatchContext = Pick<DataplaneContext, 'timers' | 'conditions' | 'reportBackend'>;

/** Serves a thread that has no shared table. */
let unshared: ConditionTable | null = null;

export class PoolWatch implements AvoidanceHost {
  readonly profile: PoolProfile;
  readonly clientTimeouts = new ClientTimeouts();
  readonly recentFlows = new RecentFlows();
  /** A response is late after this time. */
  lateAfterMs = Infinity;
  /** True if nearly all backends lack workers. */
  isTight = false;
  /** The requests in the pool's queue. */
  waitingCount = 0;
  /** When the flows of a request were last noted, by the coarse clock. */
  sampledMs = 0;
  readonly #context: WatchContext;
  readonly #requests: WatchedRequest[] = [];
  readonly #strainReportsMs = new WeakMap<BackendRuntime, number>();
  readonly #reviewsMs = new WeakMap<BackendRuntime, number>();
  #pool: Pool;
  #timer: Timer | null = null;
  #fairness: Fairness | null = null;
  #countingUntilMs = 0;
  #overloadedUntilMs = 0;
  /** The last backend at which a check was seen to wait. */
  #limited: Backend | null = null;

  constructor(pool: Pool, context: WatchContext) {
    this.#pool = pool;
    this.#context = context;
    this.profile = new PoolProfile(this.nowMs);
  }

  get nowMs(): number {
    return this.#context.timers.nowMs;
  }

  get pool(): Pool {
    return (this.#pool = this.#pool.latest);
  }

  get isOverloaded(): boolean {
    return this.nowMs < this.#overloadedUntilMs;
  }

  get fairness(): Fairness {
    const { flows } = this.#context.conditions?.table ?? (unshared ??= new ConditionTable(allocateConditions(0)));
    if (this.#fairness?.table !== flows) this.#fairness = new Fairness(flows, this.recentFlows);
    return this.#fairness;
  }

  report(event: BackendEvent): void {
    this.#context.reportBackend?.(event);
  }

  // ---- requests ----

  add(request: WatchedRequest): void {
    if (request.position >= 0) return;
    request.position = this.#requests.push(request) - 1;
    if (request.position > 0) return;
    if (this.#timer === null) this.#timer = this.#context.timers.after(SWEEP_MS, () => this.#sweep());
    else this.#context.timers.restart(this.#timer, SWEEP_MS);
  }

  remove(request: WatchedRequest): void {
    if (request.position < 0) return;
    const last = this.#requests.pop() as WatchedRequest;
    if (last !== request) {
      this.#requests[request.position] = last;
      last.position = request.position;
    }
    request.position = -1;
    // The timer would wake an idle thread.
    if (this.#requests.length === 0) this.#timer?.cancel();
  }

  isCounting(nowMs: number): boolean {
    return nowMs < this.#countingUntilMs;
  }

  /** Counts the flows of all requests from now on, including those that are already waiting. */
  startCounting(nowMs: number): void {
    const wasCounting = this.isCounting(nowMs);
    this.#countingUntilMs = nowMs + COUNTING_MS;
    if (!wasCounting) for (const request of this.#requests) request.observe(nowMs);
  }

  noteLongWait(nowMs: number): void {
    this.#overloadedUntilMs = nowMs + OVERLOADED_MS;
  }

  // ---- backends ----

  /** True while the control thread measures the backlog of a backend. */
  isWatched({ runtime: { record } }: Backend, nowMs: number): boolean {
    const untilMs = record.get(CONDITION.watchedUntilMs);
    return untilMs !== 0 && untilMs > sharedClockMs(nowMs);
  }

  /** Returns the limit that the control thread has found, or 0. */
  limitOf(backend: Backend, nowMs: number): number {
    const limit = this.isWatched(backend, nowMs) ? backend.runtime.record.get(CONDITION.limit) : 0;
    if (limit > 0) this.#limited = backend;
    return limit;
  }

  /** True if the backend has sent nothing since a check that is long overdue. */
  isUnresponsive(backend: Backend, nowMs: number): boolean {
    const { record } = backend.runtime;
    const dueMs = this.isWatched(backend, nowMs) ? record.get(CONDITION.checkDueMs) : 0;
    if (dueMs === 0) return false;
    const sinceMs = Math.max(dueMs, record.get(CONDITION.respondedMs));
    return sharedClockMs(nowMs) - sinceMs > this.lateAfterMs * UNRESPONSIVE_RATIO;
  }

  checkLoad(backend: Backend, nowMs: number): void {
    const { runtime } = backend;
    const count = runtime.inFlight() - STRAIN_MARGIN_COUNT;
    if (count > 0 && count > runtime.record.get(CONDITION.provenCount) * STRAIN_RATIO)
      this.reportStrain(backend, nowMs);
  }

  reportStrain(backend: Backend, nowMs: number): void {
    const { runtime, pool, id } = backend;
    if (nowMs - (this.#strainReportsMs.get(runtime) ?? -Infinity) < STRAIN_REPORT_MS) return;
    if (this.isWatched(backend, nowMs)) return;
    this.#strainReportsMs.set(runtime, nowMs);
    this.report({ pool, backend: id, event: 'strained' });
  }

  /** Returns whether a backend is avoided, after checking now and then that this still helps. */
  avoids(backend: Backend, nowMs: number): boolean {
    const { runtime } = backend;
    if (!runtime.record.isAvoided) return false;
    if (nowMs - (this.#reviewsMs.get(runtime) ?? -Infinity) >= SWEEP_MS) {
      this.#reviewsMs.set(runtime, nowMs);
      reviewAvoidance(this, backend, nowMs);
    }
    return runtime.record.isAvoided;
  }

  #sweep(): void {
    const { nowMs } = this;
    this.lateAfterMs = this.profile.lateAfterMs();
    this.isTight = this.#findTightness(nowMs);
    // All backends may have become late together, which must be recorded before any of them is blamed.
    for (const request of this.#requests) request.observe(nowMs);
    for (const request of this.#requests.slice()) request.act(nowMs);
    if (this.#requests.length > 0 && this.#timer !== null) this.#context.timers.restart(this.#timer, SWEEP_MS);
  }

  #findTightness(nowMs: number): boolean {
    if (this.#limited === null || !this.isCounting(nowMs)) return false;
    const sinceMs = sharedClockMs(nowMs) - TIGHT_MS;
    const backends = this.pool.equalsOf(this.#limited).filter(({ runtime }) => !runtime.record.isAvoided);
    const queued = backends.filter(({ runtime }) => (runtime.record.get(CONDITION.queuedMs) || -Infinity) > sinceMs);
    return queued.length >= backends.length * TIGHT_RATIO;
  }
}

export function watchOf(pool: Pool, context: WatchContext): PoolWatch {
  const { waiting } = pool;
  return waiting.watch instanceof PoolWatch ? waiting.watch : (waiting.watch = new PoolWatch(pool, context));
}
