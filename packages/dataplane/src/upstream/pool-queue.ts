/**
 * A per-thread FIFO queue of requests whose pool has no backend with spare capacity. The oldest request goes to the
 * first backend that becomes free. Requests that need a specific backend use `waiting-queue.ts` instead.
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
  /** Tries to choose a backend again. Returns false if all are still full. */
  findBackend(): boolean;
  leaveQueue(): void;
  fail(error: HttpError): void;
}

export class PoolQueue implements CountedQueue {
  readonly isForOneBackend: boolean;
  readonly #timers: Timers;
  readonly #sweeper: Sweeper;
  readonly #head: QueueHead = new QueueHead(this, () => this.serve());
  /** Waiting requests and their deadlines, oldest first. */
  readonly #waiting = new Map<QueuedRequest, QueueDeadline & { readonly ticket: number }>();
  #isServing = false;

  constructor(timers: Timers, isForOneBackend = false) {
    this.isForOneBackend = isForOneBackend;
    this.#timers = timers;
    this.#sweeper = new Sweeper(timers, () => this.#sweep());
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  paths(): Iterable<RequestPath> {
    return this.#waiting.keys().map(({ exchange }) => exchange);
  }

  add(request: QueuedRequest, { maxPending, queueTimeoutMs }: UpstreamSpec, backendCount: number): void {
    if (this.#waiting.size >= (maxPending || PENDING_DEFAULT_MAX_COUNT) * backendCount)
      return request.fail(ERROR.queueFull);
    this.#waiting.set(request, {
      ticket: takeTicket(this.isForOneBackend),
      deadlineMs: this.#timers.nowMs + queueTimeoutMs,
      pausedMs: this.#head.pausedMs,
    });
    this.#head.onAdded();
    trackQueue(this);
    this.#sweeper.after(QUEUE_POLL_MS);
  }

  cancelWaiting(request: object): void {
    this.#waiting.delete(request as QueuedRequest);
    if (this.#waiting.size === 0) this.#head.leave();
  }

  /** Dispatches waiting requests until all backends are full again. */
  serve(): void {
    if (this.#isServing || this.#waiting.size === 0) return;
    this.#isServing = true;
    try {
      for (const [request, { ticket }] of this.#waiting)
        if (!this.#head.attempt(ticket, () => this.#dispatch(request))) return;
      this.#head.leave();
    } finally {
      this.#isServing = false;
    }
  }

  #dispatch(request: QueuedRequest): boolean {
    if (!request.findBackend()) return false;
    this.#waiting.delete(request);
    request.leaveQueue();
    return true;
  }

  /** Expires requests, and polls for capacity freed by other threads or by added or recovered backends. */
  #sweep(): void {
    this.serve();
    const { nowMs } = this.#timers;
    this.#head.countPause(nowMs);
    for (const [request, deadline] of this.#waiting) {
      if (!this.#head.hasExpired(deadline, nowMs)) break;
      this.#waiting.delete(request);
      request.fail(ERROR.queueTimeout);
    }
    if (this.#waiting.size > 0) this.#sweeper.after(QUEUE_POLL_MS);
    else this.#head.leave();
  }
}
