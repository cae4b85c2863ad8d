/**
 * The single timer that drives a node. It detects event loop stalls and reports them before the time event. The time
 * event is deferred by one `immediate`, so that heartbeats waiting in the sockets are read first. Otherwise a 300 ms
 * stall would start an election against a healthy leader.
 *
 * The timer is always due within one heartbeat interval and a margin, so that it detects stalls and `update` never
 * goes uncalled for long. Each event postpones it, so it rarely wakes a follower that receives heartbeats.
 */
import { BlockedTime } from '../core/blocked-time.ts';
import { HOUSEKEEPING_EVERY_MS } from './limits.ts';
import type { Clock, TimerHandle } from './ports.ts';

export interface TickerHandlers {
  /** Called whenever the timer is set, with the time until it is due. */
  readonly onArmed?: (inMs: number) => void;
  /** Called if the timer fired more than a heartbeat interval late. The event loop was blocked for up to `gapMs`. */
  readonly onStall: (gapMs: number) => void;
  /** Called when the wake-up time that the core requested has been reached. */
  readonly onTime: () => void;
  /** Returns the time until which housekeeping has nothing to do. */
  readonly idleUntilMs: () => number;
  /** Called every HOUSEKEEPING_EVERY_MS from that time on, to check deadlines, retries and the disk. */
  readonly onHousekeeping: (nowMs: number) => void;
}

export class Ticker {
  readonly blocked = new BlockedTime((nowMs) => this.#gapMs(nowMs));
  readonly #clock: Clock;
  readonly #handlers: TickerHandlers;
  readonly #heartbeatMs: number;
  #timer: TimerHandle | null = null;
  /** When the pending timer is due. */
  #dueMs = 0;
  /** The last time before `#dueMs` at which the event loop was seen running. */
  #runningAtMs = 0;
  /** All stalls before this time have been recorded. */
  #checkedAtMs = -Infinity;
  #wakeAtMs = Infinity;
  #housekeepingAtMs = Infinity;
  #running = false;

  constructor(clock: Clock, heartbeatMs: number, handlers: TickerHandlers) {
    this.#clock = clock;
    this.#heartbeatMs = heartbeatMs;
    this.#handlers = handlers;
  }

  start(): void {
    this.#running = true;
    this.#arm(this.#plan(this.#clock.nowMs()));
  }

  stop(): void {
    this.#running = false;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** Sets the core's wake-up time, replacing the previous one. */
  wakeAt(atMs: number): void {
    this.#wakeAtMs = atMs;
    if (atMs < this.#dueMs) this.update();
  }

  /** Call it after processing events. A pending timer is kept if it fires only a little too early. */
  update(): void {
    const nowMs = this.#clock.nowMs();
    // Replacing an overdue timer would hide a stall.
    if (this.#timer === null || nowMs >= this.#dueMs) return;
    const dueMs = this.#plan(nowMs);
    if (dueMs >= this.#dueMs && dueMs <= this.#dueMs + HOUSEKEEPING_EVERY_MS) return;
    this.#timer.cancel();
    this.#arm(dueMs);
  }

  /** Schedules the next housekeeping, and returns when the timer must fire. */
  #plan(nowMs: number): number {
    this.#runningAtMs = nowMs;
    const soonMs = Math.min(this.#housekeepingAtMs, nowMs + HOUSEKEEPING_EVERY_MS);
    this.#housekeepingAtMs = Math.max(soonMs, this.#handlers.idleUntilMs());
    const stallCheckMs = nowMs + this.#heartbeatMs + HOUSEKEEPING_EVERY_MS;
    return Math.max(nowMs, Math.min(this.#wakeAtMs, this.#housekeepingAtMs, stallCheckMs));
  }

  #arm(dueMs: number): void {
    this.#dueMs = dueMs;
    this.#handlers.onArmed?.(dueMs - this.#clock.nowMs());
    this.#timer = this.#clock.setTimer(dueMs, () => this.#fired());
  }

  /** The length of the stall that has not been recorded yet, or 0. */
  #gapMs(nowMs: number): number {
    if (!this.#running || nowMs - Math.max(this.#dueMs, this.#checkedAtMs) <= this.#heartbeatMs) return 0;
    // The event loop may have been blocked long before the timer was due, so the gap starts soon after it last ran.
    return nowMs - Math.max(this.#checkedAtMs, Math.min(this.#dueMs, this.#runningAtMs + HOUSEKEEPING_EVERY_MS));
  }

  #fired(): void {
    this.#timer = null;
    this.#clock.immediate(() => {
      if (!this.#running) return;
      // The stall may also have begun after the timer fired, and then the sockets have not been read since.
      const nowMs = this.#clock.nowMs();
      const gapMs = this.#gapMs(nowMs);
      this.#checkedAtMs = nowMs;
      if (gapMs > 0) {
        this.blocked.record(nowMs, gapMs);
        this.#handlers.onStall(gapMs);
      }
      if (this.#wakeAtMs <= nowMs) {
        this.#wakeAtMs = Infinity;
        this.#handlers.onTime();
      }
      if (this.#housekeepingAtMs <= nowMs) {
        this.#housekeepingAtMs = nowMs + HOUSEKEEPING_EVERY_MS;
        this.#handlers.onHousekeeping(nowMs);
      }
      if (!this.#running) return;
      // The handlers apply entries, which can block the event loop too. In that case the timer is set to a time in
      // the past, so that the next turn reports the stall.
      const endMs = this.#clock.nowMs();
      const dueMs = this.#plan(endMs);
      this.#arm(endMs - nowMs > this.#heartbeatMs ? nowMs : dueMs);
    });
  }
}

const STARTUP_MS = 30_000;
const STARTUP_STALL_MS = 1_000;

/** A new process loads and compiles its code, so short stalls are expected then, and an operator cannot act on them. */
export function stallLogLevel(gapMs: number, uptimeMs: number): 'info' | 'warn' {
  return uptimeMs < STARTUP_MS && gapMs < STARTUP_STALL_MS ? 'info' : 'warn';
}
