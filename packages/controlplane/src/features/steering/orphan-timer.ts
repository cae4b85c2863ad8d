/** Decides when a node without a quorum may take addresses without a lease. */
import type { ClusterHost } from '../../host/cluster-host.ts';
import { activeSteering } from '../configuration/state/index.ts';
import { ORPHAN_AFTER_MS, ORPHAN_TURN_MS } from './limits.ts';

/**
 * Later turns are shorter, or the last of fifty nodes would wait for four minutes. Their probes overlap, but a node that
 * sees another one take the address backs off.
 */
const FULL_TURNS_COUNT = 5;
const LATE_TURN_MS = 1_000;

export class OrphanTimer {
  #quorumMs = performance.now();

  /**
   * Whether `takeWithoutQuorum` is set and quorum has been lost long enough for all leases to expire. The delay is
   * staggered, so that nodes act one at a time. Must be called periodically.
   */
  isDue(host: ClusterHost): boolean {
    const nowMs = performance.now();
    if (host.status().quorum) this.#quorumMs = nowMs;
    const { takeWithoutQuorum, leaseMs } = activeSteering(host.state);
    const rank = host.state.members.sortedKeys().indexOf(host.nodeId);
    if (!takeWithoutQuorum || rank === -1) return false;
    const lateCount = Math.max(0, rank - FULL_TURNS_COUNT);
    const turnMs = (rank - lateCount) * ORPHAN_TURN_MS + lateCount * LATE_TURN_MS;
    return nowMs - this.#quorumMs > leaseMs + ORPHAN_AFTER_MS + turnMs;
  }
}
