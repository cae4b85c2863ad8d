/** Follows one HTTP request in an adaptive pool, and turns its attempts into evidence about backends and flows. */
import { CONDITION, sharedClockMs } from '@flotilla/shared';
import { avoidIfWorse, findFault } from '../routing/avoidance.ts';
import type { Backend } from '../routing/table.ts';
import type { PoolWatch, SweptRequest } from './pool-watch.ts';
import { RequestFlows } from './request-flows.ts';

/** Most servers finish a request even if its connection closes, so a stuck one counts for its flows this much longer. */
const ORPHAN_MS = 10_000;
/** A client that leaves after this part of the late time may have a timeout that hides a hang. */
const SHORT_TIMEOUT_RATIO = 1 / 3;
/** A response is fast within this part of the late time. */
const FAST_RATIO = 0.5;
/** A client that sends FIN only this long after its request has left. One that merely half-closes does so at once. */
const DEPARTED_AFTER_MS = 500;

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
export interface WatchedAttempt {
  /** Tries to send the request to another backend as well. */
  divert(): void;
  /** Ends a request that is still in the queue, because its client has left. */
  drop(): void;
}

export abstract class WatchedRequest implements SweptRequest {
  readonly watch: PoolWatch;
  position = -1;
  protected readonly facts: RequestFacts;
  protected isQueued = false;
  /** The backend whose response head is awaited. */
  #backend: Backend | null = null;
  #attempt: WatchedAttempt | null = null;
  #sentMs = 0;
  #isLate = false;
  #isJudged = false;
  #isStuck = false;
  #hasLeft = false;
  #orphanUntilMs = 0;
  /** A backend that has failed this request. It is blamed unless another one fails it too. */
  #suspect: Backend | null = null;
  #flows: RequestFlows | null = null;

  constructor(watch: PoolWatch, facts: RequestFacts) {
    this.watch = watch;
    this.facts = facts;
  }

  /** True while the request waits only because of its own flow, which says nothing about the pool. */
  protected abstract get isHeld(): boolean;
  /** Is called at each sweep while the request waits for a backend that is late. */
  protected abstract isWorthDiverting(from: Backend, nowMs: number): boolean;
  /** Is called at each sweep while the request is in the queue. */
  protected abstract observeWait(nowMs: number): void;

  protected get flows(): RequestFlows {
    return (this.#flows ??= new RequestFlows(this.watch, this.facts));
  }

  protected get hasDeparted(): boolean {
    const { clientEndedMs, completedMs } = this.facts;
    return clientEndedMs < Infinity && clientEndedMs - completedMs >= DEPARTED_AFTER_MS;
  }

  // ---- events of the request ----

  queued(attempt: WatchedAttempt): void {
    const { watch } = this;
    this.#endWait();
    this.#setQueued(true);
    this.#attempt = attempt;
    watch.add(this);
    watch.startCounting(watch.nowMs);
    this.#count();
  }

  /** `isLate` is for an earlier attempt that is resumed. */
  sent(backend: Backend, attempt: WatchedAttempt, isLate = false): void {
    const { watch } = this;
    const { nowMs } = watch;
    this.#endWait();
    this.#setQueued(false);
    this.#backend = backend;
    this.#attempt = attempt;
    // V8 would allocate memory for a fraction.
    this.#sentMs = Math.floor(nowMs);
    this.#isLate = this.#isJudged = isLate;
    this.#isStuck = false;
    watch.add(this);
    watch.profile.noteAttempt(nowMs);
    watch.checkLoad(backend, nowMs);
    if (watch.isCounting(nowMs)) this.#count();
    else if (watch.takesSample(nowMs)) this.#flows ??= new RequestFlows(watch, this.facts);
  }

  /** Takes a response head, whose outcome has been recorded. Returns true if another backend should confirm a failure. */
  responded(isFailure: boolean): boolean {
    const { watch } = this;
    const backend = this.#backend;
    if (backend === null) return false;
    const { nowMs } = watch;
    const { record } = backend.runtime;
    if (!isFailure && this.#flows === null && this.#suspect === null && record.isUpToDate(this.#sentMs, nowMs)) {
      this.#noteInPool(Math.max(0, this.#waitedMs(nowMs)));
      this.#backend = this.#attempt = null;
      watch.remove(this);
      return false;
    }
    if (sharedClockMs(this.#sentMs) > record.get(CONDITION.newestServedMs))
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
    if (this.position < 0 && this.#suspect === null && brokenAt === null) return;
    if (wasGivenUp && this.position >= 0) this.#abandon();
    this.#endWait();
    this.#setQueued(false);
    if (this.#orphanUntilMs === 0) this.#leaveWatch();
    if (this.#suspect !== null) this.#settleSuspicion(false);
    if (brokenAt !== null) this.#judgeFailure(brokenAt);
  }

  // ---- the sweep ----

  observe(nowMs: number): void {
    const { watch } = this;
    const backend = this.#backend;
    if (this.hasDeparted) this.#noteLeft();
    if (this.isQueued) this.observeWait(nowMs);
    else if (backend !== null) this.#markLate(backend, watch.lateAfterMs, nowMs);
    if (!watch.isCounting(nowMs)) return;
    this.#count();
    if (backend !== null && this.#isLate) this.#isStuck ||= this.#keepsWorker(backend, nowMs) || this.flows.isStuck;
    if (this.#isStuck && !this.isQueued) this.flows.noteStuck(this.#sentMs);
  }

  /**
   * If a good backend has responded to a younger request or check, this one has a worker and is not just in the backlog.
   * That is the fault of its flow only if younger requests of the pool have been fast.
   */
  #keepsWorker({ runtime: { record } }: Backend, nowMs: number): boolean {
    const wasOvertaken = record.get(CONDITION.newestServedMs) > sharedClockMs(this.#sentMs);
    const isException = this.watch.newestFastMs > this.#sentMs;
    return wasOvertaken && isException && !record.isAvoided && this.watch.isStuckAfter(this.#waitedMs(nowMs));
  }

  act(nowMs: number): void {
    const { watch } = this;
    const backend = this.#backend;
    if (this.#orphanUntilMs > 0 && nowMs >= this.#orphanUntilMs) this.#leaveWatch();
    if (this.isQueued) watch.startCounting(nowMs);
    if (this.isQueued && this.hasDeparted) this.#attempt?.drop();
    if (backend === null || !this.#isLate) return;
    if (!this.#isJudged) avoidIfWorse(watch, backend, 'slow', nowMs);
    this.#isJudged ||= backend.runtime.record.isLatenessLasting(nowMs);
    watch.reportStrain(backend, nowMs);
    if (watch.isStuckAfter(this.#waitedMs(nowMs))) watch.noteStuck(backend, nowMs);
    if (this.#hasLeft || !this.isWorthDiverting(backend, nowMs)) return;
    if (!this.facts.isSafe || this.flows.takeDiversion(this.#sentMs)) this.#attempt?.divert();
  }

  // ---- evidence ----

  #served(backend: Backend, nowMs: number): void {
    const { watch } = this;
    const { record } = backend.runtime;
    const waitedMs = Math.max(0, this.#waitedMs(nowMs));
    record.served(nowMs, !this.#isLate);
    this.#noteInPool(waitedMs, record.isAvoided);
    if (record.isAvoided && !this.#isLate && record.passTrial(nowMs))
      watch.report({ pool: backend.pool, backend: backend.id, event: 'recovered' });
    if (this.#flows === null) return;
    this.#flows.noteLatency(waitedMs);
    if (!(this.#isLate && watch.isStuckAfter(waitedMs))) this.#flows.noteTimely(this.#sentMs);
    else if (this.#isStuck && !this.#hasLeft) this.#flows.noteSlow();
  }

  #noteInPool(waitedMs: number, isAvoided = false): void {
    const { watch } = this;
    watch.clientTimeouts.noteServed();
    if (this.#sentMs > watch.newestFastMs && waitedMs < watch.lateAfterMs * FAST_RATIO)
      watch.newestFastMs = this.#sentMs;
    if (!isAvoided) watch.profile.noteLatency(waitedMs);
  }

  /** Returns true if the attempt has just become late. */
  #markLate(backend: Backend, afterMs: number, nowMs: number): boolean {
    if (this.#isLate || this.#waitedMs(nowMs) <= afterMs || !this.facts.isResponseDue) return false;
    const { record } = backend.runtime;
    this.#isLate = true;
    record.late(nowMs);
    record.noteBadClient(this.flows.client);
    if (!record.isAvoided) this.watch.profile.noteBad('slow');
    this.flows.noteLate(backend.slot);
    return true;
  }

  #abandon(): void {
    const { watch } = this;
    const { nowMs } = watch;
    const backend = this.#backend;
    this.#noteLeft();
    if (backend === null) return;
    const { record } = backend.runtime;
    if (watch.isWatched(backend, nowMs)) record.set(CONDITION.abandonedCount, record.get(CONDITION.abandonedCount) + 1);
    // A request that has waited in the queue can lose its client before it is late itself.
    if (watch.isCounting(nowMs) && this.flows.isStuck && watch.admitsOrphan) {
      this.#orphanUntilMs = nowMs + ORPHAN_MS;
      this.#count();
    }
    if (!this.#markLate(backend, watch.lateAfterMs * SHORT_TIMEOUT_RATIO, nowMs)) return;
    avoidIfWorse(watch, backend, 'slow', nowMs);
    watch.reportStrain(backend, nowMs);
  }

  #noteLeft(): void {
    if (this.#hasLeft) return;
    this.#hasLeft = true;
    const { nowMs, clientTimeouts } = this.watch;
    const ageMs = Math.min(nowMs, this.facts.clientEndedMs) - this.facts.arrivedMs;
    // The client of a long poll may leave at any time, which says nothing about its timeout.
    if (!this.isHeld && !(this.#isStuck && this.flows.isMerelySlow)) clientTimeouts.noteLeft(ageMs);
    if (this.#isStuck && !this.isQueued) this.flows.noteGaveUp();
    const record = this.#backend?.runtime.record;
    record?.set(CONDITION.gaveUpMs, sharedClockMs(nowMs));
    record?.set(CONDITION.gaveUpAfterMs, ageMs);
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
    if (!this.#isLate && !this.#hasLeft) this.#judgeFailure(backend);
  }

  #judgeFailure(backend: Backend): void {
    if ((backend.runtime.record.get(CONDITION.failures) & 1) === 0) return;
    this.#noteFailure(backend);
    avoidIfWorse(this.watch, backend, 'errors', this.watch.nowMs);
  }

  #noteFailure({ runtime: { record } }: Backend): void {
    record.noteBadClient(this.flows.client);
    if (!record.isAvoided) this.watch.profile.noteBad('errors');
  }

  // ---- bookkeeping ----

  #waitedMs(nowMs: number): number {
    return nowMs - Math.max(this.#sentMs, this.facts.completedMs);
  }

  #leaveBackend(backend: Backend, nowMs: number): void {
    const { record } = backend.runtime;
    this.#backend = this.#attempt = null;
    if (this.watch.isWatched(backend, nowMs)) record.set(CONDITION.endedCount, record.get(CONDITION.endedCount) + 1);
  }

  #setQueued(isQueued: boolean): void {
    if (isQueued !== this.isQueued) this.watch.waitingCount += isQueued ? 1 : -1;
    this.isQueued = isQueued;
  }

  #count(): void {
    const backend = this.#backend;
    const phase = this.#orphanUntilMs > 0 ? 'orphaned' : backend === null ? 'queued' : 'open';
    if (this.flows.count(phase) && this.#isLate && backend !== null) this.flows.noteLate(backend.slot);
  }

  #leaveWatch(): void {
    this.watch.remove(this);
    this.#flows?.uncount();
  }
}
