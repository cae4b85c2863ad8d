/**
 * The single timer that drives a node. It detects event loop stalls and reports them before the time event. The time
 * event is deferred by one `immediate`, so that heartbeats waiting in the sockets are read first. Otherwise a 300 ms
 * stall would start an election against a healthy leader.
 */
import { HOUSEKEEPING_EVERY_MS } from './limits.ts';
import type { Clock, TimerHandle } from './ports.ts';

export interface TickerHandlers {
  /** Called if the timer fired `gapMs` late because the event loop was blocked. */
  readonly onStall: (gapMs: number) => void;
  /** Called when the wake-up time that the core requested has been reached. */
  readonly onTime: () => void;
  /** Called every HOUSEKEEPING_EVERY_MS to check deadlines, retries and the disk. */
  readonly onHousekeeping: () => void;
}

export class Ticker {
  readonly #clock: Clock;
  readonly #handlers: TickerHandlers;
  readonly #stallMs: number;
  #timer: TimerHandle | null = null;
  /** When the pending timer is due. */
  #dueMs = 0;
  #wakeAtMs = Infinity;
  #housekeepingAtMs = 0;
  #running = false;

  constructor(clock: Clock, stallMs: number, handlers: TickerHandlers) {
    this.#clock = clock;
    this.#stallMs = stallMs;
    this.#handlers = handlers;
  }

  start(): void {
    this.#running = true;
    this.#housekeepingAtMs = this.#clock.nowMs() + HOUSEKEEPING_EVERY_MS;
    this.#arm();
  }

  stop(): void {
    this.#running = false;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Sets the core's wake-up time, replacing the previous one. A pending timer is kept if it fires early enough. */
  wakeAt(atMs: number): void {
    this.#wakeAtMs = atMs;
    if (!this.#running || this.#timer === null || atMs >= this.#dueMs) return;
    this.#timer.cancel();
    this.#arm();
  }

  #arm(): void {
    this.#dueMs = Math.max(Math.min(this.#wakeAtMs, this.#housekeepingAtMs), this.#clock.nowMs());
    this.#timer = this.#clock.setTimer(this.#dueMs, () => this.#fired());
  }

  #fired(): void {
    this.#timer = null;
    const gapMs = this.#clock.nowMs() - this.#dueMs;
    this.#clock.immediate(() => {
      if (!this.#running) return;
      if (gapMs > this.#stallMs) this.#handlers.onStall(gapMs);
      const nowMs = this.#clock.nowMs();
      if (this.#wakeAtMs <= nowMs) {
        this.#wakeAtMs = Infinity;
        this.#handlers.onTime();
      }
      if (this.#housekeepingAtMs <= nowMs) {
        this.#housekeepingAtMs = nowMs + HOUSEKEEPING_EVERY_MS;
        this.#handlers.onHousekeeping();
      }
      if (this.#running && this.#timer === null) this.#arm();
    });
  }
}
