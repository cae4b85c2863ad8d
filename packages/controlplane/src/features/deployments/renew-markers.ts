/**
 * Renews the stored markers of unfinished deployments. Without its marker, a server with a broken release would look like
 * one that an operator has taken out, and the next deployment would begin with another.
 */
import type { ClusterHost } from '../../host/cluster-host.ts';
import { markersInForce } from '../../migrations/deployments/markers.ts';

/** A marker lasts for an hour. */
const RENEW_EVERY_MS = 600_000;

/** Returns the task of the leader. */
export function renewMarkers(host: ClusterHost): () => Promise<void> {
  let dueMs = 0;
  return async () => {
    if (performance.now() < dueMs) return;
    const { leases, backends, absentees } = host.state;
    const items = markersInForce(leases.entries(), backends.entries(), absentees.entries());
    if (items.length > 0) await host.proposeAsLeader({ type: 'lease.renew', items });
    dueMs = performance.now() + RENEW_EVERY_MS;
  };
}
