/**
 * Reads the leases in which `flotilla deploy` kept its record below feature level 10: a marker for each backend of an
 * unfinished deployment, and a record of which release a backend has.
 */
import { deployLeasePrefix, isMarkerOf, MARKER_START, RELEASE_RECORD } from '@flotilla/shared';
import type { ReadonlyState } from '../../state/state.ts';

interface Marker {
  readonly holder: string;
  readonly token: number;
}

interface MarkedBackend {
  readonly pool: string;
  readonly config: { readonly id: string; readonly state: string };
  readonly enabledSinceMs: number;
}

/** A marker applies while its backend is out of service, and the record of a release while its backend is known. */
export function markersInForce(
  leases: Iterable<readonly [string, Marker]>,
  backends: Iterable<readonly [string, MarkedBackend]>,
  absentees: Iterable<readonly [string, { readonly markedMs?: number }]>,
) {
  // `markedMs` identifies the marker that a backend can have, and is undefined if it can have none.
  const known = [
    ...[...backends].map(([, { pool, config, enabledSinceMs }]) => ({
      target: `${pool}/${config.id}`,
      markedMs: config.state === 'enabled' ? undefined : enabledSinceMs,
    })),
    ...[...absentees].map(([target, { markedMs }]) => ({ target, markedMs })),
  ];
  const byPrefix = Map.groupBy(known, ({ target }) => deployLeasePrefix(target));
  const isInForce = ([name, { holder }]: readonly [string, Marker]): boolean =>
    (byPrefix.get(name.slice(0, name.lastIndexOf('-') + 1)) ?? []).some(
      ({ target, markedMs }) =>
        holder.startsWith(RELEASE_RECORD) ||
        (markedMs !== undefined && isMarkerOf(name, holder, { target, enabledSinceMs: markedMs })),
    );
  return [...leases].filter(isInForce).map(([name, { token }]) => ({ name, token }));
}

export interface Marked {
  readonly key: string;
  readonly isRejected: boolean;
  readonly sinceLogMs: number;
}

/** Returns the backends that are out of service with a marker. */
export function markedBackends({ leases, backends }: ReadonlyState): Marked[] {
  const markers = [...leases.entries()].filter(([, { holder }]) => holder.startsWith(MARKER_START));
  if (markers.length === 0) return [];
  return [...backends.entries()].flatMap(([key, { config, enabledSinceMs }]) => {
    if (config.state === 'enabled') return [];
    const [, marker] =
      markers.find(([name, { holder }]) => isMarkerOf(name, holder, { target: key, enabledSinceMs })) ?? [];
    return marker ? { key, isRejected: marker.holder.includes('; failed '), sinceLogMs: marker.grantedMs } : [];
  });
}

export function hasMarker({ leases, backends }: ReadonlyState, key: string): boolean {
  const enabledSinceMs = backends.get(key)?.enabledSinceMs ?? 0;
  return [...leases.entries()].some(([name, { holder }]) => isMarkerOf(name, holder, { target: key, enabledSinceMs }));
}
