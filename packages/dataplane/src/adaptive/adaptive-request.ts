/** Chooses among the backends for one HTTP request of an adaptive pool, and decides whether and where it waits in the queue. */
import { CONDITION, limitOf, type QueueReason } from '@flotilla/shared';
import { PENDING_DEFAULT_MAX_COUNT } from '../limits.ts';
import type { Backend, Steering } from '../routing/table.ts';
import { SWEEP_MS } from './adaptive-pool.ts';
import { isAvoided, isComparable, isFailing } from './avoidance.ts';
import { pendingCount } from './backlog.ts';
import { isHeld } from './hanging-class.ts';
import { ObservedRequest } from './observed-request.ts';
import { FLOOR_RATIO, LATE_RATIO, MEMORY_MS, PATIENT_RATIO } from './tuning.ts';

/** Queues order requests by their arrival plus these delays, which are longer than any wait. */
const RISK_DELAY_MS = 2 ** 22;
const RANK_DELAY_MS = 2 ** 24;

type Choose = (skip: (backend: Backend) => boolean) => Backend | null;

export class AdaptiveRequest extends ObservedRequest implements Steering {
  /** While the request must wait: the same text for all that wait for the same thing. Otherwise null. */
  waitKey: string | null = null;
  /** False if the request can use any backend. Otherwise it has a session or a hashed key, and is never steered. */
  #isBound = true;
  #wasDiverted = false;
  #rankedMs = -SWEEP_MS;
  #delayMs = 0;

  // ---- choosing ----

  mayChoose(first: Backend): boolean {
    this.#isBound = false;
    // A request that is held must not ask for room, which would reserve it.
    return (isAvoided(first) || this.#isStalled(first) || this.pool.hasBacklog) && !this.#isClassHeld;
  }

  /** The algorithm's choice stands unless another backend is known to be better. */
  steer(first: Backend, choose: Choose): Backend {
    const { kind } = this;
    const isLimited = this.#limitReason !== null;
    const isFull = (backend: Backend): boolean => isLimited && !this.#hasRoom(backend);
    // Busy peers are still better than one that fails.
    const isCrowded = this.shuns(first) && this.#shunsMost(first);
    const shuns = (backend: Backend): boolean =>
      isCrowded ? this.#avoids(backend) && isFailing(backend) : this.shuns(backend);
    const isTrial = (): boolean => !this.#wasDiverted && this.pool.avoidance.takesTrial(first, kind);
    const isKept = !shuns(first) || (!this.#isStalled(first) && !isFull(first) && isTrial());
    const chosen = isKept ? first : (choose((backend) => shuns(backend) || !isComparable(backend, kind)) ?? first);
    if (!isFull(chosen)) return chosen;
    return choose((backend) => this.#avoids(backend) || !isComparable(backend, kind) || isFull(backend)) ?? chosen;
  }

  shuns(backend: Backend): boolean {
    return this.#avoids(backend) || this.#isStalled(backend);
  }

  /** The few other backends would collapse under all the requests. */
  #shunsMost(first: Backend): boolean {
    const equals = this.pool.pool.equalsOf(first);
    const isShunned = (backend: Backend): boolean => isAvoided(backend) || this.#isStalled(backend);
    return 2 * equals.filter(isShunned).length > equals.length;
  }

  #avoids(backend: Backend): boolean {
    this.pool.review(backend);
    const beginsSession = this.pool.pool.spec.affinity !== null;
    return this.pool.avoidance.appliesTo(backend, this.kind) && (beginsSession || !this.isSparedBy(backend));
  }

  #isStalled({ runtime }: Backend): boolean {
    const untilMs = runtime.record.get(CONDITION.stalledUntilMs);
    return untilMs !== 0 && untilMs > this.pool.nowMs;
  }

  // ---- waiting ----

  /** Sets `waitKey` for the chosen backend. */
  mustWait(backend: Backend): boolean {
    this.waitKey = null;
    if (this.#isClassHeld) return this.#wait('hanging-path', `class ${this.classCell}`);
    const reason = this.#limitReason;
    if (reason === null || this.#hasRoom(backend)) return false;
    this.#reportLimit(backend);
    return this.#wait(reason, this.#isBound ? backend.runtime.key : '');
  }

  #wait(reason: QueueReason, key: string): true {
    this.waitReason = reason;
    this.waitKey = key;
    return true;
  }

  /** Why the limits of the backends apply to this request, or null. A write that waits could be lost with its client. */
  get #limitReason(): QueueReason | null {
    const { pool } = this;
    if (!pool.hasBacklog || this.#isBelowFloor || !this.needsWorker || !this.#mayWait) return null;
    if (!pool.learnsLimit || this.isWrite) return null;
    // A flood of writes would use up the limit, and only the reads would wait.
    if (this.share.areWritesHeavy) return null;
    return this.share.isClientHeavy ? 'heavy-client' : 'overload';
  }

  /** Each request raises the usage by a step, which is large on a quiet node. The floor is for the middle of that step. */
  get #isBelowFloor(): boolean {
    const { usualMs } = this;
    return this.pool.usageRatioWith(usualMs === Infinity ? 0 : usualMs / 2) <= FLOOR_RATIO;
  }

  get #isClassHeld(): boolean {
    const { pool } = this;
    return pool.reservesWorkers && isHeld(pool, this.classCell) && this.#mayWait;
  }

  /** With `maxConnections`, the pool decides who waits. A full queue lets requests pass, because none may be refused. */
  get #mayWait(): boolean {
    const { pool, waitingCount } = this.pool;
    const { maxConnections, maxPending } = pool.spec.upstream;
    return (
      maxConnections === 0 &&
      (this.isQueued || waitingCount < (maxPending || PENDING_DEFAULT_MAX_COUNT) * pool.backends.length)
    );
  }

  /** `isBelow` also orders the queues of all threads. */
  #hasRoom({ runtime }: Backend): boolean {
    const { values } = runtime.record;
    return runtime.isBelow(runtime.inFlight() + limitOf(values) - pendingCount(values));
  }

  #reportLimit({ pool, id, runtime: { record } }: Backend): void {
    const { nowMs } = this.pool;
    if (record.get(CONDITION.overloadedUntilMs) <= nowMs)
      this.pool.report({ pool, backend: id, event: 'overloaded', limit: limitOf(record.values) });
    record.set(CONDITION.overloadedUntilMs, nowMs + MEMORY_MS);
  }

  protected get isHeld(): boolean {
    return this.waitKey !== null && this.waitReason === 'hanging-path';
  }

  /**
   * What to add to the time of arrival. In the order of arrival, a long queue gives each worker a request whose client is
   * about to leave, so such requests let younger ones pass. One that has outlasted the timeout regains its position.
   */
  get queueDelayMs(): number {
    const { threadMs } = this.pool;
    // A queue compares many requests at each turn, so each is ranked only now and then.
    if (threadMs - this.#rankedMs >= SWEEP_MS)
      [this.#rankedMs, this.#delayMs] = [Math.floor(threadMs), this.#findDelayMs()];
    return this.#delayMs;
  }

  #findDelayMs(): number {
    const { threadMs, timeoutMs } = this.pool;
    const ageMs = threadMs - this.facts.arrivedMs;
    // A class with a margin of its own would always be the one that loses.
    const neededMs = Math.min(timeoutMs, LATE_RATIO * this.pool.latencyMs);
    const isAtRisk = ageMs >= timeoutMs - neededMs && ageMs < timeoutMs * PATIENT_RATIO;
    return this.share.rank(this.classCell) * RANK_DELAY_MS + (isAtRisk ? RISK_DELAY_MS + 2 * Math.floor(ageMs) : 0);
  }

  // ---- a second backend ----

  protected mayLeave(backend: Backend): boolean {
    return !this.#isBound && !this.#wasDiverted && this.shuns(backend);
  }

  /** Returns false if the request has nowhere better to go. */
  beginDiversion(from: Backend): boolean {
    const { pool } = this.pool;
    const isBetter = (other: Backend): boolean =>
      other.runtime !== from.runtime && !this.shuns(other) && isComparable(other, this.kind) && !pool.isFull(other);
    return (this.#wasDiverted = pool.equalsOf(from).some(isBetter));
  }
}
