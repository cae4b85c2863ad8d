/** Tracks the log's clock on this node, so that a node with a wrong wall clock cannot shift it. */
import { type LogClock, nextStamp, noteStamp } from '@flotilla/raft/internals';
import { LAG_GROWTH_RATIO, LAG_TOLERATED_MS } from './limits.ts';

export class LogTime {
  readonly #clock: LogClock;
  #lag = { ms: Infinity, atMs: 0 };

  constructor() {
    const nowMs = performance.now();
    this.#clock = { nowMs, wallMs: Date.now(), wallAtMs: nowMs, logLeadMs: null, stampedAtMs: nowMs };
  }

  /** The current log time, or null if this node has not learned it yet. */
  get nowMs(): number | null {
    const { nowMs, logLeadMs } = this.#read();
    return logLeadMs === null ? null : Math.floor(nowMs + logLeadMs);
  }

  /** Records a recent timestamp from another node. */
  observe(stampMs: number): void {
    noteStamp(this.#read(), { stampMs });
  }

  /**
   * Records the duration of a read, and returns how long a proposal must wait for its timestamp. Timestamps reach this
   * node up to a round trip late, so its log time lags. Without the wait, peers would count a lease from before the
   * request of its holder, and end it early.
   */
  noteRoundTrip(roundTripMs: number): number {
    const atMs = performance.now();
    this.#lag = { ms: Math.min(roundTripMs, this.#lag.ms + (atMs - this.#lag.atMs) * LAG_GROWTH_RATIO), atMs };
    return Math.max(0, this.#lag.ms - LAG_TOLERATED_MS);
  }

  /** Returns the timestamp for the entry that follows one stamped `previousMs`. */
  next(previousMs: number): number {
    return nextStamp(this.#read(), { stampMs: previousMs });
  }

  #read(): LogClock {
    this.#clock.nowMs = performance.now();
    this.#clock.wallMs = Date.now();
    this.#clock.wallAtMs = this.#clock.nowMs;
    return this.#clock;
  }
}
