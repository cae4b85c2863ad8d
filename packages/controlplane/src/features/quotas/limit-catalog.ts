/** Lists the rate limits and the connection limits per client that this node serves, including those of provided routes. */
import {
  connectionLimitId,
  type FilterConfigOf,
  type ListenerSpec,
  rateLimitId,
  type RateLimitStatus,
  type RemovedNames,
  routeId,
  type RouteSpec,
  type RoutingSnapshot,
} from '@flotilla/shared';
import { describeRoute } from '../topology/index.ts';

type UsageField = 'admittedRate' | 'exceededRate' | 'exceededCount' | 'keys' | 'countError';
export type LimitDescription = Omit<RateLimitStatus, UsageField>;

type Filtered = Pick<RouteSpec, 'filters'>;
type Listener = Pick<ListenerSpec, 'name' | 'filters' | 'routes' | 'maxConnectionsPerClient'>;

export class LimitCatalog {
  /** The limits are described on first use, so that configuration changes do not wait for it. */
  readonly #listeners = new Map<string, { readonly listener: Listener; limits?: readonly LimitDescription[] }>();

  update({ listeners }: RoutingSnapshot, removed?: RemovedNames): void {
    for (const name of removed?.listeners ?? this.#listeners.keys()) this.#listeners.delete(name);
    for (const listener of listeners) this.#listeners.set(listener.name, { listener });
  }

  list(): LimitDescription[] {
    // The order of updates differs between the nodes.
    const entries = [...this.#listeners.values()].sort((a, b) => (a.listener.name < b.listener.name ? -1 : 1));
    return entries.flatMap((entry) => (entry.limits ??= describeLimits(entry.listener)));
  }
}

export function hasRateLimit({ filters }: Filtered): boolean {
  return filters?.some(({ type }) => type === 'rate-limit') === true;
}

function rateLimitsOf({ filters = [] }: Filtered): FilterConfigOf<'rate-limit'>[] {
  return filters.filter((filter) => filter.type === 'rate-limit');
}

function describeLimits(listener: Listener): LimitDescription[] {
  const { name, routes, maxConnectionsPerClient } = listener;
  const limits = [
    ...(maxConnectionsPerClient > 0 ? [describeConnectionLimit(listener)] : []),
    ...rateLimitsOf(listener).map((config) => describeRateLimit(name, null, config)),
    ...routes.flatMap((route) => rateLimitsOf(route).map((config) => describeRateLimit(name, route, config))),
  ];
  // Equal filters on routes with equal conditions are one filter to the proxy threads.
  return [...new Map(limits.map((limit) => [limit.id, limit])).values()];
}

function describeRateLimit(
  listener: string,
  route: RouteSpec | null,
  config: FilterConfigOf<'rate-limit'>,
): LimitDescription {
  const { name, key, requests, perMs, burst, mode } = config;
  return {
    id: rateLimitId(listener, route === null ? '' : JSON.stringify(route.match), config),
    type: 'requests',
    listener,
    route: route === null ? null : summarize(route),
    name,
    key,
    limit: requests,
    perMs,
    burst: burst ?? requests,
    mode,
  };
}

function summarize(route: RouteSpec): LimitDescription['route'] {
  const { host, path, conditions } = describeRoute(route);
  return { key: routeId(route), host, path, conditions };
}

function describeConnectionLimit({ name, maxConnectionsPerClient }: Listener): LimitDescription {
  return {
    id: connectionLimitId(name),
    type: 'connections',
    listener: name,
    route: null,
    name: null,
    key: 'client-ip',
    limit: maxConnectionsPerClient,
    perMs: null,
    burst: null,
    mode: 'enforce',
  };
}
