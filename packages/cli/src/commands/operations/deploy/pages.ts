/** Selects the pages that a deployment requests from a server, and decides whether a response is worse than another. */
import { hash } from 'node:crypto';
import type { BackendProbe, ListenerConfig, TopologyListener, TopologyRoute } from '@flotilla/shared';

const ROUTED_PAGES_MAX_COUNT = 8;
/** With these statuses, a server or its sidecar reports that it is not ready yet. */
const LOADING_STATUSES = new Set([502, 503, 504]);
const FINGERPRINT_CHARS = 4;

export interface Page {
  readonly scheme: 'http' | 'https';
  /** Null means the host of the pool's check. */
  readonly host: string | null;
  readonly path: string;
}

export const pageText = ({ scheme, host, path }: Page): string => (host === null ? path : `${scheme}://${host}${path}`);
/** Short enough to store the results of all pages in a lease. */
export const fingerprint = (page: Page): string => hash('sha256', pageText(page)).slice(0, FINGERPRINT_CHARS);

export interface Routing {
  /** These include the routes of providers. */
  readonly listeners: readonly TopologyListener[];
  /** Only these show how a route rewrites its requests. */
  readonly configured: readonly ListenerConfig[];
}

/** Returns the HTTP routes that lead to a pool, those with TLS first. */
export function httpRoutes(pool: string, listeners: readonly TopologyListener[]) {
  return (['https', 'http'] as const).flatMap((scheme) =>
    listeners
      .filter(({ protocol }) => protocol === scheme)
      .flatMap(({ name, routes }) => routes.map((route) => ({ scheme, listener: name, route })))
      .filter(({ route }) => route.pools.some((share) => share.pool === pool))
      .filter(({ route }) => !route.conditions.includes('TLS passthrough')),
  );
}

/** An exact path, such as `/cron.php`, is often an action, and a route for other methods expects no GET. */
function isSafe({ host, path, conditions }: TopologyRoute): boolean {
  const isPrefix = path === null || (path.startsWith('/') && path.endsWith('*'));
  const allowsGet = conditions.every((text) => !text.startsWith('method ') || /\bGET\b/.test(text));
  return isPrefix && allowsGet && host?.startsWith('~') !== true;
}

/** Returns a bounded number of the hosts and path prefixes that are routed to a pool, and the pages that the user names. */
export function pagesOf(pool: string, { listeners, configured }: Routing, named: readonly string[]): Page[] {
  const routed = httpRoutes(pool, listeners).flatMap(({ scheme, listener, route }): Page[] => {
    if (!isSafe(route)) return [];
    const prefix = route.path?.slice(0, -1) ?? '/';
    const { rewrite } =
      configured
        .find(({ name }) => name === listener)
        ?.routes.find(({ match }) => match.host === route.host && (match.pathPrefix ?? '/') === prefix) ?? {};
    if (rewrite?.path !== undefined) return [];
    const host = rewrite?.host ?? route.host?.replace(/^\*/, 'www') ?? null;
    const path = rewrite?.pathPrefix ?? prefix;
    return host?.includes('%') === true ? [] : [{ scheme, host, path: requestPath(path) }];
  });
  const sites = Map.groupBy(unique(routed), ({ host }) => host).values();
  // Each host gets one page before any gets a second.
  const ranked = [...sites].flatMap((pages) => pages.map((page, rank) => ({ page, rank })));
  const chosen = ranked.sort((a, b) => a.rank - b.rank).map(({ page }) => page);
  const own = named.map((text) => namedPage(text, chosen));
  return unique([...own, ...chosen.slice(0, ROUTED_PAGES_MAX_COUNT)]);
}

const unique = (pages: readonly Page[]): Page[] =>
  [...Map.groupBy(pages, ({ host, path }) => `${host}${path}`).values()].flatMap(([first]) => first ?? []);

function requestPath(path: string): string {
  const { pathname, search } = new URL(`http://host/${path.replace(/^\//, '')}`);
  return pathname + search;
}

/** A path without a host gets that of the route with the longest prefix, preferably one that names a host. */
function namedPage(text: string, routed: readonly Page[]): Page {
  if (!text.startsWith('/')) {
    const { protocol, host, pathname, search } = new URL(text);
    return { scheme: protocol === 'https:' ? 'https' : 'http', host, path: pathname + search };
  }
  const [best] = routed
    .filter(({ path }) => text.startsWith(path))
    .sort((a, b) => b.path.length - a.path.length || Number(a.host === null) - Number(b.host === null));
  return { scheme: 'http', host: null, ...(best ?? routed[0]), path: requestPath(text) };
}

/** Returns the page that a response redirects to, unless it belongs to another host. */
export function redirectOf(page: Page, { status, location }: BackendProbe): Page | null {
  if (status === null || status < 300 || status > 399 || location === undefined) return null;
  const base = new URL(`${page.scheme}://${page.host ?? 'host.invalid'}${page.path}`);
  const url = URL.parse(location, base.href);
  if (url?.hostname !== base.hostname || !['http:', 'https:'].includes(url.protocol)) return null;
  return { ...page, scheme: url.protocol === 'https:' ? 'https' : 'http', path: url.pathname };
}

/** A higher grade is better. `error` is a 5xx status, a broken body or a redirect loop. */
export const GRADES = { none: 0, error: 1, refused: 2, good: 3 } as const;
export type Grade = (typeof GRADES)[keyof typeof GRADES];

export interface PageResult {
  readonly grade: Grade;
  readonly text: string;
  /** The server may still be starting, so that it deserves the whole timeout. */
  readonly mayBeLoading?: boolean;
}

export const REDIRECT_LOOP: PageResult = { grade: GRADES.error, text: 'a redirect loop' };

export function resultOf({ ok, status, detail }: BackendProbe): PageResult {
  if (status === null) return { grade: GRADES.none, text: `no response (${detail})`, mayBeLoading: true };
  const text = `status ${status}`;
  if (status >= 500) return { grade: GRADES.error, text, mayBeLoading: LOADING_STATUSES.has(status) };
  if (!ok) return { grade: GRADES.error, text: `${text} with a broken body (${detail})` };
  return { grade: status >= 400 ? GRADES.refused : GRADES.good, text };
}

/**
 * Compares a page of a deployed server with the servers that still have the previous release, or if there are none, with
 * what it was before. `shared` means that it has become worse on those servers too.
 */
export function comparePage(now: Grade, before: Grade, old: readonly Grade[]): 'worse' | 'shared' | 'no-worse' {
  if (now < (old.length === 0 ? before : Math.max(...old))) return 'worse';
  return now < before ? 'shared' : 'no-worse';
}

export const isAccepted = (page: Page, accepted: readonly string[]): boolean =>
  accepted.some((text) => text === 'all' || text === page.path || text === pageText(page));

export function encodeGrades(grades: ReadonlyMap<string, Grade>): string {
  return [...grades].map(([key, grade]) => `${key}${grade}`).join('');
}

export function decodeGrades(text: string): Map<string, Grade> {
  const entries = text.matchAll(new RegExp(`(\\w{${FINGERPRINT_CHARS}})([0-3])`, 'g'));
  return new Map(entries.map(([, key = '', grade]) => [key, Number(grade) as Grade]));
}
