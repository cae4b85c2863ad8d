/**
 * On the leader, commits a tick as soon as a lease expires. This advances log time, so the lease is freed without
 * delay. With the log in a database, every node does so: replacing a dead leader takes longer than a lease.
 */
import { alignedInterval, logFailure, type Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import { leaseEndMs, leaseFreeMs } from './state/leases.ts';
import type { LeaseRow } from './state/tables.ts';

/** Minimum and maximum interval at which the leader checks for expired leases. */
const LEASE_CHECK_MIN_MS = 10;
const LEASE_CHECK_MAX_MS = 250;

export class LeaseExpiryTimer {
  readonly #host: ClusterHost;
  readonly #isCaughtUp: () => boolean;
  readonly #log: Logger;
  readonly #unsubscribe: () => void;
  readonly #stopPolling: () => void;
  #timer: NodeJS.Timeout | undefined;
  /** Whether a check is running, or is scheduled for a lease that ends before the next poll. */
  #isChecking = false;
  #lastSeen = { logTimeMs: 0, atMs: 0 };
  #isClosed = false;

  constructor(host: ClusterHost, isCaughtUp: () => boolean, log: Logger) {
    this.#isCaughtUp = isCaughtUp;
    this.#host = host;
    this.#log = log;
    // The leader's tick is committed just after a poll, so the next poll would see its time a whole interval late.
    this.#unsubscribe = host.raft.on('applied', () => this.#noteLogTime());
    this.#stopPolling = alignedInterval(LEASE_CHECK_MAX_MS, () => {
      if (!this.#isChecking) void this.#check();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    this.#stopPolling();
    clearTimeout(this.#timer);
  }

  async #check(): Promise<void> {
    // A lease may still need votes after it expires in log time. They are due at about the same moment, so poll from
    // then on.
    const dueMs = this.#dueMs(leaseFreeMs);
    this.#isChecking = dueMs < LEASE_CHECK_MAX_MS;
    if (!this.#isChecking) return;
    const isExpired = dueMs <= 0 && this.#dueMs((row) => leaseEndMs(this.#host.state, row)) <= 0;
    if (isExpired) {
      await this.#tick().catch((error: unknown) => {
        logFailure(this.#log, error, 'cannot commit the expiry of a lease yet');
      });
    }
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => void this.#check(), Math.max(dueMs, LEASE_CHECK_MIN_MS));
  }

  async #tick(): Promise<void> {
    const host = this.#host;
    const { role, store, quorum } = host.status();
    if (role === 'leader') await host.proposeOwn({ type: 'tick' });
    // The usual author would make the other nodes report this one as the leader.
    else if (store !== undefined && quorum && this.#isCaughtUp() && !host.isRemoved)
      await host.propose({ type: 'tick', author: `follower:${host.nodeId}` });
  }

  #noteLogTime(): void {
    const { logTimeMs } = this.#host.state.meta;
    if (logTimeMs !== this.#lastSeen.logTimeMs) this.#lastSeen = { logTimeMs, atMs: performance.now() };
  }

  /** Returns the time until the next lease ends, based on this node's estimate of the current log time. */
  #dueMs(endMs: (row: LeaseRow) => number): number {
    const { state } = this.#host;
    this.#noteLogTime();
    const logNowMs = this.#lastSeen.logTimeMs + performance.now() - this.#lastSeen.atMs;
    let dueMs = LEASE_CHECK_MAX_MS;
    for (const [, row] of state.leases.entries()) dueMs = Math.min(dueMs, endMs(row) - logNowMs);
    return dueMs;
  }
}
