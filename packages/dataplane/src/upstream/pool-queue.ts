/**
 * A per-thread queue of requests that have found no backend with room. A backend that becomes free gets the oldest
 * request that can use it, unless an adaptive pool delays that one. HTTP requests that need a specific backend use `waiting-queue.ts` instead.
 *
 * Requests that can use the same backends form a lane, in which only the first needs to try. Nearly all are in one
 * lane. The others are retries, which exclude a backend, and requests that await the permit of a chosen backend.
 */
import type { UpstreamSpec } from '@flotilla/shared';
import type { Timers } from '../base/timers.ts';
import { ERROR } from '../message/errors.ts';
import { PENDING_DEFAULT_MAX_COUNT, QUEUE_POLL_MS } from '../limits.ts';
import { takeTicket } from '../routing/waiting-order.ts';
import { Lane, precedes, type QueuedRequest, type Turn, type Waiting } from './queue-lane.ts';
import { type CountedQueue, type RequestPath, trackQueue } from './queue-lengths.ts';
import { Sweeper } from './sweeper.ts';

export class PoolQueue implements CountedQueue {
  readonly isForOneBackend: boolean;
  readonly #timers: Timers;
  readonly #sweeper: Sweeper;
  readonly #lanes = new Map<string, Lane>();
  readonly #laneOf = new Map<QueuedRequest, Lane>();
  #addedCount = 0;
  #isServing = false;

  constructor(timers: Timers, isForOneBackend = false) {
    this.isForOneBackend = isForOneBackend;
    this.#timers = timers;
    this.#sweeper = new Sweeper(timers, () => this.#sweep());
  }

  get waitingCount(): number {
    return this.#laneOf.size;
  }

  get isPoolFull(): boolean {
    return this.#lanes.has('');
  }

  paths(): Iterable<RequestPath> {
    return this.#laneOf.keys().map(({ exchange }) => exchange);
  }

  add(request: QueuedRequest, limits: Pick<UpstreamSpec, 'maxPending' | 'queueTimeoutMs'>, backendCount: number): void {
    if (this.waitingCount >= (limits.maxPending || PENDING_DEFAULT_MAX_COUNT) * backendCount)
      return request.fail(ERROR.queueFull);
    const deadlineMs = this.#timers.nowMs + limits.queueTimeoutMs;
    // An adaptive pool compares tickets with the ages of requests, which come from the coarse clock.
    const ticket = takeTicket(this.isForOneBackend, deadlineMs < Infinity ? performance.now() : this.#timers.nowMs);
    this.#join({ request, ticket, serial: this.#addedCount++, deadlineMs });
    trackQueue(this);
    this.#sweeper.after(QUEUE_POLL_MS);
  }

  cancelWaiting(waiting: object): void {
    const request = waiting as QueuedRequest;
    const lane = this.#laneOf.get(request);
    if (lane === undefined) return;
    this.#laneOf.delete(request);
    lane.delete(request);
    if (lane.waitingCount > 0) return;
    this.#lanes.delete(lane.key);
    lane.head.leave();
  }

  /** Dispatches waiting requests in their order, until none of them can use a backend. */
  serve(): void {
    if (this.#isServing || this.#lanes.size === 0) return;
    this.#isServing = true;
    try {
      const blocked = new Set<string>();
      for (let turn = this.#next(blocked); turn !== null; turn = this.#next(blocked)) {
        const { waiting, ticket } = turn;
        const { request } = waiting;
        const lane = this.#laneOf.get(request) as Lane;
        if (lane.head.attempt(ticket, () => this.#dispatch(request))) continue;
        // A request that has just failed to find a backend shows that its new lane is blocked, but not its old one.
        blocked.add(request.queueKey);
        if (request.queueKey !== lane.key) this.#move(waiting, lane);
      }
    } finally {
      this.#isServing = false;
    }
  }

  #next(blocked: ReadonlySet<string>): Turn | null {
    let next: Turn | null = null;
    for (const lane of this.#lanes.values()) {
      const turn = blocked.has(lane.key) ? null : lane.next();
      if (turn !== null && (next === null || precedes(turn, next))) next = turn;
    }
    return next;
  }

  #dispatch(request: QueuedRequest): boolean {
    if (!request.findBackend()) return false;
    const lane = this.#laneOf.get(request);
    // The lane ends only afterwards, because the request needs its ticket to take the connection.
    const isLast = lane?.waitingCount === 1;
    if (isLast) this.#lanes.delete(lane.key);
    lane?.delete(request);
    this.#laneOf.delete(request);
    try {
      request.leaveQueue();
    } finally {
      if (isLast) lane.head.leave();
    }
    return true;
  }

  #join(waiting: Omit<Waiting, 'pausedMs'>): Lane {
    const { request } = waiting;
    const lane = this.#lanes.getOrInsertComputed(
      request.queueKey,
      (key) => new Lane(key, this.isForOneBackend, () => this.serve()),
    );
    lane.add({ ...waiting, pausedMs: lane.head.pausedMs });
    this.#laneOf.set(request, lane);
    lane.head.onAdded();
    return lane;
  }

  #move(waiting: Waiting, from: Lane): void {
    this.cancelWaiting(waiting.request);
    const deadlineMs = from.head.deadlineOf(waiting);
    const lane = this.#join({ ...waiting, deadlineMs });
    // Expiry relies on the order. Requests without a deadline may move by the thousand, and are ordered by their tickets.
    if (deadlineMs < Infinity) lane.sort();
  }

  /** Expires requests, and polls for capacity freed by other threads or by added or recovered backends. */
  #sweep(): void {
    this.serve();
    const { nowMs } = this.#timers;
    for (const lane of [...this.#lanes.values()]) {
      lane.head.countPause(nowMs);
      for (const waiting of lane.values()) {
        if (!lane.head.hasExpired(waiting, nowMs)) break;
        const { request } = waiting;
        this.cancelWaiting(request);
        request.fail(ERROR.queueTimeout);
      }
    }
    if (this.#lanes.size > 0) this.#sweeper.after(QUEUE_POLL_MS);
  }
}
