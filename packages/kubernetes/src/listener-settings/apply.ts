/** Applies settings to the listeners and routes of one Gateway or IngressClass. */
import type { Resource, ResourceValues, RouteInput } from '@flotilla/controlplane/provider';
import { namesUsedBy } from '@flotilla/shared/schema';
import type { Fields, Settings } from './check.ts';

type Listener = ResourceValues['listener'];
type Filter = NonNullable<Listener['filters']>[number];
type RouteResource = Extract<Resource, { readonly kind: 'route' }>;

const HSTS = 'Strict-Transport-Security';
/** Conditions cannot test the scheme, so a filter of the listener puts it into this header. */
const SCHEME = 'X-Forwarded-Scheme';
const IS_SECURE = { header: { [SCHEME]: 'https' } };
const PROTO = 'X-Forwarded-Proto';
const CLAIMS_HTTPS = '(?i)^(https|wss)[ \\t]*(,|$)';
/** Sorts before the order of every translated route. */
const FIRST = '!';
const NEEDS_CERTIFICATE = { status: 403, body: 'A client certificate is required. Use HTTPS.\n' };

export const requiresCertificates = ({ fields }: Settings): boolean => fields.tls?.clientAuth === 'require';

/** `isForwardable` selects the routes of port 443 that also serve what a trusted proxy has decrypted. */
export function withSettings(
  resources: readonly Resource[],
  settings: Settings,
  isForwardable: (route: RouteResource) => boolean = () => true,
): Resource[] {
  const { fields } = settings;
  if (Object.keys(fields).length === 0) return [...resources];
  const listeners = new Map(resources.flatMap((it) => (it.kind === 'listener' ? [[it.name, it.value] as const] : [])));
  const routes = resources.filter((it) => it.kind === 'route');
  const forwarded = hasProxies(fields) ? forwardedRoutes(routes.filter(isForwardable), listeners) : [];
  const isStrict = requiresCertificates(settings);
  const applied = [...resources, ...forwarded].flatMap((it): Resource | [] => {
    if (it.kind === 'listener')
      return isStrict && it.value.protocol === 'tls' ? [] : { ...it, value: listenerWith(it.value, fields) };
    if (it.kind !== 'route' || !isStrict) return it;
    // Without a handshake of ours, nothing checks the certificate.
    const { route, listener, order } = it.value;
    const protocol = listeners.get(listener)?.protocol;
    if (protocol === 'tls' || route.passthrough === true) return [];
    if (protocol !== 'http' || (onlyRedirects(route) && !order.startsWith(FIRST))) return it;
    return { ...it, value: { ...it.value, route: { match: route.match ?? {}, respond: NEEDS_CERTIFICATE } } };
  });
  return [...settings.resources, ...applied];
}

/** A filter such as `forward-auth` would send the request to a Service, and could return its response. */
const onlyRedirects = ({ redirect, filters = [] }: RouteInput): boolean =>
  Boolean(redirect) && filters.every((filter) => namesUsedBy(filter, 'pools').length === 0);

/** Returns the name of the copy of a route for requests that a proxy has decrypted. */
export const forwardedName = (name: string): string => `${name} forwarded`;

const hasProxies = ({ trustedProxies = [] }: Fields): boolean => trustedProxies.length > 0;

function listenerWith(listener: Listener, fields: Fields): Listener {
  const { tls, filters = [], ...others } = fields;
  const { protocol } = listener;
  const merged = { ...listener, ...others, ...(listener.tls && { tls: { ...listener.tls, ...tls } }) };
  if (protocol !== 'http' && protocol !== 'https') return merged;
  const added: Filter[] = [];
  if (protocol === 'http' && hasProxies(fields))
    added.push(
      { type: 'headers', request: { set: { [SCHEME]: '%{scheme}', 'X-Scheme': '%{scheme}' } } },
      { type: 'headers', when: IS_SECURE, request: { set: { 'X-Forwarded-Port': '443' } } },
    );
  // RFC 6797 forbids the header in responses over plain HTTP.
  if (protocol === 'http' && JSON.stringify(filters).toLowerCase().includes(HSTS.toLowerCase()))
    added.push({
      type: 'headers',
      ...(hasProxies(fields) && { when: { not: [IS_SECURE] } }),
      response: { remove: [HSTS] },
    });
  return { ...merged, filters: [...(listener.filters ?? []), ...added, ...filters] };
}

/**
 * A proxy that ends TLS sends its requests to port 80, where a redirect to HTTPS would loop. Skipping the redirect could
 * expose a path that only the routes of port 443 restrict, so those routes are repeated for such requests.
 */
function forwardedRoutes(routes: readonly RouteResource[], listeners: ReadonlyMap<string, Listener>): RouteResource[] {
  const find = (protocol: string, port: number): string | undefined =>
    [...listeners].find(([, it]) => it.protocol === protocol && it.port === port)?.[0];
  const [plain, secure] = [find('http', 80), find('https', 443)];
  if (plain === undefined) return [];
  return routes
    .filter(({ value }) => value.listener === secure && value.route.passthrough !== true)
    .map(({ name, object, value: { order, route } }) => ({
      kind: 'route',
      name: forwardedName(name),
      object,
      value: { listener: plain, order: FIRST + order, route: onlyIfForwarded(route) },
    }));
}

/** Only a trusted proxy can set X-Forwarded-Proto. The filter refuses a request whose header does not make it secure. */
function onlyIfForwarded(route: RouteInput): RouteInput {
  const own = route.match?.headerRegex ?? {};
  // The route's own condition on this header must not replace ours, so ours then gets another spelling.
  const name = PROTO in own ? PROTO.toLowerCase() : PROTO;
  return {
    ...route,
    match: { ...route.match, headerRegex: { ...own, [name]: CLAIMS_HTTPS } },
    filters: [{ type: 'deny', when: { not: [IS_SECURE] } }, ...(route.filters ?? [])],
  };
}
