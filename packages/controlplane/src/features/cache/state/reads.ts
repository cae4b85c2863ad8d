/** Finds the routes to which a cache filter applies, and the pools that depend on it. */
import type { StoredListener } from '@flotilla/shared';
import { siteOf, widerHosts } from '@flotilla/shared/apps';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { backendIds, type StoredRoute } from '../../configuration/state/index.ts';

interface Filter {
  readonly type: string;
  readonly ignoreQuery?: readonly string[];
}

interface WithFilters {
  readonly filters?: readonly Filter[];
}

/** Rows are immutable, and a listener can have many thousand routes. */
const results = new WeakMap<StoredListener, boolean>();

const cachesOf = ({ filters = [] }: WithFilters): Filter[] => filters.filter(({ type }) => type === 'cache');
const hasFilter = ({ filters }: WithFilters): boolean => filters?.some(({ type }) => type === 'cache') === true;

export const listenerCaches = (row: StoredListener): boolean =>
  results.getOrInsertComputed(row, () => hasFilter(row) || row.routes.some(hasFilter));

/** `except` names listeners whose configured filters do not count. */
export function hasCacheFilter({ listeners, providedRoutes }: ReadonlyState, except: readonly string[] = []): boolean {
  for (const [name, row] of listeners.entries()) if (listenerCaches(row) && !except.includes(name)) return true;
  for (const [, { route }] of providedRoutes.entries()) if (hasFilter(route)) return true;
  return false;
}

/** Yields the host or wildcard of each route, with the cache filters that apply to the route. */
function* cachesBySite({ listeners, providedRoutes }: ReadonlyState): Generator<[string, Filter[]]> {
  const of = (route: StoredRoute, listener: WithFilters = {}): [string, Filter[]] => [
    siteOf(route),
    [...cachesOf(route), ...cachesOf(listener)],
  ];
  for (const [, row] of listeners.entries()) for (const route of row.routes) yield of(route, row);
  for (const [, { route, listener }] of providedRoutes.entries()) yield of(route, listeners.get(listener));
}

/** Returns the hosts and wildcards of all routes, each with whether one of its routes has a cache. */
export function routedSites(state: ReadonlyState): Map<string, boolean> {
  const sites = new Map<string, boolean>();
  for (const [site, caches] of cachesBySite(state)) sites.set(site, sites.get(site) === true || caches.length > 0);
  return sites;
}

/** Returns the cache filters of the routes that serve a host or a part of a wildcard, or null if no route does. */
export function cachesOfHost(state: ReadonlyState, host: string): Filter[] | null {
  const covering = [host, ...widerHosts(host)];
  const routes = [...cachesBySite(state)].filter(
    ([site]) => covering.includes(site) || widerHosts(site).includes(host),
  );
  return routes.length === 0 ? null : [...new Set(routes.flatMap(([, caches]) => caches))];
}

export function isDown(state: ReadonlyState, pool: string): boolean {
  const row = state.pools.get(pool);
  const ids = row === undefined ? [] : backendIds(state, row);
  return ids.length > 0 && ids.every((id) => state.verdicts.get(backendKey(pool, id))?.verdict === 'down');
}
