/**
 * Decides what a listener does with a request, without serving it or running a filter. It calls the proxy's own matching
 * in the proxy's order. `explain` and the importer's log replay both use it.
 */
import { type FilterConfig, type HeaderField, isIdentityHeader, routeKey } from '@flotilla/shared';
import type { ListenerProtocol, ListenerSpec, RouteSpec } from '@flotilla/shared';
import { servesContent } from '@flotilla/shared/schema';
import { AccessList, CLIENT_DENIED } from '../base/access-list.ts';
import { capturesOf, compileTarget } from '../filter/template.ts';
import { foldName } from '../message/field-names.ts';
import { forgedMask } from '../message/forged-fields.ts';
import { hostName } from '../message/host.ts';
import { idOfName } from '../message/known-fields.ts';
import { isInMask } from '../message/select-fields.ts';
import { canonicalAddress } from '../routing/address.ts';
import { CompiledListener } from '../routing/compiled-listener.ts';
import type { Conditions } from '../routing/conditions.ts';
import { FilterCondition, filteredPath, pathKeys } from '../routing/filter-condition.ts';
import { PoolStore } from '../routing/pool-store.ts';
import type { RouteQuery } from '../routing/readings.ts';
import type { Ambiguity, ListenerTable, RouteTable } from '../routing/table.ts';

export interface RouteDecision {
  readonly route: RouteTable | null;
  /** The request as the filters and the pool see it. */
  readonly request: RouteQuery;
  /** In the order in which they run. `applies` is null for a filter that rejects the path as ambiguous. */
  readonly filters: readonly { config: FilterConfig; scope: 'listener' | 'route'; applies: boolean | null }[];
  readonly rejectsRewrite: boolean;
}

const IS_HTTP: Record<ListenerProtocol, boolean> = { http: true, https: true, tcp: false, tls: false, udp: false };

/** A replay decides millions of requests with the same listeners. */
const accessLists = new WeakMap<ListenerSpec, AccessList>();
const filterConditions = new WeakMap<FilterConfig, FilterCondition>();

/** Compiles a listener without its pools. Its routes are compiled on demand, because most callers need only a few. */
export function compileListener(spec: ListenerSpec): CompiledListener {
  const listener = new CompiledListener(spec, { pools: new PoolStore(), version: 0 });
  for (const route of spec.routes) listener.addRoute(routeKey(route), route);
  return listener;
}

/** Normalizes the host and the address as the proxy does. */
export function routeQuery(
  parts: Omit<RouteQuery, 'header' | 'headerLines'>,
  lines: readonly HeaderField[],
): RouteQuery {
  return {
    ...parts,
    host: hostName(parts.host),
    clientIp: canonicalAddress(parts.clientIp),
    header(lowerName) {
      const values = lines.filter(([name]) => name.toLowerCase() === lowerName).map(([, value]) => value);
      return values.length === 0 ? undefined : values.join(lowerName === 'cookie' ? '; ' : ', ');
    },
    headerLines: (lowerName) => lines.filter(([name]) => foldName(name) === foldName(lowerName)),
  };
}

/** Whether routes see the HTTP requests of a connection with this server name. If not, they see only the name. */
export function readsRequests(listener: ListenerTable, sni: string): boolean {
  return IS_HTTP[listener.spec.protocol] && !(listener.passesThrough && listener.matchSni(sni) !== null);
}

/** Returns the error reason if the request is refused before it has a route. */
export function decideRoute(
  listener: ListenerTable,
  request: RouteQuery,
  sni: string,
): RouteDecision | Ambiguity | typeof CLIENT_DENIED {
  const { spec } = listener;
  const access = accessLists.getOrInsertComputed(spec, () => new AccessList());
  access.update(spec);
  if (!access.admits(request.clientIp)) return CLIENT_DENIED;
  if (!readsRequests(listener, sni)) return followRoute([], listener.matchSni(sni), request);
  const accepted = withoutForgedHeaders(request, listener);
  const located = listener.locate(withoutIdentity(accepted, spec.filters ?? []));
  if (typeof located === 'string') return located;
  return followRoute(spec.filters ?? [], located.route, { ...accepted, path: located.path });
}

/** Makes the checks between the selection of a route and its action. `shared` are the filters of the listener. */
export function followRoute(
  shared: readonly FilterConfig[],
  route: RouteTable | null,
  given: RouteQuery,
): RouteDecision {
  const configs = [...shared, ...(route?.spec.filters ?? [])];
  const scoped = configs.map((config, at) => ({ config, scope: at < shared.length ? 'listener' : 'route' }) as const);
  const request = { ...withoutIdentity(given, configs), path: filteredPath(given.path, scoped) };
  return {
    route,
    request,
    filters: scoped.map((filter) => ({ ...filter, applies: applies(filter.config, request, route?.match ?? null) })),
    rejectsRewrite: route !== null && rejectsRewrite(route.spec, route.match, request),
  };
}

/** Shows the forwarding headers as the proxy does if `clientIp` is the address of its peer. */
function withoutForgedHeaders(request: RouteQuery, listener: ListenerTable): RouteQuery {
  const { clientIp, host } = request;
  const isTrusted = listener.trustsProxy(clientIp);
  const isForged = (name: string): boolean => isInMask(idOfName(name), forgedMask(isTrusted));
  const generated: HeaderField[] = [
    ['x-forwarded-for', clientIp],
    ['x-forwarded-proto', listener.spec.protocol],
    ['x-forwarded-host', host],
    ['x-real-ip', clientIp],
  ];
  const own = isTrusted ? [] : generated.filter(([, value]) => value !== '');
  return {
    ...request,
    header: (name) => (isForged(name) ? own.find(([other]) => other === name)?.[1] : request.header(name)),
    headerLines: (name) => [
      ...request.headerLines(name).filter(([sent]) => !isForged(sent)),
      ...own.filter(([other]) => other === foldName(name)),
    ],
  };
}

/** Hides the headers that the proxy removes because only these filters may set them. */
function withoutIdentity(request: RouteQuery, filters: readonly FilterConfig[]): RouteQuery {
  return {
    ...request,
    header: (name) => (isIdentityHeader(filters, name) ? undefined : request.header(name)),
    headerLines: (name) => (isIdentityHeader(filters, name) ? [] : request.headerLines(name)),
  };
}

function applies(config: FilterConfig, request: RouteQuery, route: Conditions | null): boolean | null {
  const condition = filterConditions.getOrInsertComputed(config, () => new FilterCondition(config));
  const result = condition.evaluate(request, route);
  return result === true && config.type === 'forward-auth' && pathKeys(request.path, route) === null ? null : result;
}

/** Whether `rewrite.path` would form a path that must not be forwarded. */
function rejectsRewrite({ action, rewrite }: RouteSpec, match: Conditions, request: RouteQuery): boolean {
  if (!('split' in action || servesContent(action)) || rewrite.path === undefined) return false;
  const { host, path, query, method, clientIp } = request;
  const input = {
    host,
    path,
    query,
    method,
    clientIp,
    target: query === '' ? path : `${path}?${query}`,
    captures: capturesOf(match, path),
    headers: { get: (name: string) => request.header(name.toLowerCase()) },
    // These are not known here, and the client cannot form a path segment with them.
    scheme: 'http' as const,
    authority: host,
    port: 80,
    requestId: 'id',
  };
  return compileTarget(rewrite.path)(input) === null;
}
