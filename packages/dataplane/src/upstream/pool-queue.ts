/**
 * A per-thread queue of requests that have found no backend with room. A backend that becomes free gets the oldest
 * request that can use it. HTTP requests that need a specific backend use `waiting-queue.ts` instead.
 *
 * Requests that can use the same backends form a lane, in which only the first needs to try. Nearly all are in one
 * lane. The others are retries, which exclude a backend, and requests that await the permit of a chosen backend.
 */
import type { UpstreamSpec } from '@flotilla/shared';
import type { Timers } from '../base/timers.ts';
import { ERROR, type HttpError } from '../message/errors.ts';
import { PENDING_DEFAULT_MAX_COUNT, QUEUE_POLL_MS } from '../limits.ts';
import { type QueueDeadline, QueueHead, takeTicket } from '../routing/waiting-order.ts';
import { type CountedQueue, type RequestPath, trackQueue } from './queue-lengths.ts';
import { Sweeper } from './sweeper.ts';

export interface QueuedRequest {
  readonly exchange: RequestPath;
  /** Is the same for requests that can use the same backends, and empty for those that can use any. */
  readonly queueKey: string;
  /** Tries to choose a backend again, which may change the key. Returns false if the request must keep waiting. */
  findBackend(): boolean;
  leaveQueue(): void;
  fail(error: HttpError): void;
}

interface Waiting extends QueueDeadline {
  readonly request: QueuedRequest;
  readonly ticket: number;
  /** The position in the order of arrival. */
  readonly serial: number;
}

class Lane {
  readonly key: string;
  readonly isForOneBackend: boolean;
  readonly head: QueueHead;
  /** Oldest first. */
  waiting = new Map<QueuedRequest, Waiting>();

  constructor(key: string, queue: PoolQueue) {
    this.key = key;
    this.isForOneBackend = queue.isForOneBackend;
    this.head = new QueueHead(this, () => queue.serve());
  }

  get waitingCount(): number {
    return this.waiting.size;
  }

  /** A queue has no empty lanes. */
  get first(): Waiting {
    return this.waiting.values().next().value as Waiting;
  }
}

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
    this.#join({ request, ticket: takeTicket(this.isForOneBackend), serial: this.#addedCount++, deadlineMs });
    trackQueue(this);
    this.#sweeper.after(QUEUE_POLL_MS);
  }

  cancelWaiting(waiting: object): void {
    const request = waiting as QueuedRequest;
    const lane = this.#laneOf.get(request);
    if (lane === undefined) return;
    this.#laneOf.delete(request);
    lane.waiting.delete(request);
    if (lane.waitingCount > 0) return;
    this.#lanes.delete(lane.key);
    lane.head.leave();
  }

  /** Dispatches waiting requests, oldest first, until none of them can use a backend. */
  serve(): void {
    if (this.#isServing || this.#lanes.size === 0) return;
    this.#isServing = true;
    try {
      const blocked = new Set<string>();
      for (let lane = this.#oldest(blocked); lane !== null; lane = this.#oldest(blocked)) {
        const { first } = lane;
        if (lane.head.attempt(first.ticket, () => this.#dispatch(first.request))) continue;
        // A request that has just failed to find a backend shows that its new lane is blocked, but not its old one.
        blocked.add(first.request.queueKey);
        if (first.request.queueKey !== lane.key) this.#move(first, lane);
      }
    } finally {
      this.#isServing = false;
    }
  }

  #oldest(blocked: ReadonlySet<string>): Lane | null {
    let oldest: Lane | null = null;
    for (const lane of this.#lanes.values())
      if (!blocked.has(lane.key) && (oldest === null || lane.first.serial < oldest.first.serial)) oldest = lane;
    return oldest;
  }

  #dispatch(request: QueuedRequest): boolean {
    if (!request.findBackend()) return false;
    const lane = this.#laneOf.get(request);
    // The lane ends only afterwards, because the request needs its ticket to take the connection.
    const isLast = lane?.waitingCount === 1;
    if (isLast) this.#lanes.delete(lane.key);
    lane?.waiting.delete(request);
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
    const lane = this.#lanes.getOrInsertComputed(request.queueKey, (key) => new Lane(key, this));
    lane.waiting.set(request, { ...waiting, pausedMs: lane.head.pausedMs });
    this.#laneOf.set(request, lane);
    lane.head.onAdded();
    return lane;
  }

  #move(waiting: Waiting, from: Lane): void {
    this.cancelWaiting(waiting.request);
    const lane = this.#join({ ...waiting, deadlineMs: from.head.deadlineOf(waiting) });
    lane.waiting = new Map([...lane.waiting].sort(([, a], [, b]) => a.serial - b.serial));
  }

  /** Expires requests, and polls for capacity freed by other threads or by added or recovered backends. */
  #sweep(): void {
    this.serve();
    const { nowMs } = this.#timers;
    for (const { head, waiting } of [...this.#lanes.values()]) {
      head.countPause(nowMs);
      for (const [request, deadline] of waiting) {
        if (!head.hasExpired(deadline, nowMs)) break;
        this.cancelWaiting(request);
        request.fail(ERROR.queueTimeout);
      }
    }
    if (this.#lanes.size > 0) this.#sweeper.after(QUEUE_POLL_MS);
  }
}
