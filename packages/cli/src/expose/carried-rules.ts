/** Rewrites the access rules of a listener, or of another name, so that they apply to a site in its new place. */
import { isDeepStrictEqual } from 'node:util';
import {
  accessFilters,
  type AnyConditions,
  coversHost,
  isProtected,
  mayOverlap,
  refusesAll,
  requestSet,
} from '@flotilla/shared';
import { type Filter, type Listener, poolsOf, type Route, type SiteView } from '@flotilla/shared/apps';
import { refusal } from './refusal.ts';

/** Two filters of one of these types would conflict, or do their work twice. */
const SINGLE_TYPES = new Set(['compress', 'cors', 'error-page', 'mirror']);

/** Evaluates the conditions on `host`, and returns the others. The result is null if no request for the host meets them. */
function withoutHost(conditions: AnyConditions, host: string): AnyConditions | null {
  const { host: _host, sni: _sni, not, ...rest } = conditions;
  const named = requestSet(conditions).host;
  // A wildcard site includes the names below it.
  if (!coversHost(named, host)) return coversHost(host, named) ? conditions : null;
  const exceptions = (not ?? []).map((entry) => withoutHost(entry, host)).filter((entry) => entry !== null);
  if (exceptions.some((entry) => Object.keys(entry).length === 0)) return null;
  return { ...rest, ...(exceptions.length > 0 && { not: exceptions }) } as AnyConditions;
}

function filtersFor(filters: readonly Filter[], host: string): Filter[] {
  return filters.flatMap(({ when: given = {}, ...filter }) => {
    const when = withoutHost(given, host);
    return when === null ? [] : { ...filter, ...(Object.keys(when).length > 0 && { when }) };
  });
}

/** Returns all that the listener applies to the requests for a host, with its own settings written as filters. */
function rulesOf({ allow, deny = [], tls, filters = [] }: Listener, host: string): Filter[] {
  const needsCertificate = tls?.clientCa && tls.clientAuth !== 'optional';
  return [
    ...(deny.length > 0 ? [{ type: 'deny', when: { clientIp: [...deny] } }] : []),
    ...(allow ? [{ type: 'deny', when: { not: [{ clientIp: [...allow] }] } }] : []),
    ...(needsCertificate ? [{ type: 'client-certificate', ca: tls.clientCa } as Filter] : []),
    ...filtersFor(filters, host),
  ];
}

type Place = Pick<SiteView, 'listener' | 'host'>;

/** Returns the filters that the routes of a site need in its new place, because only the previous listener has them. */
export function listenerRules(from: Place, to: Place): Filter[] {
  const present = rulesOf(to.listener, to.host);
  const isPresent = (filter: Filter): boolean =>
    present.some((other) =>
      SINGLE_TYPES.has(filter.type) ? other.type === filter.type : isDeepStrictEqual(other, filter),
    );
  return rulesOf(from.listener, from.host).filter((filter) => !isPresent(filter));
}

const testsAddress = (conditions: AnyConditions | undefined): boolean =>
  [conditions, ...(conditions?.not ?? [])].some((entry) => entry?.clientIp);

/**
 * Returns only the access rules with which another name reaches the pools, as routes that end with one for all remaining
 * requests. Routes without an action forward to the site's pool.
 */
export function accessRoutes({ routes, host, main }: SiteView, pools: readonly string[]): Route[] {
  const reaches = (route: Route): boolean => poolsOf(route).some((pool) => pools.includes(pool));
  const overlap = (a: Route, b: Route): boolean => mayOverlap(requestSet(a.match), requestSet(b.match));
  const isRule = (route: Route): boolean =>
    (isProtected(route) || testsAddress(route.match)) && (route !== main || reaches(route));
  const isNeeded = (route: Route, at: number): boolean =>
    isRule(route) ||
    (reaches(route)
      ? route === main || routes.slice(at).some((later) => isRule(later) && overlap(route, later))
      : route !== main &&
        routes.slice(0, at).some((earlier) => testsAddress(earlier.match) && overlap(route, earlier)));
  return routes.filter(isNeeded).flatMap((route): Route | [] => {
    const { name: _name, match: given = {}, filters: all = [], ...action } = route;
    const match = withoutHost(given, host);
    if (match === null) return [];
    // Browsers send preflight requests without credentials, so authentication needs the `cors` filter ahead of it.
    const isKept = (filter: Filter): boolean =>
      accessFilters(route).includes(filter) || (filter.type === 'cors' && isProtected(route));
    const isForSite = reaches(route) && !refusesAll(route);
    const filters = isForSite ? all.filter(isKept).map(({ forPool: _pool, ...filter }) => filter) : all;
    // Clients must not be able to send identity headers on the open paths.
    const remove = route.headers?.remove ?? [];
    const fields = isForSite ? remove.length > 0 && { headers: { remove } } : action;
    return { match, ...fields, ...(filters.length > 0 && { filters: filtersFor(filters, host) }) };
  });
}

/** Refuses rules that would mean something else on the listener `to`. */
export function requirePortable(routes: readonly Route[], filters: readonly Filter[], from: Listener, to: Place): void {
  const { listener, host } = to;
  if (from === listener) return;
  const all = [...filters, ...routes.flatMap((route) => route.filters ?? [])];
  const edit = `serve ${host} on port ${listener.port} with the rules that it needs there`;
  const needsCertificate = all.some(
    (filter) => filter.type === 'client-certificate' && !('optional' in filter && filter.optional),
  );
  if (needsCertificate && listener.protocol !== 'https')
    throw refusal(`listener ${from.name} asks for a client certificate for these backends, which HTTP cannot do`, edit);
  const hasAddressRule = [...all.map(({ when }) => when), ...routes.map(({ match }) => match)].some(testsAddress);
  // `allow` and `deny` test the peer, whereas a filter tests the client that a trusted proxy names.
  const movesList =
    !isDeepStrictEqual([from.allow, from.deny], [listener.allow, listener.deny]) && (from.allow ?? from.deny);
  const differs = proxiesOf(from) !== proxiesOf(listener) || (movesList && listener.trustedProxies?.length);
  if (hasAddressRule && differs)
    throw refusal(
      `the address rules of listener ${from.name} would see other clients on port ${listener.port}, because of trustedProxies or proxyProtocol`,
      edit,
    );
}

function proxiesOf({ trustedProxies = [], proxyProtocol }: Listener): string {
  return JSON.stringify([trustedProxies.toSorted(), proxyProtocol?.accept === true ? proxyProtocol.trusted : null]);
}
