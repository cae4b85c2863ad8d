/**
 * One HTTP request in an adaptive pool. It steers the request around backends that serve badly or have no free worker,
 * gives it its place in the queue, and turns its attempts into evidence about backends and flows.
 */
import { CONDITION, sharedClockMs } from '@flotilla/shared';
import { type Cells, cellsOf, clientCell, type Fairness, RANK, type Rank } from '../balancing/flows.ts';
import { GAVE_UP_AFTER_MS, PENDING_DEFAULT_MAX_COUNT } from '../limits.ts';
import { clientNetwork } from '../routing/address.ts';
import { avoidIfWorse, findFault } from '../routing/avoidance.ts';
import type { Backend, Steering } from '../routing/table.ts';
import type { PoolWatch, WatchedRequest } from './pool-watch.ts';

/** A late request that has kept its worker for this long is stuck. */
const STUCK_MS = 1_500;
/** A client that sends FIN only after this time has left. One that merely half-closes does so at once. */
const DEPARTED_AFTER_MS = 500;
/** A request that cannot be repeated makes a trial only if no other has come for this long. */
const UNSAFE_TRIAL_DELAY_MS = 1_000;
/** Queues order requests by their arrival plus these delays, which are longer than any wait. */
const RISK_DELAY_MS = 2 ** 22;
const RANK_DELAY_MS = 2 ** 24;

/** What the policy needs to know of a request. Times are those of the coarse clock. */
export interface RequestFacts {
  readonly clientIp: string;
  readonly host: string;
  readonly path: string;
  readonly arrivedMs: number;
  /** True if the request has no effect and no body, so that two backends may get it. */
  readonly isSafe: boolean;
  /** When the backend had the whole request. Infinity before that. */
  readonly completedMs: number;
  /** False for a request whose response may begin at any time, such as an event stream. */
  readonly isResponseDue: boolean;
  /** When the client sent FIN, or Infinity. */
  readonly clientEndedMs: number;
}

/** The attempt of a request. */
export interface Divertible {
  /** Tries to send the request to another backend as well. */
  divert(): void;
}

export class AdaptiveRequest implements Steering, WatchedRequest {
  readonly watch: PoolWatch;
  position = -1;
  /** While the request must wait for a worker: the same text for all that wait for the same thing. Otherwise null. */
  waitKey: string | null = null;
  readonly #facts: RequestFacts;
  /** False if the request can use any backend. Otherwise it has a session or a hashed key. */
  #isBound = true;
  #isQueued = false;
  /** The backend whose response head is awaited. */
  #backend: Backend | null = null;
  #attempt: Divertible | null = null;
  #sentMs = 0;
  #isLate = false;
  #isJudged = false;
  #wasDiverted = false;
  #hasLeft = false;
  /** A backend that has failed this request. It is blamed unless another one fails it too. */
  #suspect: Backend | null = null;
  #cells: Cells | null = null;
  /** Where and in which epoch the request is counted, and how. */
  #counted: { readonly fairness: Fairness; readonly epoch: number; readonly isOpen: boolean } | null = null;

  constructor(watch: PoolWatch, facts: RequestFacts) {
    this.watch = watch;
    this.#facts = facts;
  }

  // ---- choosing ----

  steer(first: Backend, choose: (skip: (backend: Backend) => boolean) => Backend | null): Backend {
    const { nowMs } = this.watch;
    const hasRoom = (backend: Backend): boolean => this.#hasRoom(backend, nowMs);
    if (this.shuns(first) ? hasRoom(first) && this.#takesTrial(first, nowMs) : hasRoom(first)) return first;
    const best = choose((backend) => this.shuns(backend) || !hasRoom(backend));
    if (best !== null) return best;
    // Waiting for a good backend is better than using a bad one.
    if (!this.shuns(first)) return first;
    return choose((backend) => this.shuns(backend)) ?? choose((backend) => !hasRoom(backend)) ?? first;
  }

  mayChoose(first: Backend): boolean {
    this.#isBound = false;
    return this.#isTroubled(first, this.watch.nowMs);
  }

  shuns(backend: Backend): boolean {
    const { watch } = this;
    return watch.avoids(backend, watch.nowMs) || watch.isUnresponsive(backend, watch.nowMs);
  }

  leaves(backend: Backend): boolean {
    const { watch } = this;
    return this.#servesNothing(backend) && !this.#takesTrial(backend, watch.nowMs);
  }

  /** Sets `waitKey` for the chosen backend. A full queue lets further requests pass, because none may be refused. */
  mustWait(backend: Backend): boolean {
    const { watch } = this;
    const { nowMs } = watch;
    this.waitKey = null;
    if (!this.#isTroubled(backend, nowMs) && !watch.isCounting(nowMs)) return false;
    const { spec, backends } = watch.pool;
    const { maxConnections, maxPending } = spec.upstream;
    const isQueueFull = watch.waitingCount >= (maxPending || PENDING_DEFAULT_MAX_COUNT) * backends.length;
    if (maxConnections > 0 || (isQueueFull && !this.#isQueued)) return false;
    const held = watch.fairness.heldCell(this.#flowCells(), watch.isTight, sharedClockMs(nowMs));
    if (held !== null) this.waitKey = `flow ${held}`;
    else if (!this.#hasRoom(backend, nowMs)) this.waitKey = this.#isBound ? backend.runtime.key : '';
    return this.waitKey !== null;
  }

  /** Returns true if a backend needs more than the algorithm's choice. Counts flows if it is avoided or limited. */
  #isTroubled(backend: Backend, nowMs: number): boolean {
    const { watch } = this;
    if (!backend.runtime.record.isAvoided && watch.limitOf(backend, nowMs) === 0) return false;
    watch.startCounting(nowMs);
    return true;
  }

  #hasRoom(backend: Backend, nowMs: number): boolean {
    const { runtime } = backend;
    const limit = this.watch.limitOf(backend, nowMs);
    if (limit === 0 || this.watch.pool.spec.upstream.maxConnections > 0) return true;
    const isExempt = runtime.record.get(CONDITION.isLimitForAll) === 0 && this.#rank(nowMs) === RANK.light;
    return isExempt || runtime.isBelow(limit);
  }

  #servesNothing(backend: Backend): boolean {
    const { watch } = this;
    const { nowMs } = watch;
    return (
      watch.avoids(backend, nowMs) && backend.runtime.record.servesNothing(nowMs, watch.isUnresponsive(backend, nowMs))
    );
  }

  /** A trial may hang, so the next one is postponed before its result is known. */
  #takesTrial(backend: Backend, nowMs: number): boolean {
    const { record } = backend.runtime;
    if (!record.isAvoided || this.#wasDiverted || this.watch.isUnresponsive(backend, nowMs)) return false;
    if (record.trialOverdueMs(nowMs) < (this.#facts.isSafe ? 0 : UNSAFE_TRIAL_DELAY_MS)) return false;
    record.postponeTrial(nowMs);
    return true;
  }

  /** Returns false if the request has been diverted before, or has nowhere better to go. */
  beginDiversion(from: Backend): boolean {
    if (this.#wasDiverted || (this.#isBound && !this.#servesNothing(from))) return false;
    const { pool, nowMs } = this.watch;
    const isBetter = (other: Backend): boolean =>
      other.runtime !== from.runtime && !this.shuns(other) && this.#hasRoom(other, nowMs) && !pool.isFull(other);
    return (this.#wasDiverted = pool.equalsOf(from).some(isBetter));
  }

  // ---- the queue ----

  queued(): void {
    const { watch } = this;
    this.#endWait();
    this.#setQueued(true);
    watch.add(this);
    watch.startCounting(watch.nowMs);
    this.#count();
  }

  /** What to add to the time of arrival. Among the requests at risk, the youngest has the best chance. */
  get queueDelayMs(): number {
    const { nowMs, clientTimeouts } = this.watch;
    const ageMs = nowMs - this.#facts.arrivedMs;
    const riskDelayMs = clientTimeouts.isAtRisk(ageMs, nowMs) ? RISK_DELAY_MS + 2 * Math.floor(ageMs) : 0;
    return this.#rank(nowMs) * RANK_DELAY_MS + riskDelayMs;
  }

  #rank(nowMs: number): Rank {
    return this.#hasDeparted ? RANK.departed : this.watch.fairness.rank(this.#flowCells(), sharedClockMs(nowMs));
  }

  get #hasDeparted(): boolean {
    const { clientEndedMs, arrivedMs } = this.#facts;
    return clientEndedMs < Infinity && clientEndedMs - arrivedMs >= DEPARTED_AFTER_MS;
  }

  #setQueued(isQueued: boolean): void {
    if (isQueued !== this.#isQueued) this.watch.waitingCount += isQueued ? 1 : -1;
    this.#isQueued = isQueued;
  }

  // ---- attempts ----

  /** `isLate` is for an earlier attempt that is resumed. */
  sent(backend: Backend, attempt: Divertible, isLate = false): void {
    const { watch } = this;
    const { nowMs } = watch;
    this.#endWait();
    this.#setQueued(false);
    this.#backend = backend;
    this.#attempt = attempt;
    // V8 would allocate memory for a fraction.
    this.#sentMs = Math.floor(nowMs);
    this.#isLate = this.#isJudged = isLate;
    watch.add(this);
    watch.profile.noteAttempt(nowMs);
    watch.checkLoad(backend, nowMs);
    if (watch.isCounting(nowMs)) this.#count();
    else if (watch.sampledMs !== nowMs) {
      // A flood must find the other flows already known, and one request per tick of the clock is enough for that.
      watch.sampledMs = nowMs;
      this.#flowCells();
    }
  }

  /** Takes a response head, whose outcome has been recorded. Returns true if another backend should confirm a failure. */
  responded(isFailure: boolean): boolean {
    const { watch } = this;
    const backend = this.#backend;
    if (backend === null) return false;
    const { nowMs } = watch;
    const { record } = backend.runtime;
    if (watch.isWatched(backend, nowMs) && sharedClockMs(this.#sentMs) > record.get(CONDITION.newestServedMs))
      record.set(CONDITION.newestServedMs, sharedClockMs(this.#sentMs));
    if (!isFailure) this.#served(backend, nowMs);
    this.#leaveBackend(backend, nowMs);
    this.#leaveWatch();
    if (this.#suspect !== null) this.#settleSuspicion(isFailure);
    else if (isFailure) {
      this.#noteFailure(backend);
      if (record.isAvoided || findFault(watch, backend, 'errors', nowMs) !== null) this.#suspect = backend;
    }
    return this.#suspect !== null;
  }

  /** `brokenAt` is the backend whose response has failed after its head. */
  end(wasGivenUp: boolean, brokenAt: Backend | null): void {
    if (wasGivenUp && this.position >= 0) this.#noteLeft();
    this.#endWait();
    this.#setQueued(false);
    this.#leaveWatch();
    if (this.#suspect !== null) this.#settleSuspicion(false);
    if (brokenAt !== null) this.#judgeFailure(brokenAt);
  }

  #served(backend: Backend, nowMs: number): void {
    const { watch } = this;
    const { record } = backend.runtime;
    record.served(nowMs, !this.#isLate);
    watch.clientTimeouts.noteServed();
    if (!this.#isLate && this.#counted !== null) this.#counted.fairness.noteTimely(this.#flowCells());
    if (!record.isAvoided) watch.profile.noteLatency(Math.max(0, this.#waitedMs(nowMs)));
    else if (!this.#isLate && record.passTrial(nowMs))
      watch.report({ pool: backend.pool, backend: backend.id, event: 'recovered' });
  }

  #settleSuspicion(hasFailedAgain: boolean): void {
    const suspect = this.#suspect as Backend;
    this.#suspect = null;
    if (hasFailedAgain) suspect.runtime.record.excuse();
    else avoidIfWorse(this.watch, suspect, 'errors', this.watch.nowMs);
  }

  /** Ends an attempt that has got no response head. */
  #endWait(): void {
    const backend = this.#backend;
    if (backend === null) return;
    this.#leaveBackend(backend, this.watch.nowMs);
    if (!this.#isLate) this.#judgeFailure(backend);
  }

  #judgeFailure(backend: Backend): void {
    if ((backend.runtime.record.get(CONDITION.failures) & 1) === 0) return;
    this.#noteFailure(backend);
    avoidIfWorse(this.watch, backend, 'errors', this.watch.nowMs);
  }

  #noteFailure({ runtime: { record } }: Backend): void {
    record.noteBadClient(clientCell(this.#flowCells()) + 1);
    if (!record.isAvoided) this.watch.profile.noteBad('errors');
  }

  #leaveBackend(backend: Backend, nowMs: number): void {
    const { record } = backend.runtime;
    this.#backend = this.#attempt = null;
    if (this.watch.isWatched(backend, nowMs)) record.set(CONDITION.endedCount, record.get(CONDITION.endedCount) + 1);
  }

  #noteLeft(): void {
    if (this.#hasLeft) return;
    this.#hasLeft = true;
    const { nowMs, clientTimeouts } = this.watch;
    const ageMs = Math.min(nowMs, this.#facts.clientEndedMs) - this.#facts.arrivedMs;
    // A client that gives up on a path that hangs says nothing about the length of the queue.
    if (this.waitKey?.startsWith('flow') !== true) clientTimeouts.noteLeft(ageMs, nowMs);
    if (ageMs >= GAVE_UP_AFTER_MS) this.#backend?.runtime.record.set(CONDITION.gaveUpMs, sharedClockMs(nowMs));
  }

  #waitedMs(nowMs: number): number {
    return nowMs - Math.max(this.#sentMs, this.#facts.completedMs);
  }

  // ---- the sweep ----

  observe(nowMs: number): void {
    const { watch } = this;
    const backend = this.#backend;
    if (this.#hasDeparted) this.#noteLeft();
    if (backend === null) {
      const isLong = this.waitKey?.startsWith('flow') !== true && nowMs - this.#facts.arrivedMs > watch.lateAfterMs;
      if (isLong && this.#rank(nowMs) === RANK.light) watch.noteLongWait(nowMs);
    } else if (!this.#isLate && this.#waitedMs(nowMs) > watch.lateAfterMs && this.#facts.isResponseDue) {
      const { record } = backend.runtime;
      this.#isLate = true;
      record.late(nowMs);
      record.noteBadClient(clientCell(this.#flowCells()) + 1);
      if (!record.isAvoided) watch.profile.noteBad('slow');
      this.#counted?.fairness.noteLate(this.#flowCells(), backend.slot);
    }
    if (!watch.isCounting(nowMs)) return;
    this.#count();
    if (backend !== null && this.#isLate && this.#waitedMs(nowMs) >= STUCK_MS)
      watch.fairness.noteStuck(this.#flowCells(), sharedClockMs(nowMs));
  }

  act(nowMs: number): void {
    const { watch } = this;
    const backend = this.#backend;
    if (this.#isQueued) watch.startCounting(nowMs);
    if (backend === null || !this.#isLate) return;
    if (!this.#isJudged) avoidIfWorse(watch, backend, 'slow', nowMs);
    this.#isJudged = true;
    watch.reportStrain(backend, nowMs);
    if (this.#wasDiverted || this.#hasLeft || !this.#isTroubled(backend, nowMs) || !this.shuns(backend)) return;
    if (!watch.fairness.isLateEverywhere(this.#flowCells())) this.#attempt?.divert();
  }

  // ---- flows ----

  #flowCells(): Cells {
    if (this.#cells !== null) return this.#cells;
    const { clientIp, host, path } = this.#facts;
    const { pool, recentFlows, nowMs } = this.watch;
    this.#cells = cellsOf({ pool: pool.spec.name, client: clientNetwork(clientIp), host, path });
    recentFlows.note(this.#cells, sharedClockMs(nowMs));
    return this.#cells;
  }

  #count(): void {
    const { fairness } = this.watch;
    const backend = this.#backend;
    const isOpen = backend !== null;
    const counted = this.#counted;
    if (counted?.fairness === fairness && counted.epoch === fairness.table.epoch && counted.isOpen === isOpen) return;
    this.#uncount();
    const cells = this.#flowCells();
    this.#counted = { fairness, epoch: fairness.table.epoch, isOpen };
    fairness.count(cells, 'present', 1);
    if (isOpen) fairness.count(cells, 'open', 1);
    if (isOpen && this.#isLate) fairness.noteLate(cells, backend.slot);
  }

  #uncount(): void {
    const counted = this.#counted;
    this.#counted = null;
    if (counted === null || counted.epoch !== counted.fairness.table.epoch) return;
    counted.fairness.count(this.#flowCells(), 'present', -1);
    if (counted.isOpen) counted.fairness.count(this.#flowCells(), 'open', -1);
  }

  #leaveWatch(): void {
    this.watch.remove(this);
    if (this.#counted !== null) this.#uncount();
  }
}
