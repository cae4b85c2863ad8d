/** Precomputes what the cache has to know about the configuration of a route. */
import { hash } from 'node:crypto';
import {
  dropsUnderscoreHeaders,
  type FilterConfig,
  type ListenerSpec,
  parseTemplate,
  type RouteSpec,
} from '@flotilla/shared';
import type { CacheConfig } from '../../cache/policy.ts';
import { KIND, kindOf } from '../../cache/request-headers.ts';
import { foldName } from '../../message/field-names.ts';
import { FilterCondition } from '../../routing/filter-condition.ts';
import type { Pool } from '../../routing/table.ts';
import type { Exchange } from '../exchange.ts';

/** These cannot change what a backend responds. An operator adds them during an incident, and must not lose the pages. */
const NEUTRAL_FILTERS = new Set<FilterConfig['type']>([
  'cache',
  'compress',
  'concurrency-limit',
  'cors',
  'deny',
  'error-page',
  'maintenance',
  'mirror',
  'rate-limit',
]);

/** The cache filters of a route and its listener. */
export interface CacheRoute {
  readonly listener: ListenerSpec;
  /** Those of the route come first, so that they can differ from that of the listener. */
  readonly filters: readonly { readonly config: CacheConfig; readonly when: FilterCondition | null }[];
  /** Stands for everything in the configuration that shapes the request to the backend. */
  readonly digest: string;
  /** The filters among those that apply only to some requests. */
  readonly conditional: readonly FilterConfig[];
  /** The headers in which a filter can pass a client's cookies or credentials on to the backend. */
  readonly personalHeaders: readonly string[];
}

const routes = new WeakMap<RouteSpec, CacheRoute>();

/** Returns null if neither the route nor its listener has a cache filter. */
export function cacheRouteOf({ listener, route }: Exchange): CacheRoute | null {
  if (route === null) return null;
  let found = routes.get(route.spec);
  if (found?.listener !== listener.spec) routes.set(route.spec, (found = compileRoute(listener.spec, route.spec)));
  return found.filters.length === 0 ? null : found;
}

function compileRoute(listener: ListenerSpec, route: RouteSpec): CacheRoute {
  const all = [...(route.filters ?? []), ...(listener.filters ?? [])];
  const filters = all
    .filter((config) => config.type === 'cache')
    .map((config) => ({ config, when: config.when === undefined ? null : new FilterCondition(config) }));
  if (filters.length === 0) return { listener, filters, digest: '', conditional: [], personalHeaders: [] };
  const shaping = all.filter(({ type }) => !NEUTRAL_FILTERS.has(type));
  const directives = route.headers.response.set.filter(({ name }) => foldName(name) === 'cache-control');
  const sent = [route.rewrite, route.headers.request, dropsUnderscoreHeaders(listener)];
  const digest = hash('sha256', JSON.stringify([listener.name, route.match, sent, directives, shaping]), 'base64url');
  return {
    listener,
    filters,
    digest: digest.slice(0, 16),
    conditional: shaping.filter(({ when }) => when !== undefined),
    personalHeaders: personalHeadersOf([...(listener.filters ?? []), ...(route.filters ?? [])]),
  };
}

/** A header with a constant value is the same for all clients, so it identifies none of them, whatever its name. */
function personalHeadersOf(filters: readonly FilterConfig[]): string[] {
  const names: string[] = [];
  const isPersonal = (name: string): boolean =>
    foldName(name) === 'cookie' || kindOf(name) === KIND.credential || names.includes(foldName(name));
  for (const { request } of filters.filter((config) => config.type === 'headers')) {
    for (const [name, value] of [request.set, request.setIfAbsent, request.append].flatMap(Object.entries<string>)) {
      const variables = parseTemplate(value).filter((part) => !('text' in part));
      const copies = variables.some(
        (part) => part.kind === 'cookie' || (part.kind === 'header' && isPersonal(part.name)),
      );
      if (copies || (variables.length > 0 && isPersonal(name))) names.push(foldName(name));
    }
  }
  return names;
}

/** Returns the first filter whose conditions hold. */
export function configFor({ filters }: CacheRoute, exchange: Exchange, pool: Pool): CacheConfig | null {
  for (const { config, when } of filters) {
    if (config.forPool !== undefined && config.forPool !== pool.spec.name) continue;
    if (when === null || when.evaluate(exchange, exchange.route?.match ?? null) === true) return config;
  }
  return null;
}
