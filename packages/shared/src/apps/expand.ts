/** Expands an app into listeners, routes, pools and certificates. The result depends only on the arguments. */
import { actionsOf, ALIVE_STATUSES } from '../schema/index.ts';
import { backendId } from '../short-forms/index.ts';
import type { Filter, Listener, Pool, Route } from './document.ts';
import { canonicalHost, hostOf, isAddress, isConditional, isExactName } from './hosts.ts';
import type { HostPlacement, ListenerRef, Placement } from './placement.ts';
import type { Resources } from './resources.ts';
import { type App, DEFAULT_PORTS, mainPoolOf } from './schema.ts';

export interface ExpandOptions {
  /** The name for the pool of `backends`. A site that was taken over keeps its pool, and with it its health and sessions. */
  readonly poolName?: string;
  /** The port on which clients reach the HTTPS listener, if a container or a port offset changes it. */
  readonly redirectPort?: number;
  /** If true, routes and limits get no names, and keep those that they have. Scripts find such routes by their host. */
  readonly keepsNames?: boolean;
}

const READY_STATUSES = [200, 204];
/** Filters of these types share their counters with all filters of the same name. */
const LIMIT_TYPES = new Set(['rate-limit', 'concurrency-limit']);

export function expandApp(app: App, placement: Placement, options: ExpandOptions = {}): Resources {
  const main = mainPoolOf(app, options.poolName ?? app.app);
  const rules = rulesOf(app, options);
  const sites = placement.hosts.map((place) => ({ ...place, routes: routesFor(place.host, rules) }));
  const listeners = new Map<string, Listener>();
  const add = (ref: ListenerRef, routes: readonly Route[], certificates: readonly string[] = []): void => {
    const part = listeners.get(ref.name) ?? { ...ref, ...(ref.name === placement.ownListener && app.listener) };
    const presented = [...new Set([...(part.tls?.certificates ?? []), ...certificates])];
    const tls = presented.length === 0 ? {} : { tls: { ...part.tls, certificates: presented } };
    listeners.set(ref.name, { ...part, ...tls, routes: [...(part.routes ?? []), ...routes] });
  };
  for (const site of sites) {
    const { http, https, routes } = site;
    if (http !== null)
      add(http, https === null || site.isRedirectDeferred ? routes : [redirectOf(site, https, options)]);
    if (https !== null) add(https, routes, site.certificates);
  }
  return {
    hosts: app.hosts,
    listeners: [...listeners.values()],
    ownListener: placement.ownListener,
    pools: [...(main === null ? [] : [main]), ...(app.pools ?? [])].map((pool) => withDefaults(pool, sites)),
    certificates: [...(app.certificates ?? []), ...placement.ordered],
  };
}

/**
 * Returns the app's routes with their names, actions and filters, and a last one for all remaining requests. That one keeps
 * requests from falling through to the route of another site.
 */
export function rulesOf(app: App, { poolName = app.app, keepsNames = false }: ExpandOptions = {}): Route[] {
  const main = mainPoolOf(app, poolName);
  const { routes: given = [], filters: common = [] } = app;
  const hasLast = given.some((route) => hostOf(route) === '*' && !isConditional(route));
  const routes = hasLast ? given : [...given, main === null ? { respond: { status: 404 } } : {}];
  const poolFor = (name: string): string => (name === app.app && main !== null ? main.name : name);
  const own = (filter: Filter, position: string): Filter => ({
    ...filter,
    ...(filter.pool !== undefined && { pool: poolFor(filter.pool) }),
    ...(filter.forPool !== undefined && { forPool: poolFor(filter.forPool) }),
    ...(LIMIT_TYPES.has(filter.type) && !keepsNames && { name: limitName(app.app, filter.name ?? position) }),
  });
  return routes.map((route, at): Route => {
    const pool = actionsOf({ ...route }).length === 0 ? main?.name : route.pool;
    const pools = [pool, ...(route.split ?? []).map((share) => share.pool)].map((name) => name && poolFor(name));
    const applies = ({ forPool }: Filter): boolean => forPool === undefined || pools.includes(forPool);
    const filters = [
      ...common.map((filter, index) => own(filter, `${index}`)).filter(applies),
      ...(route.filters ?? []).map((filter, index) => own(filter, `${at}-${index}`)),
    ];
    return {
      ...(app.public !== undefined && { public: app.public }),
      ...route,
      ...(!keepsNames && { name: routeName(app.app, route, at) }),
      ...(pool && { pool: poolFor(pool) }),
      ...(route.split && { split: route.split.map((share) => ({ ...share, pool: poolFor(share.pool) })) }),
      ...(filters.length > 0 && { filters }),
    };
  });
}

/** Whether the backend's ID is the one that it gets if a file gives only its address. */
export const hasDerivedId = ({ id, address }: { readonly id: string; readonly address: string }): boolean =>
  id === backendId(address);

/** The prefix keeps the metrics of two apps apart. */
function routeName(app: string, route: Route, at: number): string {
  const { name } = route;
  if (name === undefined) return hostOf(route) === '*' && !isConditional(route) ? app : `${app}.${at}`;
  return name === app || name.startsWith(`${app}.`) ? name : `${app}.${name}`;
}

/** The name gives the copies of a limit on all routes and hosts one budget, and its prefix keeps other apps out of it. */
const limitName = (app: string, name: string): string =>
  name.startsWith(`${app}--`) ? name : backendId(`${app}--${name}`);

const routesFor = (host: string, rules: readonly Route[]): Route[] =>
  rulesFor(host, rules).map((route) => ({ ...route, match: { ...route.match, host } }));

/** Returns the rules that a host gets a copy of. */
export function rulesFor(host: string, rules: readonly Route[]): Route[] {
  const isOwn = ({ match }: Route): boolean => Boolean(match?.host) && canonicalHost(match?.host ?? '') === host;
  const ownLastAt = rules.findIndex((route) => isOwn(route) && !isConditional(route));
  // A route that takes all requests of one host, such as the redirect of www, makes the later common ones unnecessary there.
  const isReached = (at: number): boolean => ownLastAt === -1 || at < ownLastAt;
  return rules.filter((route, at) => isOwn(route) || (hostOf(route) === '*' && isReached(at)));
}

type Site = HostPlacement & { readonly routes: readonly Route[] };

/** The redirect has no filters, because it gives access to nothing, and a login would ask for the password without TLS. */
function redirectOf({ host, routes }: Site, https: ListenerRef, { redirectPort = https.port }: ExpandOptions): Route {
  const name = routes.at(-1)?.name;
  const redirect = { scheme: 'https', ...(redirectPort !== DEFAULT_PORTS.https && { port: redirectPort }) };
  return { ...(name !== undefined && { name }), match: { host }, redirect };
}

/** Makes the health check and the TLS handshake look like the requests of the site, where the app does not set them. */
function withDefaults(pool: Pool, sites: readonly Site[]): Pool {
  const forwards = ({ pool: name, split = [] }: Route): boolean =>
    name === pool.name || split.some((share) => share.pool === pool.name);
  const users = sites.filter(({ routes }) => routes.some(forwards));
  const site = users.find(({ host }) => isExactName(host)) ?? users[0];
  const name = site !== undefined && isExactName(site.host) ? site.host : null;
  const named = withServerName(pool, name);
  const { health = {} } = pool;
  if ((health.protocol ?? 'http') !== 'http') return named;
  // The check of `/` is a guess. If it is wrong for a server, all backends are down, and requests must still get through.
  const isGuess = health.path === undefined;
  const check = isGuess ? { path: '/', expectStatus: ALIVE_STATUSES } : { expectStatus: READY_STATUSES };
  const checked = { ...(isGuess && { failOpen: true }), ...named, health: { ...check, ...health } };
  // A check of another port does not go to the application.
  if (site === undefined || health.host !== undefined || health.port) return checked;
  const host = site.routes.findLast(forwards)?.rewrite?.host ?? name;
  const forwarded = { ...(name !== null && { 'X-Forwarded-Host': name }), 'X-Forwarded-Proto': schemeOf(site) };
  const given = new Set(Object.keys(health.headers ?? {}).map((header) => header.toLowerCase()));
  const added = Object.entries(forwarded).filter(([header]) => !given.has(header.toLowerCase()));
  const headers = { ...Object.fromEntries(added), ...health.headers };
  return { ...checked, health: { ...checked.health, host, headers } };
}

const schemeOf = ({ https }: Site): string => (https === null ? 'http' : 'https');

/** SNI cannot be an address, and a server with several sites needs it to select the certificate. */
function withServerName(pool: Pool, serverName: string | null): Pool {
  const { upstream, backends = [] } = pool;
  const hasOnlyAddresses =
    backends.length > 0 && backends.every(({ address }) => isAddress(address.replace(/:\d+$/, '')));
  if (!upstream?.tls || !hasOnlyAddresses) return pool;
  return { ...pool, upstream: { ...upstream, tls: { serverName, ...upstream.tls } } };
}
