/**
 * A FIFO queue of requests that need one specific backend, which is full or briefly unreachable. Its length and waiting
 * time are bounded. These requests have priority over those in the pool's queue, which can use any backend.
 */
import { ERROR } from '../message/errors.ts';
import { PENDING_DEFAULT_MAX_COUNT, QUEUE_POLL_MS } from '../limits.ts';
import { type QueueDeadline, QueueHead, takeTicket } from '../routing/waiting-order.ts';
import { ReconnectProbe } from './reconnect-probe.ts';
import type { PoolSettings, UpstreamPoolOptions } from './pool-settings.ts';
import { type CountedQueue, type RequestPath, trackQueue } from './queue-lengths.ts';
import { Sweeper } from './sweeper.ts';
import type { UpstreamUser } from './user.ts';

interface Waiting extends QueueDeadline {
  readonly user: UpstreamUser;
  readonly ticket: number;
}

export interface WaitingQueueOptions extends UpstreamPoolOptions {
  /** Assigns a connection to a user that has reached the front of the queue, and already counts as in flight. */
  serve(user: UpstreamUser): void;
}

export class WaitingQueue implements CountedQueue {
  readonly isForOneBackend = true;
  readonly #settings: PoolSettings;
  readonly #options: WaitingQueueOptions;
  readonly #waiting: Waiting[] = [];
  readonly #sweeper: Sweeper;
  readonly #head: QueueHead = new QueueHead(this, () => this.serve());
  readonly #reconnectProbe: ReconnectProbe;

  constructor(settings: PoolSettings, options: WaitingQueueOptions) {
    this.#settings = settings;
    this.#options = options;
    this.#sweeper = new Sweeper(options.timers, () => this.#sweep());
    this.#reconnectProbe = new ReconnectProbe(options, options.timers, () => this.serve());
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  paths(): Iterable<RequestPath> {
    return this.#waiting.map(({ user }) => user.exchange);
  }

  /** Counts the user as in flight if the backend has capacity. Otherwise queues it, or fails it if the queue is full. */
  admits(user: UpstreamUser): boolean {
    if (this.#reserve()) return true;
    const { maxPending, queueTimeoutMs } = this.#settings.spec;
    const max = maxPending === 0 ? PENDING_DEFAULT_MAX_COUNT : maxPending;
    if (this.#waiting.length >= max) {
      user.connectFailed(ERROR.queueFull);
      return false;
    }
    this.#waiting.push({
      user,
      ticket: takeTicket(true),
      deadlineMs: this.#options.timers.nowMs + Math.min(queueTimeoutMs, user.queueLimitMs ?? Infinity),
      pausedMs: this.#head.pausedMs,
    });
    this.#head.onAdded();
    trackQueue(this);
    this.#sweepSoon();
    return false;
  }

  cancel(user: UpstreamUser): void {
    const index = this.#waiting.findIndex((waiting) => waiting.user === user);
    if (index >= 0) this.#waiting.splice(index, 1);
    if (this.#waiting.length === 0) this.#head.leave();
  }

  /** Dispatches waiting requests while the backend has capacity, and then lets the pool's queue proceed. */
  serve(): void {
    if (this.#waiting.length > 0) this.#dispatch();
    this.#options.runtime.waiting.queue?.serve();
  }

  /** Called when a connection attempt fails, before its user is notified. */
  refused(): void {
    this.#reconnectProbe.refused(this.#settings.spec.reconnectMs);
  }

  reached(): void {
    this.#reconnectProbe.reached();
  }

  #dispatch(): void {
    while (this.#waiting.length > 0) {
      const { user, ticket } = this.#waiting[0] as Waiting;
      const hasLostBackend = user.hasLostBackend();
      if (!hasLostBackend && !this.#head.attempt(ticket, () => this.#reserve())) return;
      this.#waiting.shift();
      if (hasLostBackend) user.connectFailed(ERROR.noBackend);
      else this.#options.serve(user);
    }
    this.#head.leave();
  }

  #reserve(): boolean {
    const { spec } = this.#settings;
    return (spec.reconnectMs === 0 || !this.#reconnectProbe.isWaiting) && this.#options.runtime.tryBegin(spec);
  }

  #sweepSoon(): void {
    this.#sweeper.after(QUEUE_POLL_MS);
  }

  #sweep(): void {
    // Other threads of the node may have freed slots.
    this.serve();
    const { nowMs } = this.#options.timers;
    this.#head.countPause(nowMs);
    while (this.#waiting.length > 0 && this.#head.hasExpired(this.#waiting[0] as Waiting, nowMs))
      (this.#waiting.shift() as Waiting).user.connectFailed(ERROR.queueTimeout);
    if (this.#waiting.length > 0) this.#sweepSoon();
    else this.#head.leave();
  }
}
