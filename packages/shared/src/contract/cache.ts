/** What the proxy threads know about the purges of the cache, and what they count about its use. */

/**
 * Removes or expires the responses that match all of its fields, and whose request began before the node had applied the
 * purge. A purge without fields removes everything.
 */
export interface CachePurge {
  /** The index of its entry in the log. */
  readonly index: number;
  /** In lower case and without a port. `*.example.com` stands for all names below that one. */
  readonly host?: string;
  /** Compared with the path in the same way as the `pathPrefix` of a route, except that it may end within a segment. */
  readonly pathPrefix?: string;
  /** If present, `pathPrefix` is the whole path, and the `queryDigest` of the query must be one of these. */
  readonly queryDigests?: readonly string[];
  readonly pool?: string;
  /** Spares responses with `immutable`, which pages of the previous release still need. */
  readonly keepsImmutable?: true;
  /** If present, the responses are not removed, but expire at this log time. */
  readonly expiredAt?: number;
}

/** Whether a cookie or a parameter, written as `name=value`, has one of the names. A name that ends with `*` is a prefix. */
export function isIgnoredPair(pair: string, names: readonly string[]): boolean {
  return names.some((name) =>
    name.endsWith('*') ? pair.startsWith(name.slice(0, -1)) : pair === name || pair.startsWith(`${name}=`),
  );
}

/** Returns a request target without the parameters that the filter's `ignoreQuery` names. */
export function withoutParameters(target: string, names: readonly string[] | undefined): string {
  const start = names === undefined ? 0 : target.indexOf('?') + 1;
  if (names === undefined || start === 0) return target;
  const pairs = target.slice(start).split('&');
  const kept = pairs.filter((pair) => !isIgnoredPair(pair, names));
  return kept.length === 0 ? target.slice(0, start - 1) : target.slice(0, start) + kept.join('&');
}

/** Returns the query of a request target, without its `?`. */
export function queryOfTarget(target: string): string {
  const at = target.indexOf('?');
  return at === -1 ? '' : target.slice(at + 1);
}

/** The events of the `cache` filter that mean that the client got a stored response. */
export const CACHE_HITS = ['hit', 'revalidated', 'stale-while-revalidate', 'stale-if-error'] as const;

/** The other events. Each request has exactly one event, which is also the `cache` field of its access log entry. */
export const CACHE_MISSES = {
  stored: 'the response was fetched and stored',
  method: 'only responses to GET are stored',
  request: 'the request has a body, a precondition, an upgrade or `no-store`, or asks for a stream',
  credentials: 'the request has credentials or a login',
  cookie: 'the request has cookies that are not in `ignoreCookies`',
  'set-cookie': 'the response sets a cookie or a session',
  private: 'the response has `private`',
  'no-store': 'the response has `no-store`',
  'no-lifetime': 'the response has neither a lifetime nor a validator, and `lifetimeMs` does not apply',
  vary: 'the response varies with `*`, or with a header that differs for each client',
  status: 'the response is not a whole page, a permanent redirect or a 404',
  'too-large': 'the response is too large',
  incomplete: 'the response is a stream, has no reliable end, or was cut off',
  'other-backend': 'the response came from a backup, or from the other release of a deployment',
  'no-memory': 'the node is low on memory',
  failed: 'the backend sent no response',
} as const;

export type CacheEvent = (typeof CACHE_HITS)[number] | keyof typeof CACHE_MISSES;

const REASONS_SHOWN_COUNT = 3;

/** Returns what an event means. A newer node may report one that this version does not know. */
export function cacheEventText(event: string): string {
  if (event === 'stored' || !Object.hasOwn(CACHE_MISSES, event)) return event;
  return `not stored, because ${CACHE_MISSES[event as keyof typeof CACHE_MISSES]}`;
}

/** Sums up the cache's part of the `filters` of `GET /v1/traffic`. Returns '' if no request has used a cache. */
export function cacheSummary(events: readonly { filter: string; event: string; rate: number }[]): string {
  const rates = new Map<string, number>();
  for (const { filter, event, rate } of events) {
    const name = CACHE_HITS.some((hit) => hit === event) ? 'hits' : event;
    if (filter === 'cache' && rate > 0) rates.set(name, (rates.get(name) ?? 0) + rate);
  }
  const total = [...rates.values()].reduce((sum, rate) => sum + rate, 0);
  if (total === 0) return '';
  const share = (name: string): string => {
    const percent = (100 * (rates.get(name) ?? 0)) / total;
    return `${percent > 0 && percent < 0.5 ? '< 1' : Math.round(percent)} % ${name}`;
  };
  const reasons = [...rates]
    .filter(([name]) => name !== 'hits' && name !== 'stored')
    .sort(([, a], [, b]) => b - a)
    .slice(0, REASONS_SHOWN_COUNT)
    .map(([name]) => share(name));
  const served = [share('hits'), ...(rates.has('stored') ? [share('stored')] : [])].join(', ');
  return reasons.length === 0 ? served : `${served}; not stored: ${reasons.join(', ')}`;
}
