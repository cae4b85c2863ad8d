/**
 * Tracks the log's clock on this node, so that a node with a wrong wall clock cannot shift it. Every node slews toward
 * its wall clock, as the leader of the embedded log does, and skips ahead to later timestamps of its peers.
 */
import { type LogClock, nextStamp, noteStamp, wallLeadOf } from '@flotilla/raft/internals';
import type { Peer } from './heartbeats.ts';

type Clocks = () => Pick<LogClock, 'nowMs' | 'wallMs'>;

export class LogTime {
  readonly #clock: LogClock = { nowMs: 0, wallMs: 0, wallAtMs: 0, logLeadMs: null, stampedAtMs: 0 };
  readonly #clocks: Clocks;
  #peerLeadsMs: readonly number[] = [];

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

  /** Takes the last heartbeats of the peers. Those that have not been seen to change may be of any age. */
  observePeers(peers: Iterable<Pick<Peer, 'logTimeMs' | 'wallMs' | 'lastSeenMs'>>): void {
    const { nowMs } = this.#read();
    const live = [...peers].filter(({ lastSeenMs }) => lastSeenMs > -Infinity);
    for (const { logTimeMs, lastSeenMs } of live) if (logTimeMs !== null) this.observe(logTimeMs + nowMs - lastSeenMs);
    this.#peerLeadsMs = live.flatMap(({ wallMs, lastSeenMs }) => (wallMs === undefined ? [] : wallMs - lastSeenMs));
  }

  /** Returns the timestamp for the entry that follows one stamped `previousMs`. */
  next(previousMs: number): number {
    const clock = this.#read();
    if (clock.logLeadMs !== null) return nextStamp(clock, { stampMs: previousMs });
    // No quorum is needed here, so an outage is skipped as far as most of the live nodes support that.
    const leadsMs = [wallLeadOf(clock), ...this.#peerLeadsMs].sort((a, b) => a - b);
    const leadMs = leadsMs[(leadsMs.length - 1) >> 1] as number;
    const stampMs = nextStamp(
      clock,
      { stampMs: previousMs },
      { lowLeadMs: leadMs, highLeadMs: leadMs, maySlowDown: false },
    );
    // Later stamps consult only this node's clock, which must not confirm itself.
    clock.unconfirmedLeadMs = undefined;
    return stampMs;
  }

  #read(): LogClock {
    const { nowMs, wallMs } = this.#clocks();
    return Object.assign(this.#clock, { nowMs, wallMs, wallAtMs: nowMs });
  }
}
