/** Tracks the log's clock on this node, so that a node with a wrong wall clock cannot shift it. */
import { type LogClock, nextStamp, noteStamp } from '@flotilla/raft/internals';

export class LogTime {
  readonly #clock: LogClock;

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
