/** Lists the routes that an app's file describes. */
import {
  type App,
  canonicalHost,
  type Filter,
  hostOf,
  isConditional,
  mainPoolOf,
  type Route,
} from '@flotilla/shared/apps';
import { actionsOf } from '@flotilla/shared/schema';
import { backendId } from '@flotilla/shared/yaml';

export interface ExpandOptions {
  /** The name for the pool of `backends`. A site that was taken over keeps its pool, and with it its health and sessions. */
  readonly poolName?: string;
  /** The port on which clients reach the HTTPS listener, if a container or a port offset changes it. */
  readonly redirectPort?: number;
  /** If true, routes and limits get no names, and keep those that they have. Scripts find such routes by their host. */
  readonly keepsNames?: boolean;
}

/** Filters of these types share their counters with all filters of the same name. */
const LIMIT_TYPES = new Set(['rate-limit', 'concurrency-limit']);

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

/** The prefix keeps the metrics of two apps apart. */
function routeName(app: string, route: Route, at: number): string {
  const { name } = route;
  if (name === undefined) return hostOf(route) === '*' && !isConditional(route) ? app : `${app}.${at}`;
  return name === app || name.startsWith(`${app}.`) ? name : `${app}.${name}`;
}

/** The name gives the copies of a limit on all routes and hosts one budget, and its prefix keeps other apps out of it. */
const limitName = (app: string, name: string): string =>
  name.startsWith(`${app}--`) ? name : backendId(`${app}--${name}`);

/** Returns the rules that a host gets a copy of. */
export function rulesFor(host: string, rules: readonly Route[]): Route[] {
  const isOwn = ({ match }: Route): boolean => Boolean(match?.host) && canonicalHost(match?.host ?? '') === host;
  const ownLastAt = rules.findIndex((route) => isOwn(route) && !isConditional(route));
  // A route that takes all requests of one host, such as the redirect of www, makes the later common ones unnecessary there.
  const isReached = (at: number): boolean => ownLastAt === -1 || at < ownLastAt;
  return rules.filter((route, at) => isOwn(route) || (hostOf(route) === '*' && isReached(at)));
}
