/** Finds out what a change of the configuration has left of the pool and the backend that some work has chosen. */
import { gradeBackend, routeSplit } from '@flotilla/shared';
import type { DataplaneContext } from '../base/context.ts';
import type { Backend, Pool, RouteTable } from '../routing/table.ts';

/** Returns a pool of the route that has only backends of the deleted pool. Work that has passed older rules may use it. */
export function renamedPool(context: DataplaneContext, deleted: Pool, route: RouteTable): Pool | null {
  const addresses = new Set(deleted.latest.backends.map(addressOf));
  const renamed = routeSplit(route.spec)
    .flatMap(({ pool, weight }) => (weight === 0 ? [] : (context.table().pools.get(pool) ?? [])))
    .find(({ backends }) => backends.length > 0 && backends.every((backend) => addresses.has(addressOf(backend))));
  return renamed ?? null;
}

/** Returns the current version of a backend if the configuration allows it any work, whatever its health. */
export function stillConfigured(pool: Pool | null, backend: Backend | null): Backend | null {
  const current = pool === null || backend === null ? null : pool.backend(backend.id);
  return current !== null && current.runtime === backend?.runtime && gradeBackend(current.spec, 'all').keepsOpen
    ? current
    : null;
}

/** True if the configuration has taken a backend away from its open connections, which is planned work. */
export function isWithdrawn(context: DataplaneContext, backend: Backend): boolean {
  return stillConfigured(context.table().pools.get(backend.pool) ?? null, backend) === null;
}

const addressOf = ({ host, port }: Backend): string => `${host}:${port}`;
