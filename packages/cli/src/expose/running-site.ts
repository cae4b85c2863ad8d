/** Finds the routes and the pool that a name has so far. Its backends decide whether routes for many hosts count. */
import { admitsRequests, hidesRoute, missingFilters, refusesAll } from '@flotilla/shared';
import {
  type Document,
  isConditional,
  isForHost,
  type Listener,
  type Pool,
  poolsOf,
  type Route,
  servesHttp,
  type SiteView,
  viewOf,
} from '@flotilla/shared/apps';
import { backendIdentities } from '@flotilla/shared/runtime';
import { refusal } from './refusal.ts';

export interface RunningSite {
  /** The listener from which the routes come. Its own access rules belong to the site too. */
  readonly listener: Listener;
  /** The routes with conditions, as the configuration has them. */
  readonly special: readonly Route[];
  /** The route for all remaining requests, if it forwards. */
  readonly main: Route | undefined;
  /** The pools whose place the site's pool takes. It gets the settings of the first. */
  readonly pools: readonly Pool[];
}

export interface SitePlace {
  readonly host: string;
  /** The listener that is to serve the site. */
  readonly target: Listener;
  /** The listener for HTTP, which may be `target`. */
  readonly http: Listener;
}

/** Returns the route with which the host itself takes all its remaining requests, even if another route hides it. */
export const mainRouteOf = ({ routes }: Listener, host: string): Route | undefined =>
  routes.find((route) => isForHost(route, host) && !isConditional(route));

export const isHidden = (listener: Listener, host: string): boolean =>
  ![undefined, viewOf(listener, host).main].includes(mainRouteOf(listener, host));

/** Ignores the routes that hide the site's main route, because that route is about to move ahead of them. */
function intendedView(listener: Listener, host: string): SiteView {
  if (!isHidden(listener, host)) return viewOf(listener, host);
  const routes = listener.routes.filter((route) => isForHost(route, host) || isConditional(route));
  return { ...viewOf({ ...listener, routes }, host), listener };
}

/** `backends` are the `backendIdentities` of `--to`. A new site has no pools, but it may have special routes already. */
export function findRunningSite(document: Document, place: SitePlace, backends: readonly string[]): RunningSite {
  const { host, target, http } = place;
  const poolsNamed = (names: readonly unknown[]): Pool[] =>
    [...new Set(names)].flatMap((name) => document.pools.find((pool) => pool.name === name) ?? []);
  const sharing = (names: readonly unknown[]): Pool[] =>
    poolsNamed(names).filter((pool) => backendIdentities(pool).some((backend) => backends.includes(backend)));
  const listeners = new Set([target, http, ...document.listeners.filter(servesHttp)]);
  const views = [...listeners].map((listener) => intendedView(listener, host));
  const isOwn = (route: Route): boolean => isForHost(route, host);
  const isSameApplication = ({ main }: SiteView): boolean => sharing([main?.pool]).length > 0;
  const source = views.find(({ main }) => main?.pool && isOwn(main)) ?? views.find(isSameApplication);
  const [onTarget = viewOf(target, host)] = views;
  if (source?.main !== undefined) {
    const { listener, main } = source;
    if (listener === target) return { listener, main, special: specialOf(source), pools: poolsNamed([main.pool]) };
    // What the target does for the same application, or for this host by name, still comes first.
    const joins = isSameApplication(onTarget) ? onTarget.main : undefined;
    const staying = specialOf(onTarget).filter((route) => joins !== undefined || isOwn(route));
    const moving = specialOf(source).filter((route) => !staying.some((other) => hidesRoute(other, route)));
    const filters = [...(main.filters ?? []), ...missingFilters(main, joins ?? {})];
    const joined = { ...main, ...(filters.length > 0 && { filters }) };
    return { listener, main: joined, special: [...staying, ...moving], pools: poolsNamed([main.pool, joins?.pool]) };
  }
  const near = views.filter(({ listener, main }) => listener === target || (listener === http && !main?.redirect));
  for (const view of near) {
    const pools = sharing(view.routes.flatMap(poolsOf)).slice(0, 1);
    const special = specialOf(view).filter((route) => pools.length > 0 || isOwn(route));
    if (special.length === 0 && pools.length === 0) continue;
    refuseGuess(view, special, pools[0]);
    return { listener: view.listener, main: undefined, special, pools };
  }
  return { listener: target, main: undefined, special: [], pools: [] };
}

const specialOf = ({ routes, main }: SiteView): Route[] => routes.filter((route) => route !== main);

/** `pool` has backends of `--to`, but gets only some of the requests for the host. */
function refuseGuess({ host, listener, main }: SiteView, special: readonly Route[], pool: Pool | undefined): void {
  if (pool !== undefined && main !== undefined && admitsRequests(main) && !refusesAll(main))
    throw refusal(
      `pool ${pool.name} gets only some requests for ${host} on listener ${listener.name}, and it is unclear whether it should get the others`,
      `change the backends of pool ${pool.name}, or add a route for ${host}`,
    );
  if (special.some((route) => isForHost(route, host) && admitsRequests(route) && route.match?.clientIp) && !main?.pool)
    throw refusal(
      `listener ${listener.name} serves ${host} only to some addresses, and a route for all requests would open it`,
      `change the backends of the pool of ${host}`,
    );
}
