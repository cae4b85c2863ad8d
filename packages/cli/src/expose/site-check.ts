/**
 * Makes the health check of a site's pool look like the site's requests. A check that has verdicts is left alone unless
 * the edit changes that check or the site's scheme, so repeating a command after an upgrade takes no backend down.
 */
import { isDeepStrictEqual } from 'node:util';
import { type Document, type Pool, withItem } from './document.ts';
import { exactName } from './pool.ts';
import { siteRoute } from './routes.ts';

type Health = NonNullable<Pool['health']>;

const PROTO = 'X-Forwarded-Proto';
const HOST = 'X-Forwarded-Host';

/** `before` and `after` are the configuration without and with the edit, and `name` is the site's pool. */
export function withSiteCheck(before: Document, after: Document, name: string, host: string): Document {
  const pool = after.pools.find((item) => item.name === name);
  const { health } = pool ?? {};
  // A check of another port does not go to the application.
  if (pool === undefined || health === undefined || (health.protocol ?? 'http') !== 'http' || health.port) return after;
  const previous = before.pools.find((item) => item.name === name);
  const [oldScheme, scheme] = [schemeOf(before, host), schemeOf(after, host)];
  const own = exactName(host);
  const rewritten = rewrittenHost(after, host);
  const checksSite = (health.host ?? null) === own || (health.host === rewritten && headerOf(health, HOST) === own);
  let next = health;
  if (previous === undefined || !isDeepStrictEqual(previous.health, health)) {
    // The copy of a shared pool has the check of another site.
    const isInherited = previous === undefined && isSite(before, health.host) && health.host !== own;
    if (isInherited) next = withHeader(withHeader({ ...next, host: null }, HOST, null), PROTO, null);
    const forwarded = next.host === rewritten ? own : (next.host ?? own);
    next = { ...next, host: next.host ?? rewritten ?? own };
    if (headerOf(next, HOST) === undefined) next = withHeader(next, HOST, forwarded);
  } else if (scheme === oldScheme || !checksSite) return after;
  // Any other value was set by hand, for example for a proxy in front that terminates TLS.
  if ([undefined, oldScheme].includes(headerOf(next, PROTO))) next = withHeader(next, PROTO, scheme);
  return { ...after, pools: withItem(after.pools, { ...pool, health: next }) };
}

function schemeOf({ listeners }: Document, host: string): string {
  const isSecure = listeners.some(({ protocol, routes }) => protocol === 'https' && siteRoute(routes, host)?.pool);
  return isSecure ? 'https' : 'http';
}

/** Returns the Host that the site's route sends in place of the client's, which its backends may insist on. */
function rewrittenHost({ listeners }: Document, host: string): string | undefined {
  const routes = listeners.map((listener) => siteRoute(listener.routes, host));
  return routes.find((route) => route?.pool)?.rewrite?.host ?? undefined;
}

function isSite({ listeners }: Document, host: Health['host']): boolean {
  return typeof host === 'string' && listeners.some(({ routes }) => routes.some(({ match }) => match?.host === host));
}

const isNamed = (given: string, name: string): boolean => given.toLowerCase() === name.toLowerCase();

function headerOf({ headers = {} }: Health, name: string): string | undefined {
  return Object.entries(headers).find(([given]) => isNamed(given, name))?.[1];
}

/** A value of null removes the header. */
function withHeader(health: Health, name: string, value: string | null): Health {
  const others = Object.entries(health.headers ?? {}).filter(([given]) => !isNamed(given, name));
  return { ...health, headers: { ...Object.fromEntries(others), ...(value !== null && { [name]: value }) } };
}
