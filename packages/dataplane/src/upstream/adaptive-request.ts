/**
 * Steers one HTTP request of an adaptive pool around backends that serve badly or have no free worker, and gives it its
 * place in the queue.
 */
import { CONDITION } from '@flotilla/shared';
import { RANK, type Rank } from '../balancing/flows.ts';
import { PENDING_DEFAULT_MAX_COUNT } from '../limits.ts';
import type { Backend, Steering } from '../routing/table.ts';
import { WatchedRequest } from './watched-request.ts';

/** A request that cannot be repeated makes a trial only if no other has come for this long. */
const UNSAFE_TRIAL_DELAY_MS = 1_000;
/** Queues order requests by their arrival plus these delays, which are longer than any wait. */
const RISK_DELAY_MS = 2 ** 22;
const RANK_DELAY_MS = 2 ** 24;
const HELD_KEY_PREFIX = 'flow ';

export class AdaptiveRequest extends WatchedRequest implements Steering {
  /** While the request must wait for a worker: the same text for all that wait for the same thing. Otherwise null. */
  waitKey: string | null = null;
  /** False if the request can use any backend. Otherwise it has a session or a hashed key. */
  #isBound = true;
  #wasDiverted = false;

  // ---- choosing ----

  mayChoose(first: Backend): boolean {
    this.#isBound = false;
    // A request that is held must not ask for room, which would reserve it.
    return (this.#isTroubled(first, this.watch.nowMs) || this.isQueued) && this.#heldCell === null;
  }

  /** Waiting for a good backend is better than using a bad one, so that is done only if there is no good one. */
  steer(first: Backend, choose: (skip: (backend: Backend) => boolean) => Backend | null): Backend {
    const { nowMs } = this.watch;
    const isKept = !this.shuns(first) || (this.#mayGo(first, nowMs) && this.#takesTrial(first, nowMs));
    const chosen = isKept ? first : (choose((backend) => this.shuns(backend)) ?? first);
    if (this.#mayGo(chosen, nowMs)) return chosen;
    const isLastResort = !isKept && chosen === first;
    return choose((backend) => (!isLastResort && this.shuns(backend)) || !this.#hasRoom(backend, nowMs)) ?? chosen;
  }

  shuns(backend: Backend): boolean {
    const { watch } = this;
    return watch.avoids(backend, watch.nowMs) || watch.isUnresponsive(backend, watch.nowMs);
  }

  leaves(backend: Backend): boolean {
    return this.#servesNothing(backend) && !this.#takesTrial(backend, this.watch.nowMs);
  }

  /** Sets `waitKey` for the chosen backend. */
  mustWait(backend: Backend): boolean {
    const { watch } = this;
    const { nowMs } = watch;
    this.waitKey = null;
    if (!this.#isTroubled(backend, nowMs) && !watch.isCounting(nowMs)) return false;
    if (!this.#mayWait) return false;
    const held = this.#heldCell;
    if (held !== null) this.waitKey = `${HELD_KEY_PREFIX}${held}`;
    else if (!this.#mayGo(backend, nowMs)) this.waitKey = this.#isBound ? backend.runtime.key : '';
    return this.waitKey !== null;
  }

  /** With `maxConnections`, the pool decides who waits. A full queue lets requests pass, because none may be refused. */
  get #mayWait(): boolean {
    const { pool, waitingCount } = this.watch;
    const { maxConnections, maxPending } = pool.spec.upstream;
    return (
      maxConnections === 0 &&
      (this.isQueued || waitingCount < (maxPending || PENDING_DEFAULT_MAX_COUNT) * pool.backends.length)
    );
  }

  get #heldCell(): number | null {
    return this.#mayWait ? this.flows.heldCell(this.watch.nowMs - this.facts.arrivedMs) : null;
  }

  /** Returns true if a backend is avoided or limited. The flows are counted then. */
  #isTroubled(backend: Backend, nowMs: number): boolean {
    const { watch } = this;
    const { record } = backend.runtime;
    if (record.isCalm || (!record.isAvoided && watch.limitOf(backend, nowMs) === 0)) return false;
    watch.startCounting(nowMs);
    return true;
  }

  /**
   * Unless the pool is overloaded, a request is limited only if it is part of a flood. A slow
   * dependency also delays checks and piles up requests, and a limit would then do harm.
   */
  #mayGo(backend: Backend, nowMs: number): boolean {
    const { watch } = this;
    if (watch.limitOf(backend, nowMs) === 0) return !this.isQueued || this.#hasRoom(backend, nowMs);
    const isLimited =
      backend.runtime.record.get(CONDITION.isLimitForAll) !== 0 || (watch.hasSurged && this.#rank !== RANK.light);
    return !isLimited || this.#hasRoom(backend, nowMs);
  }

  #hasRoom(backend: Backend, nowMs: number): boolean {
    const { watch } = this;
    if (watch.pool.spec.upstream.maxConnections > 0) return true;
    const rank = this.#rank;
    // A popular path can be heavy by chance, but a flood begins with a surge.
    const isOrdinary = (rank === RANK.light || (rank === RANK.heavyTarget && !watch.hasSurged)) && !this.flows.isStuck;
    return watch.hasKnownRoom(backend, rank === RANK.light, isOrdinary ? nowMs - this.facts.arrivedMs : 0, nowMs);
  }

  #servesNothing(backend: Backend): boolean {
    const { watch } = this;
    const { nowMs } = watch;
    if (!watch.avoids(backend, nowMs)) return false;
    return backend.runtime.record.servesNothing(nowMs, watch.isUnresponsive(backend, nowMs));
  }

  /** A trial may hang, so the next one is postponed before its result is known. */
  #takesTrial(backend: Backend, nowMs: number): boolean {
    const { record } = backend.runtime;
    if (!record.isAvoided || this.#wasDiverted || this.watch.isUnresponsive(backend, nowMs)) return false;
    // A slow backend that is idle is worth a try for a request that would otherwise wait.
    const isSpare = this.isQueued && record.avoidReason(nowMs) === 'slow' && backend.runtime.inFlight() === 0;
    const dueAfterMs = this.facts.isSafe ? (isSpare ? -Infinity : 0) : UNSAFE_TRIAL_DELAY_MS;
    if (record.trialOverdueMs(nowMs) < dueAfterMs) return false;
    record.postponeTrial(nowMs);
    return true;
  }

  // ---- a second backend ----

  protected isWorthDiverting(from: Backend, nowMs: number): boolean {
    return this.#isTroubled(from, nowMs) && !this.#wasDiverted && this.shuns(from);
  }

  /** Returns false if the request has been diverted before, or has nowhere better to go. */
  beginDiversion(from: Backend): boolean {
    if (this.#wasDiverted || (this.#isBound && !this.#servesNothing(from))) return false;
    const { pool, nowMs } = this.watch;
    const isBetter = (other: Backend): boolean =>
      other.runtime !== from.runtime && !this.shuns(other) && this.#mayGo(other, nowMs) && !pool.isFull(other);
    return (this.#wasDiverted = pool.equalsOf(from).some(isBetter));
  }

  // ---- the queue ----

  /** What to add to the time of arrival. Among the requests at risk, the youngest has the best chance. */
  get queueDelayMs(): number {
    const { nowMs, clientTimeouts } = this.watch;
    const ageMs = nowMs - this.facts.arrivedMs;
    const riskDelayMs = clientTimeouts.isAtRisk(ageMs, nowMs) ? RISK_DELAY_MS + 2 * Math.floor(ageMs) : 0;
    return this.#rank * RANK_DELAY_MS + riskDelayMs;
  }

  protected get isHeld(): boolean {
    return this.waitKey?.startsWith(HELD_KEY_PREFIX) === true;
  }

  protected observeWait(nowMs: number): void {
    const rank = this.#rank;
    this.watch.noteWait(nowMs - this.facts.arrivedMs, !this.isHeld && rank === RANK.light, nowMs);
    if (!this.isHeld && rank !== RANK.light && rank !== RANK.departed) this.watch.noteFlood(nowMs);
  }

  get #rank(): Rank {
    return this.hasDeparted ? RANK.departed : this.flows.rank;
  }
}
