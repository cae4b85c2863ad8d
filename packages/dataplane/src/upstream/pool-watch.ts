/**
 * One proxy thread's view of an adaptive pool: the requests that wait for a worker or for a response, and what is normal
 * for them. It finds the late ones, and asks the control thread to measure the backlog of a backend that looks strained.
 *
 * While all is well, a request only joins and leaves a list. Flows are counted only while a backend is avoided or limited,
 * or a request is stuck.
 */
import {
  allocateConditions,
  type BackendEvent,
  checkSharesBacklog,
  CONDITION,
  ConditionTable,
  sharedClockMs,
} from '@flotilla/shared';
import { ClientTimeouts } from '../balancing/client-timeouts.ts';
import { Fairness } from '../balancing/flows.ts';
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
const LOAD_CHECKS_MAX_COUNT = 32;
/** Flows are counted for this long after the last sign of trouble. */
const COUNTING_MS = 2_000;
/** A backend is short of workers if a check has waited within this time. */
const SHORTAGE_MS = 3_000;
/** A request is stuck if it has taken this many times as long as recent responses, and at least the minimum. */
const STUCK_RATIO = 3;
const STUCK_MIN_MS = 1_000;
/** Requests whose clients have left join the list only while it is shorter than this. */
const ORPHANS_MAX_COUNT = 4_096;
/** A backend is unresponsive if it has sent nothing, not even the response to a check, for this part of the late time. */
const UNRESPONSIVE_RATIO = 0.5;
/** The pool counts as overloaded for this long after a request has waited in the queue until it was late. */
const OVERLOADED_MS = 2_000;
/** Shorter waits in the queue occur at any load once there are limits, and must not keep those in place. */
const MOMENT_MS = 250;

export interface SweptRequest {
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
  /** A response is late after this time. */
  lateAfterMs = Infinity;
  /** The part of the backends at which no check has waited recently. */
  freeRatio = 1;
  /** When the newest request that has had a fast response was sent. */
  newestFastMs = 0;
  /** The requests in the pool's queue. */
  waitingCount = 0;
  readonly #context: WatchContext;
  /** A request leaves a gap, because moving another one into its place would cost a cache miss. */
  readonly #requests: (SweptRequest | null)[] = [];
  readonly #gaps: number[] = [];
  #requestsCount = 0;
  readonly #strainReportsMs = new WeakMap<BackendRuntime, number>();
  readonly #reviewsMs = new WeakMap<BackendRuntime, number>();
  #pool: Pool;
  #timer: Timer | null = null;
  #fairness: Fairness | null = null;
  #countingSinceMs = 0;
  #countingUntilMs = 0;
  #sampledMs = 0;
  #loadCheckMs = 0;
  #loadChecksCount = 0;
  #overloadedUntilMs = 0;
  #floodedUntilMs = 0;
  /** The backend that most recently had a request limit, because its health check had to wait for a worker. */
  #limited: Backend | null = null;
  /** The last backend that had a limit or a stuck request. It stands for the priority that gets the traffic. */
  #strained: Backend | null = null;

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
    if (this.#fairness?.table !== flows) this.#fairness = new Fairness(flows);
    return this.#fairness;
  }

  report(event: BackendEvent): void {
    this.#context.reportBackend?.(event);
  }

  // ---- requests ----

  add(request: SweptRequest): void {
    if (request.position >= 0) return;
    request.position = this.#gaps.pop() ?? this.#requests.length;
    this.#requests[request.position] = request;
    if (++this.#requestsCount > 1) return;
    if (this.#timer === null) this.#timer = this.#context.timers.after(SWEEP_MS, () => this.#sweep());
    else this.#context.timers.restart(this.#timer, SWEEP_MS);
  }

  remove(request: SweptRequest): void {
    if (request.position < 0) return;
    this.#requests[request.position] = null;
    this.#gaps.push(request.position);
    request.position = -1;
    // The timer would wake an idle thread.
    if (--this.#requestsCount === 0) this.#timer?.cancel();
  }

  get admitsOrphan(): boolean {
    return this.#requestsCount < ORPHANS_MAX_COUNT;
  }

  isStuckAfter(waitedMs: number): boolean {
    return waitedMs >= Math.max(STUCK_MIN_MS, STUCK_RATIO * this.profile.recentMs);
  }

  /** A flood must find the other flows already known. One request per tick of the coarse clock is enough for that. */
  takesSample(nowMs: number): boolean {
    if (nowMs === this.#sampledMs) return false;
    this.#sampledMs = nowMs;
    return true;
  }

  isCounting(nowMs: number): boolean {
    return nowMs < this.#countingUntilMs;
  }

  /** Counts the flows of all requests from now on, including those that are already waiting. */
  startCounting(nowMs: number): void {
    const wasCounting = this.isCounting(nowMs);
    this.#countingUntilMs = nowMs + COUNTING_MS;
    if (wasCounting) return;
    this.#countingSinceMs = nowMs;
    for (const request of this.#requests) request?.observe(nowMs);
  }

  /** True if the current trouble has begun with more requests, rather than with slower ones. */
  get hasSurged(): boolean {
    return this.profile.surgeMs >= this.#countingSinceMs - COUNTING_MS;
  }

  /** Keeps the backends measured while requests wait. `isOrdinary` is false if the request waits because of its flow. */
  noteWait(waitedMs: number, isOrdinary: boolean, nowMs: number): void {
    if (waitedMs > MOMENT_MS) this.#limited?.runtime.record.set(CONDITION.waitingMs, sharedClockMs(nowMs));
    if (isOrdinary && waitedMs > this.lateAfterMs) this.#overloadedUntilMs = nowMs + OVERLOADED_MS;
  }

  /** Is called while a request of a heavy flow waits. */
  noteFlood(nowMs: number): void {
    this.#floodedUntilMs = nowMs + 2 * SWEEP_MS;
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
    if (limit > 0) this.#limited = this.#strained = backend;
    return limit;
  }

  /**
   * Returns whether a backend is known to have room. While others have a limit, one without is measured before it gets
   * more than it has proven to take, because it would otherwise get the whole queue. `waitedMs` is the wait that entitles
   * the request to exceed the limit.
   */
  hasKnownRoom(backend: Backend, isLight: boolean, waitedMs: number, nowMs: number): boolean {
    const { runtime } = backend;
    const limit = this.limitOf(backend, nowMs);
    if (limit > 0) {
      const { record } = runtime;
      const measured = limit - record.get(CONDITION.surplusCount);
      // The other nodes may fill the backlog with a flood, which must not leave this node too little for its light requests.
      const lightLimit = nowMs < this.#floodedUntilMs ? limit + measured + 1 : limit;
      const allowed = (isLight ? lightLimit : measured) + this.#excessCount(backend, waitedMs);
      return runtime.isBelow(allowed - record.get(CONDITION.abandonedCount));
    }
    if (this.#limited === null || this.limitOf(this.#limited, nowMs) === 0) return true;
    this.reportStrain(backend, nowMs);
    return runtime.inFlight() <= runtime.record.get(CONDITION.provenCount) * STRAIN_RATIO + 1;
  }

  /** True if the backend has sent nothing since a check that is long overdue. */
  isUnresponsive(backend: Backend, nowMs: number): boolean {
    const { record } = backend.runtime;
    const dueMs = this.isWatched(backend, nowMs) ? record.get(CONDITION.checkDueMs) : 0;
    if (dueMs === 0) return false;
    const sinceMs = Math.max(dueMs, record.get(CONDITION.respondedMs));
    return sharedClockMs(nowMs) - sinceMs > this.lateAfterMs * UNRESPONSIVE_RATIO;
  }

  /** Is called for each attempt. A busy thread looks at only some of them, because loads change little within a tick. */
  checkLoad(backend: Backend, nowMs: number): void {
    if (nowMs !== this.#loadCheckMs) [this.#loadCheckMs, this.#loadChecksCount] = [nowMs, 0];
    if (++this.#loadChecksCount > LOAD_CHECKS_MAX_COUNT) return;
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
    if (!checkSharesBacklog(this.pool.spec.health, backend.spec)) return;
    this.report({ pool, backend: id, event: 'strained' });
  }

  /** Stuck requests can take all workers of a pool within seconds, so its first shortage must be noticed early. */
  noteStuck(backend: Backend, nowMs: number): void {
    this.startCounting(nowMs);
    this.#strained = backend;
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

  /**
   * Nodes find different limits at different times, so one that obeyed a low limit would leave the workers to the others,
   * and lose requests that the backends could have served. While clients keep waiting, a longer wait earns a larger share.
   */
  #excessCount({ runtime: { record } }: Backend, waitedMs: number): number {
    if (this.clientTimeouts.areManyLeaving) return 0;
    const waitedRatio = Math.min(1, waitedMs / Math.max(MOMENT_MS, this.profile.recentMs));
    return Math.floor(record.get(CONDITION.excessCount) * waitedRatio);
  }

  #sweep(): void {
    const { nowMs } = this;
    this.lateAfterMs = this.profile.lateAfterMs();
    this.clientTimeouts.noteQueue(this.waitingCount / this.profile.attemptsPerMs, nowMs);
    this.freeRatio = this.#findFreeRatio(nowMs);
    // All backends may have become late together, which must be recorded before any of them is blamed.
    const requests = this.#closeGaps();
    for (const request of requests) request.observe(nowMs);
    for (const request of requests) request.act(nowMs);
    if (this.#requestsCount > 0 && this.#timer !== null) this.#context.timers.restart(this.#timer, SWEEP_MS);
  }

  /** Returns a copy of the list. */
  #closeGaps(): SweptRequest[] {
    const requests = this.#requests.filter((request) => request !== null);
    this.#gaps.length = 0;
    this.#requests.length = requests.length;
    for (const [position, request] of requests.entries()) {
      this.#requests[position] = request;
      request.position = position;
    }
    return requests;
  }

  #findFreeRatio(nowMs: number): number {
    if (this.#strained === null || !this.isCounting(nowMs)) return 1;
    const sinceMs = sharedClockMs(nowMs) - SHORTAGE_MS;
    const backends = this.pool.equalsOf(this.#strained);
    const queued = new Set(
      backends.filter(({ runtime }) => (runtime.record.get(CONDITION.queuedMs) || -Infinity) > sinceMs),
    );
    if (queued.size === 0) return 1;
    return (
      backends.filter((backend) => !queued.has(backend) && !backend.runtime.record.isAvoided).length / backends.length
    );
  }
}

export function watchOf(pool: Pool, context: WatchContext): PoolWatch {
  const { waiting } = pool;
  return waiting.watch instanceof PoolWatch ? waiting.watch : (waiting.watch = new PoolWatch(pool, context));
}
