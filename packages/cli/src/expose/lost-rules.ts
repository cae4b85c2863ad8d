/**
 * Finds an access rule that applies to a host now, but would not apply to its app. The cluster accepts such a write from a
 * file, whose author can see the rules. It refuses by itself to open a backend that stays protected under another name.
 */
import { accessFilters, coversHost, isProtected, isSame, refusesAll, requestSet } from '@flotilla/shared';
import {
  type Document,
  hostOf,
  isConditional,
  isForHost,
  leadingRefusals,
  type Listener,
  poolsOf,
  type Route,
  servesHttp,
  type SiteView,
  viewOf,
} from '@flotilla/shared/apps';
import { resolveListenerAddress } from '@flotilla/shared/schema';
import { mainRouteOf } from './main-route.ts';
import { type Backends, sharesBackend } from './pool.ts';

/** Where the app will serve its host. */
export interface Destination {
  readonly host: string;
  readonly protocol: 'http' | 'https';
  readonly port: number;
  readonly address: string | null;
}

/** Returns a description of the rule, or null. */
export function findLostRule(document: Document, destination: Destination, backends: Backends): string | null {
  const { host } = destination;
  const target = listenerAt(document, destination);
  // A pool that finds its backends through DNS may have any of them.
  const isApplication = (pool: string): boolean =>
    sharesBackend(document, pool, backends) || document.pools.some(({ name, discover }) => name === pool && discover);
  const reachesApplication = (route: Route): boolean => poolsOf(route).some(isApplication);
  // A site that stays on its listener keeps its rules, so only other backends can lose one.
  if (target !== undefined && mainRouteOf(target, host)?.pool)
    return lostCondition(viewOf(target, host), reachesApplication) ?? lostAddressRule(document, backends);
  const isOwn = (route: Route): boolean => isForHost(route, host) && poolsOf(route).length > 0;
  for (const listener of document.listeners.filter(servesHttp)) {
    const view = viewOf(listener, host);
    if (!view.routes.some((route) => isOwn(route) || reachesApplication(route))) continue;
    const rule = lostListenerRule(view, target) ?? lostRoute(view, target) ?? lostCondition(view, reachesApplication);
    if (rule !== null) return rule;
  }
  return lostAddressRule(document, backends) ?? lostDenyList(document, target, backends);
}

/**
 * Finds the route with which another name admits only some clients to a backend that no whole site uses. Unlike the
 * cluster, this also counts a route that excludes addresses with `not`.
 */
function lostAddressRule(document: Document, backends: Backends): string | null {
  const reaching = document.listeners.filter(servesHttp).flatMap((listener) =>
    listener.routes
      .filter((route) => poolsOf(route).some((pool) => sharesBackend(document, pool, backends)))
      .filter((route) => viewOf(listener, hostOf(route)).routes.includes(route))
      .map((route) => ({ listener, route })),
  );
  const lost = reaching.find(({ route }) => testsAddress(route));
  if (lost === undefined || reaching.some(({ route }) => !isConditional(route))) return null;
  return `the conditions of ${positionOf(lost.route, lost.listener)}`;
}

/** The cluster does not count a list of blocked clients as a protection under another name. */
function lostDenyList(document: Document, target: Listener | undefined, backends: Backends): string | null {
  const reaches = (route: Route): boolean => poolsOf(route).some((pool) => sharesBackend(document, pool, backends));
  const serving = document.listeners.filter((listener) => servesHttp(listener) && listener.routes.some(reaches));
  const isLost = !target?.deny?.length && serving.every(({ deny }) => deny?.length);
  return isLost && serving[0] !== undefined ? `the deny list of listener ${serving[0].name}` : null;
}

/** Returns undefined if the app gets a new listener. */
function listenerAt({ listeners, steering }: Document, { host, protocol, port, address }: Destination) {
  const ipOf = (entry: string): string | null => resolveListenerAddress(entry, steering?.addresses ?? []);
  const onPort = listeners.filter((listener) => listener.protocol === protocol && listener.port === port);
  const general = onPort.find(({ addresses = [] }) => addresses.length === 0);
  if (address !== null)
    return onPort.find(({ addresses = [] }) => addresses.map(ipOf).includes(ipOf(address))) ?? general;
  return onPort.find(({ routes }) => routes.some((route) => isForHost(route, host))) ?? general ?? onPort[0];
}

/** Returns the rules of a listener for a host, each with its name and everything that decides whom it admits. */
function rulesOf(listener: Listener, host: string): (readonly [name: string, ...definition: unknown[]])[] {
  const { allow = [], deny = [], tls, trustedProxies = [] } = listener;
  const concernsHost = (named: string): boolean => coversHost(named, host) || coversHost(host, named);
  const filters = accessFilters(listener).filter(({ when }) => concernsHost(requestSet(when).host));
  return [
    ...(allow.length > 0 ? [['allow list', allow] as const] : []),
    ...deny.map((network) => ['deny list', network] as const),
    ...(tls?.clientCa && tls.clientAuth !== 'optional' ? [['client CA', tls.clientCa] as const] : []),
    ...filters.map((filter) => [`${filter.type} filter`, filter, trustedProxies] as const),
  ];
}

function lostListenerRule({ listener, host }: SiteView, target: Listener | undefined): string | null {
  const kept = target === undefined ? [] : rulesOf(target, host);
  const lost = rulesOf(listener, host).find((rule) => !kept.some((other) => isSame(other, rule)));
  return lost === undefined ? null : `the ${lost[0]} of listener ${listener.name}`;
}

/** The routes of the host itself become those of the app. One for many hosts counts only if it precedes them. */
function lostRoute({ listener, host, routes }: SiteView, target: Listener | undefined): string | null {
  const kept = target === undefined ? [] : routesAhead(viewOf(target, host));
  // A refusal of all remaining requests only keeps out the names that have no site yet.
  const isRule = (route: Route): boolean =>
    (isProtected(route) && (isConditional(route) || !refusesAll(route))) || testsAddress(route);
  const lost = routes.find(
    (route) => !isForHost(route, host) && isRule(route) && !kept.some((other) => isSame(other, route)),
  );
  return lost === undefined ? null : `the access rule in ${positionOf(lost, listener)}`;
}

function routesAhead(view: SiteView): readonly Route[] {
  const firstOwnAt = view.routes.findIndex((route) => isForHost(route, view.host));
  return firstOwnAt === -1 ? leadingRefusals(view) : view.routes.slice(0, firstOwnAt);
}

/** If only some requests reach the application, the lack of a route keeps the others out. */
function lostCondition(view: SiteView, reachesApplication: (route: Route) => boolean): string | null {
  const { listener, host, routes, main } = view;
  if (main !== undefined && reachesApplication(main)) return null;
  const partial =
    main?.pool && isForHost(main, host)
      ? routes.find((route) => reachesApplication(route) && testsAddress(route))
      : routes.find((route) => reachesApplication(route) || (route.pool && testsAddress(route)));
  return partial === undefined ? null : `the conditions of ${positionOf(partial, listener)}`;
}

const testsAddress = ({ match }: Route): boolean => [match, ...(match?.not ?? [])].some((entry) => entry?.clientIp);

const positionOf = (route: Route, { name, routes }: Listener): string =>
  `routes[${routes.indexOf(route)}] of listener ${name}`;
