/**
 * The requests of one proxy thread that wait because all backends of their pool are full. The first backend with room takes the
 * oldest. Requests that are tied to one backend wait in its own queue: see `waiting-queue.ts`.
 */
import type { UpstreamSpec } from '@flotilla/shared';
import type { Timers } from '../base/timers.ts';
import { FAULT } from '../http1/faults.ts';
import type { Fault } from '../http1/faults.ts';
import { PENDING_DEFAULT_MAX_COUNT, QUEUE_POLL_MS } from '../limits.ts';
import { Sweeper } from './sweeper.ts';

export interface QueuedRequest {
  /** Chooses a backend again. False if all are still full. */
  findBackend(): boolean;
  leaveQueue(): void;
  fail(fault: Fault): void;
}

export class PoolQueue {
  readonly #timers: Timers;
  readonly #sweeper: Sweeper;
  /** With their deadlines, oldest first. */
  readonly #waiting = new Map<QueuedRequest, number>();
  #isServing = false;

  constructor(timers: Timers) {
    this.#timers = timers;
    this.#sweeper = new Sweeper(timers, () => this.#sweep());
  }

  get waitingCount(): number {
    return this.#waiting.size;
  }

  add(request: QueuedRequest, { maxPending, queueTimeoutMs }: UpstreamSpec, backendCount: number): void {
    if (this.#waiting.size >= (maxPending || PENDING_DEFAULT_MAX_COUNT) * backendCount)
      return request.fail(FAULT.queueFull);
    this.#waiting.set(request, this.#timers.nowMs + queueTimeoutMs);
    this.#sweeper.after(QUEUE_POLL_MS);
  }

  cancelWaiting(request: object): void {
    this.#waiting.delete(request as QueuedRequest);
  }

  /** A backend may have room. */
  serve(): void {
    if (this.#isServing || this.#waiting.size === 0) return;
    this.#isServing = true;
    try {
      for (const request of this.#waiting.keys()) {
        if (!request.findBackend()) break;
        this.#waiting.delete(request);
        request.leaveQueue();
      }
    } finally {
      this.#isServing = false;
    }
  }

  /** Other threads free slots too, and backends are added or come back. */
  #sweep(): void {
    this.serve();
    for (const [request, deadlineMs] of this.#waiting) {
      if (deadlineMs > this.#timers.nowMs) break;
      this.#waiting.delete(request);
      request.fail(FAULT.queueTimeout);
    }
    if (this.#waiting.size > 0) this.#sweeper.after(QUEUE_POLL_MS);
  }
}
