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

/** Identifies a part of the result of a page. It is short enough to store the results of all pages in a lease. */
const fingerprint = (page: Page, aspect: Aspect): string =>
  hash('sha256', pageText(page) + (aspect === 'status' ? '' : ` ${aspect}`)).slice(0, FINGERPRINT_CHARS);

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

/** A higher grade is better. For a status, `error` is a 5xx, a broken body or a redirect loop. */
export const GRADES = { none: 0, error: 1, refused: 2, good: 3 } as const;
export type Grade = (typeof GRADES)[keyof typeof GRADES];

/** `place` is good unless the page redirects to another one. `files` falls with each script or style sheet that is missing. */
const ASPECTS = ['status', 'place', 'files'] as const;
type Aspect = (typeof ASPECTS)[number];

export interface Grades extends Readonly<Record<Aspect, Grade>> {
  /** The page that it redirects to, if that is always the same one. It is not stored, so only live results have it. */
  readonly destination?: string;
}

export interface PageResult {
  readonly grades: Grades;
  readonly text: string;
  /** The server may still be starting, so that it deserves the whole timeout. */
  readonly mayBeLoading?: boolean;
  /** The scripts and style sheets that the page names, and that do not exist. */
  readonly lostFiles?: readonly string[];
}

export const failedWith = (status: Grade): Grades => ({ status, place: GRADES.none, files: GRADES.none });
export const isPerfect = (grades: Grades): boolean => ASPECTS.every((aspect) => grades[aspect] === GRADES.good);
export const isBroken = ({ status, files }: Grades): boolean => status !== GRADES.good || files !== GRADES.good;

export function resultOf({ ok, status, detail, followed }: BackendProbe): PageResult {
  const { movedTo = null, missingFiles = [] } = followed ?? {};
  const after = movedTo === null ? '' : ` after a redirect to ${movedTo}`;
  if (status === null)
    return { grades: failedWith(GRADES.none), text: `no response (${detail})${after}`, mayBeLoading: true };
  const text = `status ${status}${after}`;
  if (status >= 500) return { grades: failedWith(GRADES.error), text, mayBeLoading: LOADING_STATUSES.has(status) };
  if (!ok) return { grades: failedWith(GRADES.error), text: `${text}, but is broken (${detail})` };
  if (status >= 400) return { grades: failedWith(GRADES.refused), text };
  const [missing] = missingFiles;
  const more = missingFiles.length > 1 ? `, and ${missingFiles.length - 1} more are missing` : '';
  return {
    grades: {
      status: GRADES.good,
      place: movedTo === null ? GRADES.good : GRADES.none,
      files: Math.max(0, GRADES.good - missingFiles.length) as Grade,
    },
    text: missing === undefined ? text : `${text}, but its file ${missing.path} gets ${missing.detail}${more}`,
    lostFiles: missingFiles.flatMap(({ path, detail }) => (/^status (?!404|410)/.test(detail) ? [] : path)),
  };
}

/** Such a file rejects a release even if the previous one lacks it too, because no visitor can get it. */
export const unacceptedLosses = ({ lostFiles = [] }: PageResult, accepted: readonly string[]): string[] =>
  lostFiles.filter((path) => !accepted.includes(path));

export const mayBeLoading = (status: number | null): boolean => status === null || LOADING_STATUSES.has(status);

/** A server error that is not among the statuses of a server that is still loading. */
export const isCrash = (status: number | null): boolean =>
  status !== null && status >= 500 && !LOADING_STATUSES.has(status);

/**
 * Compares a page of the new release with the servers that still have the previous one, or if there are none, with what it
 * was before. `shared` means that it has become worse on those servers too.
 */
export function comparePage(now: Grades, before: Grades, old: readonly Grades[]): 'worse' | 'shared' | 'no-worse' {
  const isBelow = (other: Grades): boolean =>
    ASPECTS.some((aspect) => now[aspect] < other[aspect]) ||
    (now.destination !== undefined && now.destination !== (other.destination ?? now.destination));
  if ((old.length === 0 ? [before] : old).some(isBelow)) return 'worse';
  return isBelow(before) ? 'shared' : 'no-worse';
}

export function rememberGrades(known: Map<string, Grade>, page: Page, grades: Grades): void {
  for (const aspect of ASPECTS) known.set(fingerprint(page, aspect), grades[aspect]);
}

/** Without any record, only a server error or no response is known to be wrong. */
export function recallGrades(known: ReadonlyMap<string, Grade>, page: Page): Grades {
  const of = (aspect: Aspect, unknown: Grade): Grade => known.get(fingerprint(page, aspect)) ?? unknown;
  return { status: of('status', GRADES.refused), place: of('place', GRADES.none), files: of('files', GRADES.none) };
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
