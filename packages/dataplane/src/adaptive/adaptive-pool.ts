/** One proxy thread's view of an adaptive pool: its state, and the requests that wait in its queue or for a response. */
import {
  allocateConditions,
  type BackendEvent,
  CONDITION,
  ConditionTable,
  hash32,
  sharedClockMs,
} from '@flotilla/shared';
import type { DataplaneContext } from '../base/context.ts';
import type { Timer } from '../base/timers.ts';
import type { Backend, Pool } from '../routing/table.ts';
import { Avoidance, type AvoidanceHost, isAvoided } from './avoidance.ts';
import { approach } from './request-class.ts';
import { POOL, poolCell, USAGE } from './traffic-table.ts';
import { addUsage, type Charge, normalWorkOf, usageOf } from './usage.ts';
import {
  HEAVY_RATIO,
  LASTING_MS,
  MEMORY_MS,
  NORMAL_PERIOD_MS,
  SAMPLE_PAUSE_MS,
  SMOOTHING_RATIO,
  SURGE_RATIO,
  USAGE_PERIOD_MS,
  WARM_UP_MS,
} from './tuning.ts';

export const SWEEP_MS = 100;

export interface SweptRequest {
  /** The index in the pool's list, or -1. */
  position: number;
  /** Is called for all requests at each sweep, before `act` is called for any. */
  observe(): void;
  act(): void;
}

type AdaptiveContext = Pick<DataplaneContext, 'timers' | 'conditions' | 'reportBackend' | 'table'>;

/** Serves a thread that has no shared table. */
let unshared: ConditionTable | null = null;

export class AdaptivePool implements AvoidanceHost {
  /** Keeps the classes and clients of different pools apart. */
  readonly seed: number;
  readonly cell: number;
  readonly avoidance = new Avoidance(this);
  /** The requests in the pool's queue. */
  waitingCount = 0;
  readonly #context: AdaptiveContext;
  /** A request leaves a gap, because moving another one into its place would cost a cache miss. */
  readonly #requests: (SweptRequest | null)[] = [];
  readonly #gaps: number[] = [];
  #requestsCount = 0;
  #gatheredMs = 0;
  #chargedMs = 0;
  readonly #reviewsMs = new WeakMap<Backend['runtime'], number>();
  #pool: Pool;
  #timer: Timer | null = null;

  constructor(pool: Pool, context: AdaptiveContext) {
    this.#pool = pool;
    this.#context = context;
    this.seed = hash32(pool.spec.name, 0) | 0;
    this.cell = poolCell(this.seed);
  }

  /** The thread's coarse clock. */
  get threadMs(): number {
    return this.#context.timers.nowMs;
  }

  /** The same time on the clock of the shared tables. */
  get nowMs(): number {
    return sharedClockMs(this.#context.timers.nowMs);
  }

  get pool(): Pool {
    return (this.#pool = this.#pool.latest);
  }

  get table(): Float64Array {
    return (this.#context.conditions?.table ?? (unshared ??= new ConditionTable(allocateConditions(0)))).traffic;
  }

  report(event: BackendEvent): void {
    this.#context.reportBackend?.(event);
  }

  // ---- the state of the pool ----

  /** Servers without a fixed number of workers complete less under a limit, and latency cannot tell them from the others. */
  get learnsLimit(): boolean {
    return this.pool.spec.learnLimit ?? this.reservesWorkers;
  }

  get reservesWorkers(): boolean {
    return this.pool.spec.reserveWorkers === true;
  }

  /** True if a request has recently waited for a worker, behind more requests than the limit of its backend. */
  get lacksWorkers(): boolean {
    return (this.table[this.cell + POOL.shortageUntilMs] as number) > this.nowMs;
  }

  /** True if a surge has caused that. */
  get hasBacklog(): boolean {
    return (this.table[this.cell + POOL.backlogUntilMs] as number) > this.nowMs;
  }

  /** How long the backends have recently taken for requests that need a worker. */
  get latencyMs(): number {
    return this.table[this.cell + POOL.latencyMs] as number;
  }

  /** Records that a request has waited for a worker. A long wait is remembered longer, because responses are then rare. */
  noteShortage(waitedMs: number): void {
    const { table, cell } = this;
    const untilMs = this.nowMs + MEMORY_MS + waitedMs;
    table[cell + POOL.shortageUntilMs] = untilMs;
    if (this.usageRatio > SURGE_RATIO) table[cell + POOL.backlogUntilMs] = untilMs;
  }

  /** Takes a response that has overtaken all others. */
  noteMeasurement(showsShortage: boolean, latencyMs: number): void {
    const { table, cell } = this;
    approach(table, cell + POOL.latencyMs, latencyMs, SMOOTHING_RATIO);
    if (showsShortage) this.noteShortage(latencyMs);
    if (!this.hasBacklog) return;
    // A backlog lasts until the queue is empty. Otherwise its end would send the whole queue to the backends.
    if (this.waitingCount > 0) table[cell + POOL.backlogUntilMs] = this.nowMs + MEMORY_MS + latencyMs;
  }

  /** The usage of each backend as a multiple of the normal one, so the loss of a backend raises it too. It is 0 until that is known. */
  get usageRatio(): number {
    return this.usageRatioWith(0);
  }

  usageRatioWith(addedMs: number): number {
    const { table, cell, nowMs } = this;
    const normalForMs = normalWorkOf(table, cell + POOL.unitFlow);
    if (normalForMs < USAGE_PERIOD_MS * this.#backendsCount) return 0;
    const usage = (usageOf(table, cell, nowMs) + addedMs) / USAGE_PERIOD_MS / this.#backendsCount;
    return usage / (normalWorkOf(table, cell) / normalForMs);
  }

  get #backendsCount(): number {
    return Math.max(1, this.pool.servingCount);
  }

  /** Adds up the work of quick requests, and returns it now and then, so that one is charged for all. */
  gatherWork(workMs: number): number {
    const totalMs = this.#gatheredMs + workMs;
    const isDue = this.threadMs - this.#chargedMs >= SAMPLE_PAUSE_MS;
    this.#gatheredMs = isDue ? 0 : totalMs;
    if (isDue) this.#chargedMs = this.threadMs;
    return isDue ? totalMs : 0;
  }

  /** Adds work to the usage of the pool, and returns the charge for its flows. */
  charge(workMs: number): Charge {
    const { table, cell, nowMs } = this;
    // It takes seconds until a flood causes a backlog, and it must not become normal meanwhile.
    const isCalm = this.usageRatio <= HEAVY_RATIO;
    if (isCalm) table[cell + POOL.lastingFromMs] = nowMs + LASTING_MS;
    const isLasting = nowMs > (table[cell + POOL.lastingFromMs] as number);
    const charge = { workMs, nowMs, isNormal: !this.hasBacklog && (isCalm || isLasting) };
    const lastMs = table[cell + USAGE.atMs] || nowMs;
    addUsage(table, cell + POOL.unitFlow, {
      ...charge,
      workMs: Math.min(nowMs - lastMs, NORMAL_PERIOD_MS) * this.#backendsCount,
    });
    addUsage(table, cell, charge);
    return charge;
  }

  /** How long clients wait before they give up, or Infinity if none has done so recently. */
  get timeoutMs(): number {
    const { table, cell, nowMs } = this;
    return nowMs - (table[cell + POOL.gaveUpMs] as number) < MEMORY_MS
      ? (table[cell + POOL.timeoutMs] as number)
      : Infinity;
  }

  /** True if clients have kept giving up for a while. */
  get isLosingClients(): boolean {
    return this.timeoutMs < Infinity && this.nowMs - (this.table[this.cell + POOL.firstGaveUpMs] as number) > MEMORY_MS;
  }

  /**
   * Whether a response excuses the late health checks of its backend. If clients give up and no limit holds requests
   * back, only failed checks end a backlog of requests for which nobody waits.
   */
  get excusesLateChecks(): boolean {
    return this.timeoutMs === Infinity || this.learnsLimit || this.pool.spec.upstream.maxConnections > 0;
  }

  noteGaveUp(ageMs: number): void {
    const { table, cell, nowMs } = this;
    const isFirst = this.timeoutMs === Infinity;
    if (isFirst) table[cell + POOL.firstGaveUpMs] = nowMs;
    approach(table, cell + POOL.timeoutMs, ageMs, isFirst ? 1 : SMOOTHING_RATIO);
    table[cell + POOL.gaveUpMs] = nowMs;
    // A backend whose requests are all abandoned sends no further response that could withdraw its excuse.
    if (isFirst && !this.excusesLateChecks)
      for (const { runtime } of this.pool.backends) runtime.record.set(CONDITION.respondedMs, 0);
  }

  // ---- backends ----

  /** Reviews an avoidance once per sweep, as long as requests concern the backend. */
  review(backend: Backend): void {
    if (!isAvoided(backend) || this.threadMs - (this.#reviewsMs.get(backend.runtime) ?? -Infinity) < SWEEP_MS) return;
    this.#reviewsMs.set(backend.runtime, this.threadMs);
    this.avoidance.review(backend);
  }

  /** True if the backend has started recently, and later than a peer. If all are cold, none is slower than the others. */
  isWarmingUp(backend: Backend): boolean {
    const { upSinceMs } = backend.spec;
    if (this.#context.table().logNowMs() - upSinceMs >= WARM_UP_MS) return false;
    return this.pool.equalsOf(backend).some(({ spec }) => spec.upSinceMs < upSinceMs - MEMORY_MS);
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
    // Without requests in flight, the periodic sweep has nothing to examine, and would only wake an idle thread.
    if (--this.#requestsCount === 0) this.#timer?.cancel();
  }

  #sweep(): void {
    // All backends may have become late together, which must be recorded before any of them is blamed.
    const requests = this.#closeGaps();
    for (const request of requests) request.observe();
    for (const request of requests) request.act();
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
}

export function adaptivePoolOf(pool: Pool, context: AdaptiveContext): AdaptivePool {
  const { waiting } = pool;
  return waiting.adaptive instanceof AdaptivePool
    ? waiting.adaptive
    : (waiting.adaptive = new AdaptivePool(pool, context));
}
