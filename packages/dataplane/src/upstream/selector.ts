/**
 * Selects the backends for one request, subrequest, TCP connection or UDP session. It owns the current pool, the
 * backends that were tried and the pool's retry policy. A subclass identifies the client and its route.
 */
import type { AffinitySpec, QueueReason, RetrySpec, UpstreamSpec } from '@flotilla/shared';
import { adaptivePoolOf } from '../adaptive/adaptive-pool.ts';
import { AdaptiveRequest } from '../adaptive/adaptive-request.ts';
import type { ObservedAttempt, RequestFacts } from '../adaptive/observed-request.ts';
import type { Affinity, SessionChoice, SessionRequest } from '../affinity/affinity.ts';
import type { DataplaneContext } from '../base/context.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import { idlePermitWaitMs } from '../routing/permit-wait.ts';
import type { AwaitedBackends, Backend, PickContext, Pool } from '../routing/table.ts';
import { stillConfigured } from './configured-backends.ts';
import { outcomeOf } from './ending.ts';
import { recordOutcome } from './outcome.ts';
import { budgetOf } from './retry-budget.ts';
import { SESSION_QUEUE_LIMITS, SessionWait } from './session-wait.ts';

export type Failure = RetrySpec['on'][number];
type SessionClient = Required<Omit<SessionRequest, 'pick' | 'wait'>>;
type Accepts = (backend: Backend, pool: Pool) => boolean;

/** Most requests are never retried, so they share this list. */
const NONE_TRIED: readonly Backend[] = [];
/** A request that an adaptive pool holds back would otherwise wait at the backend, where only its own timeouts apply. */
const NO_QUEUE_LIMITS = { maxPending: Infinity, queueTimeoutMs: Infinity };

/** `pool` and `backend` are the first choice. `isOver` is set once the work has returned to it. */
interface Detour {
  readonly pool: Pool;
  readonly backend: Backend;
  readonly visited: Backend[];
  isOver: boolean;
}

export abstract class Selector implements PickContext {
  abstract readonly clientIp: string;
  waitsForPool = false;
  permitWait: AwaitedBackends | null | undefined = undefined;
  /** Shortens `queueTimeoutMs` for the chosen backend. */
  queueLimitMs = Infinity;
  /** Why the work has waited in the pool's queue, or null if it has not. */
  queueReason: QueueReason | null = null;
  steering: AdaptiveRequest | null = null;
  /** Null unless the latest choice was made by the pool's affinity. */
  session: SessionChoice | null = null;
  protected readonly context: DataplaneContext;
  #pool: Pool | null = null;
  #backend: Backend | null = null;
  #tried = NONE_TRIED;
  #retriesCount = 0;
  #detour: Detour | null = null;
  #sessionWait: SessionWait | null = null;
  /** The backends that have received the request, and then broken the connection. */
  #broken = NONE_TRIED;

  constructor(context: DataplaneContext) {
    this.context = context;
  }

  get pool(): Pool | null {
    return this.#pool;
  }

  get backend(): Backend | null {
    return this.#backend;
  }

  get tried(): readonly Backend[] {
    return this.#tried;
  }

  /** The retries that count toward `retry.attempts`. */
  get retriesCount(): number {
    return this.#retriesCount;
  }

  /** The backend that the work has left for a detour, or null unless it is on that detour now. */
  get detouredFrom(): Backend | null {
    return this.#detour === null || this.#detour.isOver ? null : this.#detour.backend;
  }

  /** The first choice and the backends of all detours, or null if there was no detour. */
  get detourBackends(): readonly Backend[] | null {
    return this.#detour?.visited ?? null;
  }

  /** Is the same for queued work that can use the same backends, and empty if it can use any. */
  get queueKey(): string {
    if (!this.waitsForPool) return this.#backend?.runtime.key ?? '';
    if (this.waitsForSession) return `return of ${this.#backend?.runtime.key}`;
    return this.steering?.waitKey || this.permitWait?.key || this.#tried.map(exclusionKey).join();
  }

  /** True if the work waits in the pool's queue because the backend of its session is away. */
  get waitsForSession(): boolean {
    return this.waitsForPool && this.session?.mustWait === true;
  }

  /** True if a session or a hashed key waits in the pool's queue for the chosen backend. */
  get waitsForOneBackend(): boolean {
    return this.#backend !== null && this.steering?.waitKey === this.#backend.runtime.key;
  }

  // ---- what differs between protocols ----

  /** Whether the work can wait in a queue. If not, it starts without a permit. */
  protected get canWait(): boolean {
    return true;
  }

  /** Null for work to which `adaptive` does not apply. */
  protected get facts(): RequestFacts | null {
    return null;
  }

  get path(): string {
    return '';
  }

  get query(): string {
    return '';
  }

  header(_lowerName: string): string | undefined {
    return undefined;
  }

  /** Whether the connections to a backend have a queue that waits for its restart. If not, use {@link startOver}. */
  protected get queuesForRestart(): boolean {
    return true;
  }

  /** Whether `retry.on` covers a failure. It concerns HTTP requests, and must not turn off the failover of other work. */
  protected retriesOn(failure: Failure, _listed: readonly Failure[]): boolean {
    return failure === 'connect-failure';
  }

  /** Returns the backend of the client's session, or the choice of the pool's algorithm. */
  protected abstract pick(pool: Pool): Backend | null;

  /** Returns the pool that takes over from a deleted one, or null if the work must fail. */
  protected abstract successorOf(deleted: Pool): Pool | null;

  // ---- choosing ----

  /** Implements `pick` for a pool with affinity. */
  protected pickSession(sessions: Affinity, pool: Pool, spec: AffinitySpec, client: SessionClient): SessionChoice {
    if (this.#sessionWait !== null && this.session?.mustWait) this.#tried = this.#sessionWait.stillFailed(this.#tried);
    const wait = this.canWait ? (this.#sessionWait?.state ?? 'allowed') : undefined;
    const { isSecure, affinityKey, isSplit } = client;
    const choice = (this.session = sessions.choose(pool, spec, { pick: this, isSecure, affinityKey, isSplit, wait }));
    if (choice.mustWait === true && choice.backend !== null) {
      this.waitsForPool = true;
      (this.#sessionWait ??= new SessionWait(this.context, choice.backend)).watch();
    }
    return choice;
  }

  /** Makes the first choice. Returns null if no backend is available. */
  start(pool: Pool): Backend | null {
    this.#pool = pool;
    return this.#choose(false);
  }

  /** Chooses again for work that has reached the front of a queue. */
  chooseFromQueue(): Backend | null {
    return this.#choose(true);
  }

  /** Must be called when the work joins the pool's queue. Returns the limits of its wait. */
  enterQueue({ spec }: Pool, attempt: ObservedAttempt): Pick<UpstreamSpec, 'maxPending' | 'queueTimeoutMs'> {
    const { steering } = this;
    if (this.waitsForSession) {
      steering?.end(false);
      this.queueReason = 'session';
      return SESSION_QUEUE_LIMITS;
    }
    steering?.queued(attempt);
    const isAdaptiveWait = steering !== null && steering.waitKey !== null;
    this.queueReason = isAdaptiveWait ? steering.waitReason : 'max-connections';
    return isAdaptiveWait ? NO_QUEUE_LIMITS : spec.upstream;
  }

  /** Whether the chosen backend was removed, has changed its address or is in maintenance. */
  hasLostBackend(): boolean {
    return stillConfigured(this.#currentPool(), this.#backend) === null;
  }

  /** Keeps the backend for another attempt, or replaces it if it is out of service. Returns false if none is left. */
  keepOrReplace(): boolean {
    return !this.hasLostBackend() || this.#chooseAnother();
  }

  /**
   * Prefers another backend of the same priority, if the retry policy allows it. The busy one has not failed, so it
   * keeps its sessions and hash keys, and the request can return to it if the other one is down.
   */
  leaveBusyBackend(): void {
    const { pool, backend, tried } = this;
    if (pool === null || backend === null || pool.spec.affinity !== null || pool.kind.hashes) return;
    if (!this.#allows(pool.spec.retry, 'connect-failure')) return;
    this.#tried = [...tried, backend];
    this.#chooseAnother(({ spec }) => spec.priority === backend.spec.priority);
    this.#tried = tried;
  }

  /** A queued retry can be left without a backend. Its failure then belongs to the last one that was tried. */
  settle(): void {
    this.#backend ??= this.#tried.at(-1) ?? null;
  }

  // ---- retrying ----

  /** Adds a request to those of which the retry budget allows a fraction. */
  countRequest(): void {
    if (this.#pool !== null) budgetOf(this.#pool).request(this.context.timers.nowMs);
  }

  /** Records that the backend has broken the connection after it may have read the request. */
  noteBroken(): void {
    if (this.#backend !== null) this.#broken = [...this.#broken, this.#backend];
  }

  /** Chooses another backend if the pool's policy allows it. The caller must know that repeating the work is safe. */
  retry(failure: Failure, accepts?: Accepts, cause = String(failure)): boolean {
    const { pool, backend, context } = this;
    if (pool === null || backend === null || this.detouredFrom !== null) return false;
    const policy = pool.latest.spec.retry;
    const isExtra = !this.#allows(policy, failure);
    if (isExtra && !this.#mayFailOver(policy, failure)) return false;
    // A failed connection has put no load on the pool, so it needs no budget.
    const isFree = failure === 'connect-failure';
    if (!isFree && !budgetOf(pool).tryRetry(context.timers.nowMs, policy.budgetRatio, policy.budgetMinCount))
      return false;
    // Another backend would not know the session, so its own gets a second chance after a crash.
    const isKept = failure === 'reset' && this.session?.isHome === true && this.#broken.length === 1;
    if (!isKept) this.#tried = [...this.#tried, backend];
    const isAccepted: Accepts = (other, current) =>
      (!isExtra || other.spec.priority > backend.spec.priority) && accepts?.(other, current) !== false;
    if (!this.#chooseAnother(isAccepted)) return false;
    this.#retriesCount++;
    context.stats.retry(pool.spec.name, cause);
    return true;
  }

  /** Like `retry`, for a request that an adaptive pool takes from a bad backend. It accepts only a good one with room. */
  divert(failure: 'connect-failure' | 'reset'): boolean {
    const { steering, backend, tried } = this;
    if (steering === null || backend === null || !steering.beginDiversion(backend)) return false;
    const isBetter: Accepts = (other) =>
      !this.waitsForPool && other.spec.priority === backend.spec.priority && !steering.shuns(other);
    if (this.retry(failure, isBetter, 'avoided')) return true;
    this.#tried = tried;
    return false;
  }

  /** Continues with a backend from which the request was diverted. */
  returnTo(backend: Backend): void {
    this.#backend = backend;
    this.waitsForPool = false;
  }

  /** Makes one attempt at a given backend, outside the retry policy. If that fails, call {@link endDetour}. */
  beginDetour(pool: Pool, backend: Backend): void {
    if (this.#pool === null || this.#backend === null) return;
    this.context.stats.retry(this.#pool.spec.name, 'other-release');
    this.#detour ??= { pool: this.#pool, backend: this.#backend, visited: [this.#backend], isOver: false };
    this.#detour.visited.push(backend);
    this.steering?.end(false);
    this.steering = this.session = null;
    this.#pool = pool;
    this.#backend = backend;
  }

  /** Returns to the first choice, or to its replacement. Returns false if the work is not on a detour, or has no backend. */
  endDetour(): boolean {
    const detour = this.#detour;
    if (detour === null || detour.isOver) return false;
    detour.isOver = true;
    this.#pool = detour.pool;
    this.#backend = detour.backend;
    return this.keepOrReplace();
  }

  /** Handles an error of a backend's HTTP connections or of their queue. Returns true if there is a backend to try. */
  afterConnectFailure(error: HttpError): boolean {
    const failed = this.#backend;
    // The backend left service while the request was in its queue, which does not count as an attempt.
    if (error === ERROR.noBackend) return this.#chooseAnother();
    if (error === ERROR.queueTimeout)
      return this.retry(
        'connect-failure',
        (other, pool) => other.runtime !== failed?.runtime && (!pool.isFull(other) || this.mayAwaitPermit(other, pool)),
      );
    recordOutcome(this.context, failed, outcomeOf({ phase: 'connect', reason: error.reason }));
    // Each destination has its own supply of ports, so a retry can succeed even if this node had no socket.
    return this.retry('connect-failure');
  }

  /**
   * Work that has timed out in a queue is not queued again, except for the moment that an idle permit needs to come from
   * another node. Returns whether the backend may have one, and limits the wait if so.
   */
  mayAwaitPermit(backend: Backend, pool: Pool): boolean {
    const waitMs = this.waitsForPool ? 0 : idlePermitWaitMs(pool, backend);
    if (waitMs > 0) this.queueLimitMs = waitMs;
    return waitMs > 0;
  }

  /** Begins a new round of attempts, in which the backends that have failed are candidates again. */
  startOver(): void {
    this.#tried = NONE_TRIED;
    this.#retriesCount = 0;
    const backend = this.#choose(false);
    if (backend !== null) this.context.stats.retry(backend.pool, 'connect-failure');
  }

  #allows({ on, attempts }: RetrySpec, failure: Failure): boolean {
    return this.#retriesCount < attempts && this.retriesOn(failure, on);
  }

  /** Primaries that refuse connections can use up all attempts. That must not fail the work beside a working backup. */
  #mayFailOver({ on, attempts }: RetrySpec, failure: Failure): boolean {
    const { pool, backend } = this;
    if (pool === null || backend === null || attempts === 0) return false;
    return (
      failure === 'connect-failure' &&
      this.retriesOn(failure, on) &&
      backend.runtime.suspectUntilMs > this.context.nowMs() &&
      pool.latest.backends.some(({ spec }) => spec.priority > backend.spec.priority)
    );
  }

  /** If there is no acceptable backend, keeps the previous one for the log and returns false. */
  #chooseAnother(accepts?: Accepts): boolean {
    // A request that has crashed two backends would take down the others too.
    const isHarmful = this.#broken.some(({ runtime }) => runtime !== this.#broken[0]?.runtime);
    if (this.detouredFrom !== null || isHarmful) return false;
    const { pool, backend, waitsForPool, permitWait, session } = this;
    const other = this.#choose(false);
    if (other !== null && this.#pool !== null && accepts?.(other, this.#pool) !== false) return true;
    this.#pool = pool;
    this.#backend = backend;
    this.waitsForPool = waitsForPool;
    this.permitWait = permitWait;
    this.session = session;
    return false;
  }

  #choose(isQueued: boolean): Backend | null {
    const pool = this.#currentPool();
    this.waitsForPool = false;
    if (!isQueued) {
      this.permitWait = this.canWait ? null : undefined;
      this.queueLimitMs = Infinity;
    }
    if (pool === null) return (this.#backend = null);
    // A slot that another thread has freed goes to the work that is already waiting for this pool.
    if (!isQueued || pool.waiting !== this.#pool?.waiting) pool.waiting.queue?.serve();
    this.#pool = pool;
    const steering = pool.spec.adaptive === true || this.steering !== null ? this.#steeringFor(pool) : null;
    if (pool.spec.affinity === null) this.session = null;
    this.#backend = this.pick(pool);
    if (this.#backend !== null && !this.waitsForSession && steering?.mustWait(this.#backend) === true)
      this.waitsForPool = true;
    // If no other backend is left, wait in the queue of the last one tried, which may come back within reconnectMs.
    if (this.#backend === null && pool.spec.upstream.reconnectMs > 0 && this.queuesForRestart) {
      this.#backend = stillConfigured(pool, this.#tried.at(-1) ?? null);
      this.#tried = this.#tried.slice(0, -1);
    }
    return this.#backend;
  }

  #steeringFor(pool: Pool): AdaptiveRequest | null {
    const { facts } = this;
    const adaptive = pool.spec.adaptive === true && facts !== null ? adaptivePoolOf(pool, this.context) : null;
    if (this.steering !== null && this.steering.pool === adaptive) return this.steering;
    this.steering?.end(false);
    return (this.steering = adaptive === null || facts === null ? null : new AdaptiveRequest(adaptive, facts));
  }

  /** The pool may have changed while the work waited, and the address of a removed backend may have a new owner. */
  #currentPool(): Pool | null {
    const pool = this.#pool;
    return pool === null ? null : (this.context.table().pools.get(pool.spec.name) ?? this.successorOf(pool));
  }
}

/** Differs from the key of work that waits for this backend. */
const exclusionKey = ({ runtime }: Backend): string => `not ${runtime.key}`;
