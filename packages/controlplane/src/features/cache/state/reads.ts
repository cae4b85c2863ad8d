/** Finds the routes to which a cache filter applies, and the pools that depend on it. */
import type { StoredListener } from '@flotilla/shared';
import { siteOf } from '@flotilla/shared/apps';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { backendIds, type StoredRoute } from '../../configuration/state/index.ts';

interface WithFilters {
  readonly filters?: readonly { readonly type: string }[];
}

/** Rows are immutable, and a listener can have many thousand routes. */
const results = new WeakMap<StoredListener, boolean>();

const hasFilter = ({ filters }: WithFilters): boolean => filters?.some(({ type }) => type === 'cache') === true;

export const listenerCaches = (row: StoredListener): boolean =>
  results.getOrInsertComputed(row, () => hasFilter(row) || row.routes.some(hasFilter));

/** `except` names listeners whose configured filters do not count. */
export function hasCacheFilter({ listeners, providedRoutes }: ReadonlyState, except: readonly string[] = []): boolean {
  for (const [name, row] of listeners.entries()) if (listenerCaches(row) && !except.includes(name)) return true;
  for (const [, { route }] of providedRoutes.entries()) if (hasFilter(route)) return true;
  return false;
}

/** Returns the hosts and wildcards of all routes, each with whether one of its routes has a cache. */
export function routedSites({ listeners, providedRoutes }: ReadonlyState): Map<string, boolean> {
  const sites = new Map<string, boolean>();
  const add = (route: StoredRoute, listener: WithFilters = {}): void => {
    const site = siteOf(route);
    sites.set(site, sites.get(site) === true || hasFilter(listener) || hasFilter(route));
  };
  for (const [, row] of listeners.entries()) for (const route of row.routes) add(route, row);
  for (const [, { route, listener }] of providedRoutes.entries()) add(route, listeners.get(listener));
  return sites;
}

export function isDown(state: ReadonlyState, pool: string): boolean {
  const row = state.pools.get(pool);
  const ids = row === undefined ? [] : backendIds(state, row);
  return ids.length > 0 && ids.every((id) => state.verdicts.get(backendKey(pool, id))?.verdict === 'down');
}
