/** Defines what protects the requests of a route, and where a new route must go to take effect. */
import { isSame } from '../merge.ts';
import {
  type AnyConditions,
  coversHost,
  coversRequests,
  isForOtherHost,
  isWholeSite,
  mayOverlap,
  requestSet,
} from './request-set.ts';

export interface AnyFilter {
  readonly type: string;
  readonly when?: AnyConditions;
}

/** A route with or without its defaults. */
export interface AnyRoute {
  readonly match?: AnyConditions;
  readonly filters?: readonly AnyFilter[];
  readonly pool?: string | null;
  readonly redirect?: object | null;
  readonly respond?: { readonly status?: number } | null;
  readonly passthrough?: boolean;
}

/** The filters that decide who gets access. Limits are left out, because they often differ between routes on purpose. */
const ACCESS_FILTERS = new Set(['basic-auth', 'client-certificate', 'deny', 'forward-auth', 'jwt', 'oidc', 'plugin']);
const REFUSAL_STATUSES = new Set<number | undefined>([401, 403, 404, 405, 451]);

export const accessFilters = ({ filters = [] }: Pick<AnyRoute, 'filters'>): AnyFilter[] =>
  filters.filter(({ type }) => ACCESS_FILTERS.has(type));

export const missingFilters = (route: Pick<AnyRoute, 'filters'>, from: Pick<AnyRoute, 'filters'>): AnyFilter[] =>
  accessFilters(from).filter((filter) => !route.filters?.some((own) => isSame(own, filter)));

export const refusesAll = ({ respond, filters = [] }: AnyRoute): boolean =>
  REFUSAL_STATUSES.has(respond?.status) || filters.some(({ type, when }) => type === 'deny' && when === undefined);

export const isProtected = (route: AnyRoute): boolean => refusesAll(route) || accessFilters(route).length > 0;

/** Whether requests can get past the route, to a pool or to files. */
export const admitsRequests = ({ respond, redirect }: AnyRoute): boolean => !respond && !redirect;

/** Passthrough routes are selected before the handshake, so their position among the HTTP routes does not matter. */
export const hidesRoute = (earlier: AnyRoute, later: AnyRoute): boolean =>
  coversRequests(requestSet(earlier.match), requestSet(later.match)) && !earlier.passthrough === !later.passthrough;

/**
 * Whether `earlier` hides `rule` on some of its hosts, as the route of a site does with a rule for `/admin` on all hosts.
 * A route for only a part of the rule's requests is a deliberate exception, and one to another pool is another application.
 */
export function undercutsRule(earlier: AnyRoute, rule: AnyRoute): boolean {
  if (!admitsRequests(earlier) || earlier.passthrough || (admitsRequests(rule) && earlier.pool !== rule.pool))
    return false;
  const [site, ruled] = [requestSet(earlier.match), requestSet(rule.match)];
  if (isWholeSite(ruled) || !mayOverlap(site, ruled) || !coversHost(ruled.host, site.host)) return false;
  return coversRequests(site, { ...ruled, host: site.host }) && !coversRequests(ruled, site);
}

/** Returns the last position at which a new route takes effect. There it takes the fewest requests from other routes. */
export function effectivePosition(routes: readonly AnyRoute[], added: AnyRoute): number {
  const isRule = isProtected(added);
  const { host } = requestSet(added.match);
  const at = routes.findIndex(
    (route) =>
      !isForOtherHost(route.match, host) && (hidesRoute(route, added) || (isRule && undercutsRule(route, added))),
  );
  return at === -1 ? routes.length : at;
}
