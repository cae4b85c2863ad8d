/** Reads what a listener does with the requests for one host, whether its routes name that host or not. */
import { coversHost, isForOtherHost, refusesAll } from '../route-order/index.ts';
import type { Document, Listener, Route } from './document.ts';
import { hostOf, isConditional, isForHost } from './hosts.ts';

export interface SiteView {
  readonly listener: Listener;
  readonly host: string;
  /** The routes that can get requests for the host, in their order. `main` is the last one. */
  readonly routes: readonly Route[];
  /** The route that gets all remaining requests. It may be one for many hosts. */
  readonly main: Route | undefined;
}

/** The host `*` stands for a name that no route mentions. */
export function viewOf(listener: Listener, host: string): SiteView {
  const matching = listener.routes.filter(
    (route) => !route.passthrough && !isForOtherHost(route.match, host) && coversHost(hostOf(route), host),
  );
  const mainAt = matching.findIndex((route) => !isConditional(route));
  return { listener, host, routes: mainAt === -1 ? matching : matching.slice(0, mainAt + 1), main: matching[mainAt] };
}

/**
 * Returns the refusals for many hosts that precede all other routes of the view, and that stay ahead of the host's own.
 * `replaceRoutes` puts a new host ahead of the refusals of a wildcard that is a site itself, so those count only if a
 * route of the host follows them already.
 */
export function leadingRefusals({ listener, routes, host }: SiteView): Route[] {
  const end = routes.findIndex((route) => isForHost(route, host) || !isConditional(route) || !refusesAll(route));
  const [refusals, next] = end === -1 ? [[...routes]] : [routes.slice(0, end), routes[end]];
  if (next !== undefined && isForHost(next, host)) return refusals;
  const isSite = (wildcard: string): boolean =>
    wildcard !== '*' && listener.routes.some((route) => isForHost(route, wildcard) && !isConditional(route));
  const siteAt = refusals.findIndex((route) => isSite(hostOf(route)));
  return siteAt === -1 ? refusals : refusals.slice(0, siteAt);
}

/** Returns a route without its host. The copy of a route for many hosts also loses its name, which is its key. */
export function asRuleOf(host: string, route: Route): Route {
  const { name, match: { host: _host, ...match } = {}, ...rest } = route;
  return { ...(name !== undefined && isForHost(route, host) && { name }), match, ...rest };
}

/** Returns the pools to which a route forwards. */
export const poolsOf = ({ pool, split = [] }: Route): string[] => (pool ? [pool, ...split.map((to) => to.pool)] : []);

/** Whether anything but the routes of the host uses the pool. Routes, splits, filters and DNS all call the field `pool`. */
export function isPoolShared({ listeners, steering }: Document, pool: string, host: string): boolean {
  const others = listeners.map((listener) => {
    const isHttp = listener.protocol.startsWith('http');
    return [listener.filters, listener.routes.filter((route) => !isHttp || !isForHost(route, host))];
  });
  return JSON.stringify([others, steering]).includes(`"pool":"${pool}"`);
}
