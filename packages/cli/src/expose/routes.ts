/** Finds and places the routes of a site among those of a listener, where the first match wins. */
import {
  admitsRequests,
  coversHost,
  hidesRoute,
  isProtected,
  isWholeSite,
  missingFilters,
  refusesAll,
  requestSet,
} from '@flotilla/shared';
import type { Route } from './document.ts';

/** A host pattern, or null for the site that serves all hosts. */
export type SiteHost = string | null;

const hostOf = (route: Route): string => requestSet(route.match).host;

export const isForHost = (route: Route, host: SiteHost): boolean =>
  !route.passthrough && hostOf(route) === (host ?? '*');

export const forwards = (route: Route): boolean => typeof route.pool === 'string';

const isConditional = (route: Route): boolean => !isWholeSite(requestSet(route.match));

/** Returns the route for all requests to the host. */
export const siteRoute = (routes: readonly Route[], host: SiteHost): Route | undefined =>
  routes.find((route) => isForHost(route, host) && !isConditional(route));

/** Whether a route that is not specific to the host can match its requests. */
const overlaps = (route: Route, host: string): boolean =>
  !route.passthrough && hostOf(route) !== host && coversHost(hostOf(route), host);

const copyFor = ({ name: _name, ...route }: Route, host: string): Route => ({
  ...route,
  match: { ...route.match, host },
});

const isHidden = (routes: readonly Route[], at: number, route: Route): boolean =>
  routes.slice(0, at).some((other) => hidesRoute(other, route));

/** Returns the route that gets the host's remaining requests, which may be one for many hosts. */
export const fallbackRoute = (routes: readonly Route[], host: SiteHost): Route | undefined =>
  routes.find((route) => hidesRoute(route, { match: { host } }));

/** A site inherits these from the route that has served it, because clients must not be able to send identity headers. */
export function removedHeaders(previous: Route | undefined): Route {
  const remove = previous?.headers?.remove ?? [];
  return remove.length === 0 ? {} : { headers: { remove } };
}

/** Adds the access filters of the route that has served the site so far. One that refuses everything has not served it. */
export function withFiltersOf(previous: Route | undefined, route: Route): Route {
  const missing = previous === undefined || refusesAll(previous) ? [] : missingFilters(route, previous);
  if (missing.length === 0) return route;
  // Browsers send preflight requests without credentials, so `cors` must stay ahead of authentication.
  const own = route.filters ?? [];
  return { ...route, filters: own.toSpliced(own.findLastIndex(({ type }) => type === 'cors') + 1, 0, ...missing) };
}

/**
 * Returns the routes that a site takes along to another listener, its main route last. These are its own routes, and copies
 * of the general rules that protect it, with their exceptions.
 */
export function portableRoutes(routes: readonly Route[], host: string): Route[] {
  const fallback = fallbackRoute(routes, host);
  const own = siteRoute(routes, host);
  const main = own ?? fallback;
  if (main === undefined || !forwards(main)) return [];
  const ahead = routes.slice(0, routes.indexOf(main)).filter(isConditional);
  const rules = ahead.filter((route) => coversHost(hostOf(route), host) && isProtected(route));
  const carried = ahead.flatMap((route) => {
    if (isForHost(route, host)) return [route];
    const copy = copyFor(route, host);
    const isCopied = isHidden(ahead, ahead.indexOf(route), copy);
    return overlaps(route, host) && !isCopied && rules.some((rule) => hidesRoute(rule, copy)) ? [copy] : [];
  });
  const last = withFiltersOf(fallback, own ?? { ...removedHeaders(main), match: { host }, pool: main.pool ?? null });
  return own !== undefined || rules.length > 0 || isProtected(last) ? [...carried, last] : [];
}

/** Whether requests for the host get anything but a redirect to HTTPS, also through a route for many hosts. */
export function servesPlainly(routes: readonly Route[], host: string): boolean {
  const matching = routes.filter((route) => isForHost(route, host) || overlaps(route, host));
  const main = matching.find((route) => !isConditional(route));
  return main === undefined ? matching.some(forwards) : main.redirect?.scheme !== 'https';
}

/**
 * Replaces the site's route with `added`, whose last route is the new one. A new site goes ahead of catch-all routes
 * and of general routes to other pools. It stays behind more specific routes, and behind general rules that respond,
 * redirect or have an access filter. A redirect may pass the latter, because it gives access to nothing.
 */
export function withSiteRoutes(routes: readonly Route[], host: SiteHost, added: readonly Route[]): Route[] {
  const current = siteRoute(routes, host);
  const at = current === undefined ? -1 : routes.indexOf(current);
  if (host === null) return at === -1 ? [...routes, ...added] : routes.toSpliced(at, 1, ...added);
  const isCatchAll = (route: Route): boolean => overlaps(route, host) && !isConditional(route);
  const admits = added.some(admitsRequests);
  const isRule = (route: Route): boolean =>
    overlaps(route, host) && (!forwards(route) || (admits && isProtected(route)));
  const opens =
    admits &&
    current !== undefined &&
    !admitsRequests(current) &&
    routes.slice(at).some((route) => isRule(route) && isConditional(route));
  if (at !== -1 && !opens && !routes.slice(0, at).some(isCatchAll)) return routes.toSpliced(at, 1, ...added);
  const others = routes.filter((route) => route !== current);
  const indexOrEnd = (index: number): number => (index === -1 ? others.length : index);
  const reachable = others.slice(0, indexOrEnd(others.findIndex(isCatchAll)));
  const firstGeneral = reachable.findIndex((route) => overlaps(route, host) && forwards(route));
  const lastAhead = reachable.findLastIndex((route) => coversHost(host, hostOf(route)) || isRule(route));
  return others.toSpliced(firstGeneral === -1 ? reachable.length : Math.max(firstGeneral, lastAhead + 1), 0, ...added);
}

/** Returns the positions of general routes that send some of the site's requests to another pool. */
export function divertingRoutes(routes: readonly Route[], host: string): number[] {
  const own = siteRoute(routes, host);
  const ahead = own === undefined ? [] : routes.slice(0, routes.indexOf(own));
  return ahead.flatMap((route, at) =>
    overlaps(route, host) && forwards(route) && !isHidden(ahead, at, copyFor(route, host)) ? [at] : [],
  );
}

/**
 * Makes the general rules for the site's previous pool follow it to its new one. Each copy directly precedes its
 * original, so every request passes the same filters as before.
 */
export function withRulesFollowing(routes: readonly Route[], host: string, previous: Route['pool']): Route[] {
  const pool = siteRoute(routes, host)?.pool ?? null;
  const diverting = pool === previous ? [] : divertingRoutes(routes, host);
  return routes.flatMap((route, at) =>
    diverting.includes(at) && route.pool === previous ? [{ ...copyFor(route, host), pool }, route] : [route],
  );
}
