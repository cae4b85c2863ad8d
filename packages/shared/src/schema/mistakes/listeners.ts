/** Mistakes that involve several fields of a listener, such as a redirect to itself. */
import type { ErrorDetail } from '../../errors.ts';
import type { ListenerConfig } from '../listeners/listener.ts';
import type { RouteConfig } from '../routes/route.ts';

export const DEFAULT_PORTS: Readonly<Record<string, number>> = { http: 80, https: 443 };
const LOCATION =
  /^(?:(https?|%\{scheme\}):\/\/(%\{(?:host|authority)\}|[\w.-]+)(?::(\d+))?)?(%\{target\}|\/(?!\/)[^%]*)?$/;
const URL_CONDITIONS = new Set(['host', 'path', 'pathPrefix']);

export function* listenerMistakes(listener: ListenerConfig, path: string): Generator<ErrorDetail> {
  if (listener.protocol === 'http' && listener.port === DEFAULT_PORTS['https'])
    yield { path: `${path}.protocol`, message: 'is http, but clients use TLS on port 443; use https' };
  if (listener.tls?.clientAuth === 'optional' && listener.tls.clientCa === null)
    yield { path: `${path}.tls.clientAuth`, message: 'has no effect; set tls.clientCa as well' };
  // Null stands for routes that may match any host.
  const earlierHosts = new Set<string | null>();
  for (const [at, route] of listener.routes.entries()) {
    const host = route.match.host?.startsWith('*') === false ? route.match.host.toLowerCase() : null;
    const isFirstOfHost = host === null ? at === 0 : !earlierHosts.has(host) && !earlierHosts.has(null);
    earlierHosts.add(host);
    if (!redirectsToItself(listener, route, isFirstOfHost)) continue;
    yield {
      path: `${path}.routes[${at}].redirect`,
      message: 'leads back to this route, so clients are redirected forever; change the target, or narrow match',
    };
  }
}

function redirectsToItself(
  listener: ListenerConfig,
  { match, redirect }: RouteConfig,
  isFirstOfHost: boolean,
): boolean {
  const target = redirect && targetOf(redirect, listener);
  if (target === null || !dependsOnlyOnUrl(match)) return false;
  const { scheme, host, port = host === null ? listener.port : DEFAULT_PORTS[listener.protocol] } = target;
  if ((scheme ?? listener.protocol) !== listener.protocol || port !== listener.port) return false;
  if (host !== null && host.toLowerCase() !== match.host?.toLowerCase()) return false;
  if (target.path === null) return true;
  // An earlier route may take the new path.
  if (!isFirstOfHost || match.path !== null) return target.path === match.path;
  return `${target.path}/`.startsWith((match.pathPrefix ?? '').replace(/\/?$/, '/'));
}

/** The request that follows a redirect may fail any other condition. */
export function dependsOnlyOnUrl(match: RouteConfig['match']): boolean {
  const isUnset = (value: unknown): boolean => value === null || JSON.stringify(value) === '{}';
  return Object.entries(match).every(([name, value]) => URL_CONDITIONS.has(name) || isUnset(value));
}

type Redirect = NonNullable<RouteConfig['redirect']>;

/** Converts `location` to the separate fields. Returns null if they cannot express it. */
export function targetOf(redirect: Redirect, listener: ListenerConfig): Omit<Redirect, 'status'> | null {
  if (redirect.location === undefined) return redirect;
  const parts = LOCATION.exec(redirect.location);
  if (parts === null) return null;
  const [, scheme, host, port, path = '/'] = parts;
  const keepsPort = host === undefined || host === '%{authority}';
  return {
    scheme: scheme === 'http' || scheme === 'https' ? scheme : null,
    host: host?.startsWith('%') === false ? host : null,
    port: keepsPort ? listener.port : Number(port ?? DEFAULT_PORTS[listener.protocol]),
    path: path === '%{target}' ? null : path,
  };
}
