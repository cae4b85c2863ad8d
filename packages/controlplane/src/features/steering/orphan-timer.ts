/** Decides when a node without a quorum may take addresses without a lease. */
import type { ClusterHost } from '../../host/cluster-host.ts';
import { ORPHAN_AFTER_MS, ORPHAN_TURN_MS } from '../../limits.ts';
import { activeSteering } from '../configuration/state/index.ts';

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
    return nowMs - this.#quorumMs > leaseMs + ORPHAN_AFTER_MS + rank * ORPHAN_TURN_MS;
  }
}
