/** Finds the routes that the requests for one host can reach, with the proxy's own index and conditions. */
import type { ConditionsConfig, HostRoutes, ListenerSpec, RouteSpec } from '@flotilla/shared';
import { compileUrl } from '../filter/template.ts';
import type { CompiledListener } from '../routing/compiled-listener.ts';
import { Conditions } from '../routing/conditions.ts';
import type { RouteQuery } from '../routing/readings.ts';
import { compileListener, readsRequests, routeQuery } from './decide.ts';

/** An expression that matches both of these paths is taken to match all. */
const SAMPLE_PATHS = ['/', '/any/other.path'];
const DEFAULT_PORTS: Readonly<Record<string, number>> = { 'http:': 80, 'https:': 443 };

const compiled = new WeakMap<ListenerSpec, CompiledListener>();

export function hostRoutes(spec: ListenerSpec, host: string): HostRoutes {
  const listener = compiled.getOrInsertComputed(spec, compileListener);
  const request = routeQuery({ host, method: 'GET', path: '/', query: '', clientIp: '' }, []);
  if (!readsRequests(listener, request.host)) {
    const route = listener.matchSni(request.host);
    return { routes: route === null ? [] : [route.spec], redirect: null };
  }
  const routes: RouteSpec[] = [];
  for (const { spec: route } of listener.candidatesFor(request.host)) {
    if (!new Conditions(hostConditions(route)).accepts(request, '/', null)) continue;
    routes.push(route);
    if (takesAll(route, request)) break;
  }
  return { routes, redirect: redirectOf(routes.at(-1), spec, request.host) };
}

const isAboutHost = (negated: ConditionsConfig): boolean =>
  Object.keys(negated).every((key) => key === 'host' || key === 'hostRegex');

/** Returns the conditions on the host that the index of routes does not evaluate. */
function hostConditions({ match: { hostRegex, not = [] } }: RouteSpec): ConditionsConfig {
  return { ...(hostRegex !== undefined && { hostRegex }), not: not.filter(isAboutHost) };
}

/** Whether a route that accepts the host leaves none of its requests to later routes. */
function takesAll(route: RouteSpec, request: RouteQuery): boolean {
  const { hostRegex: _hostRegex, pathRegex, not = [], ...others } = route.match;
  if (!not.every(isAboutHost) || !Conditions.ofRoute({ ...route, match: others }).matchesAll) return false;
  return (
    pathRegex === undefined || SAMPLE_PATHS.every((path) => new Conditions({ pathRegex }).accepts(request, path, null))
  );
}

function redirectOf(route: RouteSpec | undefined, listener: ListenerSpec, host: string): HostRoutes['redirect'] {
  if (route?.action.type !== 'redirect') return null;
  const { action } = route;
  const { port } = listener;
  const scheme = listener.protocol === 'https' ? 'https' : 'http';
  const authority = `${host}:${port}`;
  const keepsOrigin = (action.scheme ?? scheme) === scheme && action.host === null;
  const template = action.location ?? (keepsOrigin ? '/' : `${action.scheme ?? scheme}://${action.host ?? host}/`);
  const request = { scheme, host, port, method: 'GET', path: '/', target: '/', query: '', clientIp: '' } as const;
  // Clients leave out the default port, so a template that changes the scheme also changes the port.
  const sent = port === DEFAULT_PORTS[`${scheme}:`] ? host : authority;
  const input = { ...request, authority: sent, requestId: '', captures: [], headers: { get: () => undefined } };
  const url = URL.parse(compileUrl(template)(input), `${scheme}://${authority}`);
  if (url === null) return null;
  const target = {
    host: url.hostname,
    port: action.port ?? (Number(url.port) || (DEFAULT_PORTS[url.protocol] ?? port)),
  };
  return target.host === host && target.port === port ? null : target;
}
