/** Finds and places the routes of a site among those of a listener, where the first match wins. */
import type { Route } from './document.ts';

/** A host pattern, or null for the site that serves all hosts. */
export type SiteHost = string | null;

const hostOf = (route: Route): SiteHost => route.match?.host?.toLowerCase().replace(/\.$/, '') ?? null;

export const isForHost = (route: Route, host: SiteHost): boolean => hostOf(route) === host;

export const forwards = (route: Route): boolean => typeof route.pool === 'string';

/** Whether the route has a condition other than its host. */
function isConditional({ match = {} }: Route): boolean {
  return Object.entries(match).some(([name, value]: [string, unknown]) => {
    if (name === 'host' || value === null || (name === 'pathPrefix' && value === '/')) return false;
    return typeof value !== 'object' || Object.keys(value).length > 0;
  });
}

/** Returns the route for all requests to the host. */
export const siteRoute = (routes: readonly Route[], host: SiteHost): Route | undefined =>
  routes.find((route) => isForHost(route, host) && !isConditional(route));

/** Whether a route that is not specific to the host can match its requests. */
function overlaps(route: Route, host: string): boolean {
  const pattern = hostOf(route);
  return pattern === null || (pattern !== host && pattern.startsWith('*.') && host.endsWith(pattern.slice(1)));
}

/** Whether requests for the host get anything but a redirect to HTTPS, also through a route for many hosts. */
export function servesPlainly(routes: readonly Route[], host: string): boolean {
  const matching = routes.filter((route) => isForHost(route, host) || overlaps(route, host));
  const main = matching.find((route) => !isConditional(route));
  return main === undefined ? matching.some(forwards) : main.redirect?.scheme !== 'https';
}

/** Whether the route is for one of the hosts that a wildcard site covers. */
const isBelow = (route: Route, host: string): boolean =>
  host.startsWith('*.') && hostOf(route)?.endsWith(host.slice(1)) === true;

/**
 * Replaces the site's route with `added`, whose last route is the new one. A new site goes ahead of catch-all routes
 * and of general routes to other pools. It stays behind more specific routes, and behind general rules that respond or
 * redirect, because those may deny access.
 */
export function withSiteRoutes(routes: readonly Route[], host: SiteHost, added: readonly Route[]): Route[] {
  const current = siteRoute(routes, host);
  const at = current === undefined ? -1 : routes.indexOf(current);
  if (host === null) return at === -1 ? [...routes, ...added] : routes.toSpliced(at, 1, ...added);
  const isCatchAll = (route: Route): boolean => overlaps(route, host) && !isConditional(route);
  if (at !== -1 && !routes.slice(0, at).some(isCatchAll)) return routes.toSpliced(at, 1, ...added);
  const others = routes.filter((route) => route !== current);
  const indexOrEnd = (index: number): number => (index === -1 ? others.length : index);
  const reachable = others.slice(0, indexOrEnd(others.findIndex(isCatchAll)));
  const firstGeneral = reachable.findIndex((route) => overlaps(route, host) && forwards(route));
  const lastAhead = reachable.findLastIndex(
    (route) => isForHost(route, host) || isBelow(route, host) || (overlaps(route, host) && !forwards(route)),
  );
  return others.toSpliced(firstGeneral === -1 ? reachable.length : Math.max(firstGeneral, lastAhead + 1), 0, ...added);
}

/** Returns the positions of general routes that send some of the site's requests to another pool. */
export function divertingRoutes(routes: readonly Route[], host: string): number[] {
  const own = siteRoute(routes, host);
  const ahead = own === undefined ? [] : routes.slice(0, routes.indexOf(own));
  return ahead.flatMap((route, at) => (overlaps(route, host) && forwards(route) ? [at] : []));
}
