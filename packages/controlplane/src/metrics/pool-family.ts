/** The metric that shows whether this node can serve the pools that clients depend on. */
import {
  type FilterConfig,
  gradeBackend,
  type HealthOverlay,
  type ListenerSpec,
  overlayVerdicts,
  poolFallback,
  routeSplit,
  type RoutingSnapshot,
} from '@flotilla/shared';
import { activeSteering } from '../features/configuration/state/index.ts';
import type { ReadonlyState } from '../state-machine/index.ts';
import { type Family, sample } from './exposition.ts';

/**
 * Pools that no client depends on have no series, because their failure is not an outage. Examples are the idle half of
 * a blue-green deployment and the target of a mirror. `dnsPools` are the pools that DNS records resolve to.
 */
export function poolFamily(
  snapshot: RoutingSnapshot | null,
  overlay: HealthOverlay,
  dnsPools: readonly string[],
): Family {
  const name = 'flotilla_pool_available_backends';
  const { listeners = [], pools = [] } = snapshot ?? {};
  const used = new Set([...listeners.flatMap(poolsOf), ...dnsPools]);
  const localVerdict = overlayVerdicts(overlay);
  const lines = pools.flatMap(({ name: pool, backends }) => {
    if (!used.has(pool)) return [];
    const here = backends.map((backend) => ({
      ...backend,
      verdict: localVerdict(pool, backend.id) ?? backend.verdict,
    }));
    const fallback = poolFallback(here, false);
    const available = here.filter((backend) => gradeBackend(backend, fallback).takesNew);
    return sample(name, { pool }, available.length);
  });
  return { name, type: 'gauge', help: 'Backends that can take new requests from this node, for pools in use.', lines };
}

export function dnsPools(state: ReadonlyState): string[] {
  const zones = activeSteering(state).dns?.zones ?? [];
  return zones.flatMap(({ records }) => records.flatMap(({ pool }) => pool ?? []));
}

export function poolsOf({ filters, routes }: Pick<ListenerSpec, 'filters' | 'routes'>): string[] {
  const routed = routes.flatMap(routeSplit).flatMap(({ pool, weight }) => (weight > 0 ? pool : []));
  return [...routed, ...authPools(filters), ...routes.flatMap((route) => authPools(route.filters))];
}

function authPools(filters: readonly FilterConfig[] = []): string[] {
  return filters.flatMap((filter) => (filter.type === 'forward-auth' ? filter.pool : []));
}
