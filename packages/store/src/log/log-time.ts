/**
 * Tracks the log's clock on this node, so that a node with a wrong wall clock cannot shift it. Every node slews toward
 * its wall clock, as the leader of the embedded log does, and skips ahead to later timestamps of its peers.
 */
import { type LogClock, nextStamp, noteStamp } from '@flotilla/raft/internals';

type Clocks = () => Pick<LogClock, 'nowMs' | 'wallMs'>;

export class LogTime {
  readonly #clock: LogClock = { nowMs: 0, wallMs: 0, wallAtMs: 0, logLeadMs: null, stampedAtMs: 0 };
  readonly #clocks: Clocks;

  constructor(clocks: Clocks = () => ({ nowMs: performance.now(), wallMs: Date.now() })) {
    this.#clocks = clocks;
  }

  /** The current log time, or null if this node has not learned it yet. */
  get nowMs(): number | null {
    const { nowMs, logLeadMs } = this.#read();
    return logLeadMs === null ? null : Math.floor(nowMs + logLeadMs);
  }

  /** Records a recent timestamp from another node. */
  observe(stampMs: number): void {
    const clock = this.#read();
    // Slew up to now. Otherwise the elapsed time is discounted as on a Raft follower, and all nodes fall behind together.
    if (clock.logLeadMs !== null) nextStamp(clock, undefined);
    noteStamp(clock, { stampMs });
  }

  /** Returns the timestamp for the entry that follows one stamped `previousMs`. */
  next(previousMs: number): number {
    return nextStamp(this.#read(), { stampMs: previousMs });
  }

  #read(): LogClock {
    const { nowMs, wallMs } = this.#clocks();
    return Object.assign(this.#clock, { nowMs, wallMs, wallAtMs: nowMs });
  }
}
