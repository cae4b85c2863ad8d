/**
 * Adds a site to a configuration, or updates it. The functions are pure, and applying one to its own result changes
 * nothing.
 */
import { isDeepStrictEqual } from 'node:util';
import { canonicalIp, EXIT, formatHostPort } from '@flotilla/shared';
import { actionsOf, resolveListenerAddress, virtualIp } from '@flotilla/shared/schema';
import { CliError } from '../cli-error.ts';
import { isAddress } from './arguments.ts';
import { chooseCertificate, covers, type TlsRequest } from './certificate.ts';
import { type Certificate, type Document, freeName, type Listener, namesOf, type Route, withItem } from './document.ts';
import { type Backends, newPool, withBackends } from './pool.ts';
import {
  divertingRoutes,
  fallbackRoute,
  forwards,
  isForHost,
  portableRoutes,
  removedHeaders,
  servesPlainly,
  type SiteHost,
  siteRoute,
  withFiltersOf,
  withRulesFollowing,
  withSiteRoutes,
} from './routes.ts';
import { withSiteCheck } from './site-check.ts';

export interface Site extends Backends, TlsRequest {
  readonly host: string;
  /** A new virtual address with its prefix length, or the name or IP address of an existing one. */
  readonly address?: string;
  readonly httpPort: number;
  readonly httpsPort: number;
  /** The port on which clients reach `httpsPort`, if it differs. */
  readonly redirectPort?: number;
  /** The names of the ACME certificates that are valid already. */
  readonly issued?: readonly string[];
  /** True if the cluster supports `health.headers`. */
  readonly hasCheckHeaders?: boolean;
}

export interface Edit {
  readonly document: Document;
  /** The name of the site's pool. */
  readonly pool: string;
  readonly warnings: readonly string[];
}

export interface SiteEdit extends Edit {
  readonly scheme: 'http' | 'https';
  readonly port: number;
  readonly certificate: Certificate | null;
  /** The name of the virtual address that was requested. */
  readonly address: string | null;
  /** The name of the listener that serves the site. */
  readonly listener: string;
  /** True if HTTP keeps its routes, because HTTPS has no certificate yet. See `redirectSite`. */
  readonly isRedirectDeferred: boolean;
}

export const DEFAULT_PORTS = { http: 80, https: 443 };

/** The edit of `flotilla expose`. */
export function exposeSite(current: Document, site: Site, nowMs: number): SiteEdit {
  const edit = routeSite(current, site, nowMs);
  if (site.hasCheckHeaders !== true) return edit;
  return { ...edit, document: withSiteCheck(current, edit.document, edit.pool, site.host) };
}

function routeSite(current: Document, site: Site, nowMs: number): SiteEdit {
  const { host, httpPort, httpsPort } = site;
  const { document: addressed, address } = withAddress(current, site.address);
  const { certificates, chosen } = chooseCertificate(current, host, site, nowMs);
  const document = { ...addressed, certificates };
  const place = { host, address };
  const http = listenerFor(document, 'http', httpPort, place);
  const scheme = chosen === null ? 'http' : 'https';
  const port = chosen === null ? httpPort : httpsPort;
  if (chosen === null) {
    const secure = document.listeners.find(({ protocol, routes }) => protocol === 'https' && siteRoute(routes, host));
    const edit = serve(document, adopt(http, secure, host), host, site);
    return { ...edit, scheme, port, certificate: null, address, listener: http.name, isRedirectDeferred: false };
  }
  if (httpPort === httpsPort) throw new CliError(EXIT.usage, '--http-port and --https-port must differ');
  const https = listenerFor(document, 'https', httpsPort, place);
  const names = [...new Set([...(https.tls?.certificates ?? []), chosen.name])];
  const presenting = { ...https, tls: { ...https.tls, certificates: names } };
  const isPending = Boolean(chosen.acme) && site.issued?.includes(chosen.name) !== true;
  const isRedirectDeferred = isPending && servesPlainly(http.routes, host);
  const redirecting = isRedirectDeferred ? http : withRedirect(http, https, site);
  const redirected = { ...document, listeners: withItem(document.listeners, redirecting) };
  const edit = serve(redirected, adopt(presenting, http, host), host, site);
  const warnings = [...edit.warnings, ...(isRedirectDeferred ? [] : differences(http, https, host))];
  if (!covers(chosen, host) && !isAddress(host)) warnings.push(`certificate ${chosen.name} is not valid for ${host}`);
  if (!isServing(https, host))
    for (const field of ['allow', 'deny', 'filters'] as const)
      if (http[field] !== undefined && https[field] === undefined)
        warnings.push(`listener ${http.name} has ${field}, but ${https.name}, which serves the site, does not`);
  return { ...edit, warnings, scheme, port, certificate: chosen, address, listener: https.name, isRedirectDeferred };
}

/** Adds the deferred redirect and nothing else, so that changes made during the order stay. */
export function redirectSite(current: Document, site: Site, address: string | null): Omit<Edit, 'pool'> {
  const { host } = site;
  const http = listenerFor(current, 'http', site.httpPort, { host, address });
  const https = listenerFor(current, 'https', site.httpsPort, { host, address });
  if (!isServing(https, host)) throw new CliError(EXIT.failure, `the HTTPS route of ${host} was removed meanwhile`);
  const listeners = withItem(current.listeners, withRedirect(http, https, site));
  return { document: { ...current, listeners }, warnings: differences(http, https, host) };
}

/** The edit of `flotilla proxy`: a site for all hosts on one port. */
export function proxyAll(current: Document, port: number, backends: Backends): Edit {
  const listener = listenerFor(current, 'http', port, { host: null, address: null });
  const route = siteRoute(listener.routes, null) ?? {};
  const previous = current.pools.find(({ name }) => name === route.pool)?.backends ?? [];
  // An https server rejects a Host that differs from its name, such as the localhost:8080 of our clients.
  const [first, ...others] = backends.to;
  const isNamed = first?.scheme === 'https' && !isAddress(first.host) && others.length === 0;
  const wanted = isNamed ? authority(formatHostPort(first)) : null;
  const rewritten = route.rewrite?.host ?? null;
  const isOurs = rewritten === null || previous.some(({ address }) => authority(address) === rewritten);
  const updated = isOurs && wanted !== rewritten ? { ...route, rewrite: { ...route.rewrite, host: wanted } } : route;
  return serve(current, { ...listener, routes: withSiteRoutes(listener.routes, null, [updated]) }, null, backends);
}

const authority = (address: string): string => address.replace(/:443$/, '');

function isServing({ routes }: Listener, host: string): boolean {
  return forwards(siteRoute(routes, host) ?? {});
}

/** Copies the routes of a site that changes its scheme, so that their filters, such as authentication, still apply. */
function adopt(listener: Listener, previous: Listener | undefined, host: string): Listener {
  if (previous === undefined || isServing(listener, host)) return listener;
  // If general routes serve the host on both listeners, the rules of this one already apply.
  if (!isServing(previous, host) && forwards(fallbackRoute(listener.routes, host) ?? {})) return listener;
  const ahead = portableRoutes(previous.routes, host);
  const last = ahead.pop();
  if (last === undefined) return listener;
  const main = withFiltersOf(fallbackRoute(listener.routes, host), last);
  const missing = ahead.filter((route) => !listener.routes.some((other) => isDeepStrictEqual(route, other)));
  return { ...listener, routes: withSiteRoutes(listener.routes, host, [...missing, main]) };
}

/** The pool is ignored, because the site may have received its own copy of a shared pool. */
const hasCopy = ({ routes }: Listener, route: Route): boolean =>
  routes.some((other) => isDeepStrictEqual({ ...other, pool: null }, { ...route, pool: null }));

/** While a site has both schemes, a filter may have been added to only one of them. */
function differences(http: Listener, https: Listener, host: string): string[] {
  if (!isServing(http, host) || !isServing(https, host)) return [];
  const isSame = http.routes.every((route) => !isForHost(route, host) || hasCopy(https, route));
  return isSame ? [] : [`the routes of ${host} on listener ${http.name} differ from those on ${https.name}`];
}

/** The more specific routes that move to HTTPS are removed, because they would still be served without TLS. */
function withRedirect(http: Listener, https: Listener, { host, redirectPort }: Site): Listener {
  const httpsPort = redirectPort ?? https.port;
  const isMoving = (route: Route): boolean =>
    isForHost(route, host) && isServing(http, host) && (!isServing(https, host) || hasCopy(https, route));
  const current = siteRoute(http.routes, host);
  const isDone = current?.redirect?.scheme === 'https' && (current.redirect.port ?? DEFAULT_PORTS.https) === httpsPort;
  const redirect = { scheme: 'https', ...(httpsPort === DEFAULT_PORTS.https ? {} : { port: httpsPort }) };
  const staying = http.routes.filter((route) => route === current || !isMoving(route));
  return {
    ...http,
    routes: withSiteRoutes(staying, host, [isDone ? current : { ...nameField(current), match: { host }, redirect }]),
  };
}

/** A route that is replaced keeps its name, because metrics and alerts refer to it. */
const nameField = (route: Route | undefined): Route => (route?.name === undefined ? {} : { name: route.name });

/** Sends the host's requests on the listener to a pool with the given backends. */
function serve(document: Document, listener: Listener, host: SiteHost, backends: Backends): Edit {
  const found = siteRoute(listener.routes, host);
  const existing = document.pools.find(({ name }) => name === found?.pool);
  const name = freeName(host ?? 'app', namesOf(document.pools));
  let pool = withBackends(existing ?? newPool(name, host), backends, host);
  // Other sites keep their backends, so this one gets a copy of the pool.
  if (existing !== undefined && !isDeepStrictEqual(pool, existing) && isShared(document, existing.name, host))
    pool = { ...pool, name };
  const isReusable = found !== undefined && actionsOf({ ...found, pool: null }).length === 0;
  const previous = fallbackRoute(listener.routes, host);
  const route: Route = {
    ...(found === undefined && removedHeaders(previous)),
    ...nameField(found),
    ...(isReusable ? found : host === null ? {} : { match: { host } }),
    pool: pool.name,
  };
  const guarded = withFiltersOf(previous, route);
  const placed = withSiteRoutes(listener.routes, host, [guarded]).map((item) =>
    existing !== undefined && item.pool === existing.name && isForHost(item, host)
      ? { ...item, pool: pool.name }
      : item,
  );
  const routes = host === null ? placed : withRulesFollowing(placed, host, previous?.pool);
  const warnings = (host === null ? [] : divertingRoutes(routes, host)).map(
    (at) => `routes[${at}] of listener ${listener.name} sends some requests for ${host} to pool ${routes[at]?.pool}`,
  );
  if (routes.length > placed.length)
    warnings.push(`${host} gets copies of the rules for pool ${previous?.pool}; make later changes to both`);
  if (guarded !== route) warnings.push('the site keeps the access filters of the route that has served it so far');
  for (const other of host === null ? [] : document.listeners) {
    const otherPool = siteRoute(other.routes, host)?.pool ?? pool.name;
    if (other.name !== listener.name && other.protocol === listener.protocol && otherPool !== pool.name)
      warnings.push(`listener ${other.name} on port ${other.port} still sends ${host} to pool ${otherPool}`);
  }
  const listeners = withItem(document.listeners, { ...listener, routes });
  return { document: { ...document, listeners, pools: withItem(document.pools, pool) }, pool: pool.name, warnings };
}

/** Routes, traffic splits, filters and DNS names all refer to a pool in a field of that name. */
function isShared({ listeners, steering }: Document, pool: string, host: SiteHost): boolean {
  const rest = listeners.map((item) => ({ ...item, routes: item.routes.filter((route) => !isForHost(route, host)) }));
  return JSON.stringify([rest, steering]).includes(`"pool":"${pool}"`);
}

function withAddress(document: Document, text: string | undefined): { document: Document; address: string | null } {
  if (text === undefined) return { document, address: null };
  const { addresses = [] } = document.steering ?? {};
  const [ip = '', bits] = text.split('/');
  const found = addresses.find((item) => item.name === text || virtualIp(item) === canonicalIp(ip));
  if (found !== undefined) {
    if (bits === undefined || found.address.endsWith(`/${bits}`)) return { document, address: found.name };
    throw new CliError(EXIT.usage, `the virtual address ${found.name} is ${found.address}, not ${text}`);
  }
  if (canonicalIp(ip) === null || bits === undefined)
    throw new CliError(EXIT.usage, '--address needs the prefix length of its network, such as 10.0.0.100/24');
  const added = { name: freeName('web', namesOf(addresses)), address: text };
  const steering = { ...document.steering, addresses: [...addresses, added] };
  return { document: { ...document, steering }, address: added.name };
}

/** Returns the listener that receives the site's requests on the port, or a new one. */
function listenerFor(
  { listeners, steering }: Document,
  protocol: 'http' | 'https',
  port: number,
  { host, address }: { readonly host: SiteHost; readonly address: string | null },
): Listener {
  const virtual = steering?.addresses ?? [];
  const ipOf = (entry: string): string | null => resolveListenerAddress(entry, virtual);
  const onPort = listeners.filter((item) => item.port === port && item.protocol !== 'udp');
  const general = onPort.find(({ addresses = [] }) => addresses.length === 0);
  const specific =
    address === null
      ? onPort.find(({ routes }) => siteRoute(routes, host) !== undefined)
      : onPort.find(({ addresses = [] }) => addresses.some((entry) => ipOf(entry) === ipOf(address)));
  const found = specific ?? general ?? (address === null && onPort.length === 1 ? onPort[0] : undefined);
  if (found === undefined && address === null && onPort.length > 1) {
    const choices = onPort.flatMap(({ addresses = [] }) => addresses).join(', ');
    throw new CliError(EXIT.usage, `port ${port} has several listeners; select one with --address: ${choices}`);
  }
  if (found === undefined) return { name: freeName(protocol, namesOf(listeners)), port, protocol, routes: [] };
  if (found.protocol === protocol) return found;
  const advice = host === null ? 'choose another port' : `choose another port with --${protocol}-port`;
  throw new CliError(EXIT.failure, `port ${port} belongs to the ${found.protocol} listener ${found.name}; ${advice}`);
}
