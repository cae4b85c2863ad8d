/**
 * Renews the markers of unfinished deployments while their backends are out of service. Without its marker, a server with
 * a broken release would look like one that an operator has taken out, and the next deployment would begin with another.
 */
import { isMarkerOf } from '@flotilla/shared';
import type { ClusterHost } from '../../host/cluster-host.ts';

/** A marker lasts for an hour. */
const RENEW_EVERY_MS = 600_000;

interface Marker {
  readonly holder: string;
  readonly token: number;
}

interface MarkedBackend {
  readonly pool: string;
  readonly config: { readonly id: string; readonly state: string };
  readonly enabledSinceMs: number;
}

export function markersInForce(
  leases: Iterable<readonly [string, Marker]>,
  backends: Iterable<readonly [string, MarkedBackend]>,
) {
  const out = [...backends].flatMap(([, backend]) => (backend.config.state === 'enabled' ? [] : backend));
  const isInForce = ([name, { holder }]: readonly [string, Marker]): boolean =>
    out.some(({ pool, config, enabledSinceMs }) =>
      isMarkerOf(name, holder, { target: `${pool}/${config.id}`, enabledSinceMs }),
    );
  return [...leases]
    .filter(([name]) => name.startsWith('deploy-'))
    .filter(isInForce)
    .map(([name, { token }]) => ({ name, token }));
}

/** Returns the task of the leader. */
export function renewMarkers(host: ClusterHost): () => Promise<void> {
  let dueMs = 0;
  return async () => {
    if (performance.now() < dueMs) return;
    const items = markersInForce(host.state.leases.entries(), host.state.backends.entries());
    if (items.length > 0) await host.proposeAsLeader({ type: 'lease.renew', items });
    dueMs = performance.now() + RENEW_EVERY_MS;
  };
}
