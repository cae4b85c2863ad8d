/**
 * Requests that are tied to one backend, and wait because it is full or is not there for a moment: bounded in number and in time, first
 * come, first served. They go before those in the queue of the pool, which have a choice.
 */
import type { Timers } from '../base/timers.ts';
import { FAULT } from '../http1/faults.ts';
import { PENDING_DEFAULT_MAX_COUNT, QUEUE_POLL_MS } from '../limits.ts';
import type { BackendRuntime } from '../routing/table.ts';
import { Comeback } from './comeback.ts';
import type { PoolSettings } from './pool-settings.ts';
import { Sweeper } from './sweeper.ts';
import type { UpstreamUser } from './user.ts';

interface Waiting {
  readonly user: UpstreamUser;
  readonly deadlineMs: number;
}

export interface QueueSurroundings {
  readonly host: string;
  readonly port: number;
  readonly runtime: BackendRuntime;
  readonly timers: Timers;
  /** Gives a connection to a user whose turn it is. */
  serve(user: UpstreamUser): void;
}

export class WaitingQueue {
  readonly #settings: PoolSettings;
  readonly #around: QueueSurroundings;
  readonly #waiting: Waiting[] = [];
  readonly #sweeper: Sweeper;
  readonly #comeback: Comeback;

  constructor(settings: PoolSettings, around: QueueSurroundings) {
    this.#settings = settings;
    this.#around = around;
    this.#sweeper = new Sweeper(around.timers, () => this.#sweep());
    this.#comeback = new Comeback(around, around.timers, () => this.serve());
  }

  get length(): number {
    return this.#waiting.length;
  }

  /** Whether the backend takes one more now; else the user waits, or was refused and told so. */
  admits(user: UpstreamUser): boolean {
    if (this.#hasRoom()) return true;
    const { maxPending, queueTimeoutMs } = this.#settings.spec;
    const max = maxPending === 0 ? PENDING_DEFAULT_MAX_COUNT : maxPending;
    if (this.#waiting.length >= max) {
      user.connectFailed(FAULT.queueFull);
      return false;
    }
    this.#waiting.push({ user, deadlineMs: this.#around.timers.nowMs + queueTimeoutMs });
    this.#sweepSoon();
    return false;
  }

  cancel(user: UpstreamUser): void {
    const at = this.#waiting.findIndex((waiting) => waiting.user === user);
    if (at >= 0) this.#waiting.splice(at, 1);
  }

  /** Something was given back. */
  serve(): void {
    while (this.#waiting.length > 0 && this.#hasRoom()) this.#around.serve((this.#waiting.shift() as Waiting).user);
    this.#around.runtime.waiting.queue?.serve();
  }

  /** By a connection that could not be made, before its user is told. */
  refused(): void {
    this.#comeback.refused(this.#settings.spec.reconnectMs);
  }

  reached(): void {
    this.#comeback.reached();
  }

  #hasRoom(): boolean {
    if (this.#comeback.isAwaited) return false;
    const { maxConnections } = this.#settings.spec;
    return maxConnections === 0 || this.#around.runtime.inFlight() < maxConnections;
  }

  #sweepSoon(): void {
    this.#sweeper.after(QUEUE_POLL_MS);
  }

  #sweep(): void {
    // Other threads of the node may have given slots back.
    this.serve();
    const { nowMs } = this.#around.timers;
    while (this.#waiting.length > 0 && (this.#waiting[0] as Waiting).deadlineMs <= nowMs)
      (this.#waiting.shift() as Waiting).user.connectFailed(FAULT.queueTimeout);
    if (this.#waiting.length > 0) this.#sweepSoon();
  }
}
