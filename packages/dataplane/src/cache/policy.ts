/** Decides whether a response may be shared, for how long, and with whom. It is pure, and runs once for each fetch. */
import type { CACHE_MISSES, FilterConfigOf } from '@flotilla/shared';
import type { ResponseHead } from '../message/head.ts';
import { httpDateMs } from '../message/http-date.ts';
import { ageMs, type Directives, durationMs, parseDirectives, targetedDirectives } from './directives.ts';

export type CacheConfig = FilterConfigOf<'cache'>;
export type Miss = keyof typeof CACHE_MISSES;

/** How personal a request is. A response allows the requests up to its own `audience`. */
export const AUDIENCE = { anonymous: 0, cookies: 1, credentials: 2 } as const;
export type Audience = (typeof AUDIENCE)[keyof typeof AUDIENCE];

export interface Freshness {
  readonly audience: Audience;
  /** Whether the response was stored only because of the filter's `trustBackend`, or of its `lifetimeMs`. */
  readonly needsTrust: boolean;
  readonly needsLifetime: boolean;
  /** When the response had the age 0, and when it becomes stale, by the clock that the threads share. */
  readonly bornMs: number;
  readonly expiresMs: number;
  readonly whileRevalidateMs: number;
  /** The value of `stale-if-error`, or else what rules out the filter's `staleIfErrorMs`. */
  readonly ifError: number | 'never' | 's-maxage' | null;
  readonly isImmutable: boolean;
  /** The lower-case names in `Vary`. */
  readonly vary: readonly string[];
}

export interface Fetch {
  readonly audience: Audience;
  readonly config: CacheConfig;
  /** The response sets a cookie, or the header of a session. */
  readonly startsSession: boolean;
  /** When the request was sent and the response arrived, by the clock that the threads share. */
  readonly sentMs: number;
  readonly nowMs: number;
  /** The time of day, with which `Date` is compared. */
  readonly wallMs: number;
}

const STALE_IF_ERROR_DEFAULT_MS = 600_000;
/** Other statuses need `trustBackend`, because frameworks set their headers before they know that a request will fail. */
const STORED_STATUSES = new Set([200, 203, 204, 301, 308, 404]);
const CONFIGURED_STATUSES = new Set([200, 301, 308]);
/** With `must-understand`, only these are stored, and `no-store` does not apply to them (RFC 9111 §5.2.2.3). */
const UNDERSTOOD_STATUSES = new Set([200, 203, 204, 300, 301, 302, 307, 308, 404, 405, 410, 414, 501]);
const CONDITIONAL_STATUSES = new Set([206, 304, 412, 416]);
/** The proxy writes these for each request, so the value that a client has sent says nothing about the response. */
const GENERATED = new Set(['*', 'x-forwarded-for', 'x-real-ip', 'forwarded', 'x-request-id', 'traceparent']);
const VARY_MAX_COUNT = 32;

/** These statuses answer a condition or a range that is no part of the key, and say nothing about the page. */
export const answersCondition = (status: number): boolean => CONDITIONAL_STATUSES.has(status);

export const hasLifetime = ({ bornMs, expiresMs }: Freshness): boolean => expiresMs > bornMs;

/**
 * Whether the response to a request can be stored. Frameworks allow sharing by themselves, even for protected pages, so that
 * of a personal request needs `trustBackend`.
 */
export const mayFill = (audience: Audience, { trustBackend }: CacheConfig): boolean =>
  audience === AUDIENCE.anonymous || trustBackend === true;

/** Whether a stored response may be given to a request. The filter may have become stricter since it was stored. */
export function mayServe(stored: Freshness, audience: Audience, config: CacheConfig): boolean {
  if (stored.needsLifetime && config.lifetimeMs === 0) return false;
  if (config.trustBackend === true) return stored.audience >= audience;
  return !stored.needsTrust && (audience === AUDIENCE.anonymous || stored.audience === AUDIENCE.credentials);
}

/** If its backend fails, a visitor with cookies may also get the page of an anonymous one, but not that one's redirect or 404. */
export function mayReplaceError(
  stored: Freshness & { readonly status: number },
  audience: Audience,
  config: CacheConfig,
): boolean {
  const isLent = audience === AUDIENCE.cookies && stored.status < 300;
  return mayServe(stored, isLent ? AUDIENCE.anonymous : audience, config);
}

/** `edited` is the head as the route and the filters leave it. */
export function judge(head: ResponseHead, edited: ResponseHead, fetch: Fetch): Freshness | Miss {
  const general = parseDirectives(head.field('cache-control'));
  const targeted = targetedDirectives(head);
  const directives = targeted ?? general;
  const refusal = general.has('private') ? 'private' : (refusalOf(head, directives) ?? editedRefusal(head, edited));
  if (refusal !== null) return refusal;
  const vary = varyOf(head);
  // A login filter consumes the credentials, so the key could not contain them.
  const isByLogin =
    fetch.audience === AUDIENCE.credentials && vary.some((name) => /^(cookie|authorization)$/.test(name));
  if (isByLogin || vary.length > VARY_MAX_COUNT || vary.some((name) => GENERATED.has(name))) return 'vary';

  const stated = statedLifetimeMs(head, directives, targeted === null ? fetch.wallMs : null);
  const trustsBackend = fetch.config.trustBackend === true;
  const isUsualStatus = STORED_STATUSES.has(head.status);
  if (!isUsualStatus && !(trustsBackend && stated !== undefined)) return 'status';
  const lifetimeMs = stated ?? (CONFIGURED_STATUSES.has(head.status) ? fetch.config.lifetimeMs : 0);
  // RFC 5861 lets a backend ask for a response to be served stale, even if that was never fresh.
  const asksForStale = trustsBackend && (directives.has('stale-while-revalidate') || directives.has('stale-if-error'));
  if (lifetimeMs === 0 && !asksForStale && !hasValidator(head)) return 'no-lifetime';
  const isPublic = directives.has('public') || directives.has('s-maxage');
  // A validator can be the same for all users although the page is not, so a page without a lifetime counts as personal.
  const audience = isPublic ? AUDIENCE.credentials : (stated ?? 0) > 0 ? AUDIENCE.cookies : AUDIENCE.anonymous;
  const isTrusted = trustsBackend && (stated ?? 0) > 0;
  if (fetch.audience > (isTrusted ? audience : AUDIENCE.anonymous))
    return fetch.audience === AUDIENCE.cookies ? 'cookie' : 'credentials';
  // A page that varies with cookies can contain a token that is useless without the cookie, as Django's forms do.
  if (fetch.startsSession && !(isTrusted && isPublic && !vary.includes('cookie'))) return 'set-cookie';

  // Express sends `public, max-age=0` with protected files, and relies on being asked each time.
  const mustRevalidate =
    (lifetimeMs === 0 && !asksForStale) ||
    ['no-cache', 'must-revalidate', 'proxy-revalidate'].some((name) => directives.has(name));
  const apparentMs = fetch.wallMs - 1_000 - httpDateMs(head.field('date')) || 0;
  const bornMs = Math.min(fetch.sentMs - ageMs(head), fetch.nowMs - apparentMs);
  return {
    audience,
    needsTrust:
      fetch.audience !== AUDIENCE.anonymous ||
      fetch.startsSession ||
      !isUsualStatus ||
      (lifetimeMs === 0 && asksForStale),
    needsLifetime: stated === undefined && lifetimeMs > 0,
    bornMs,
    expiresMs: bornMs + lifetimeMs,
    whileRevalidateMs: mustRevalidate ? 0 : (durationMs(directives, 'stale-while-revalidate') ?? 0),
    ifError: mustRevalidate
      ? 'never'
      : (durationMs(directives, 'stale-if-error') ?? (directives.has('s-maxage') ? 's-maxage' : null)),
    isImmutable: head.status === 200 && (directives.has('immutable') || general.has('immutable')),
    vary,
  };
}

/** Returns how long after its expiry a response may replace an error. */
export function staleIfErrorMs(
  { ifError, whileRevalidateMs }: Freshness,
  { staleIfErrorMs: configured }: CacheConfig,
): number {
  if (ifError === 'never') return 0;
  const defaultMs = ifError === null ? STALE_IF_ERROR_DEFAULT_MS : 0;
  return Math.max(whileRevalidateMs, typeof ifError === 'number' ? ifError : 0, configured ?? defaultMs);
}

const hasValidator = (head: ResponseHead): boolean => (head.field('etag') ?? head.field('last-modified')) !== undefined;

function refusalOf(head: ResponseHead, directives: Directives): Miss | null {
  const { status } = head;
  if (directives.has('private')) return 'private';
  // A backend that was written for nginx keeps a response out of the cache with these.
  if (head.field('x-accel-expires') === '0' || head.field('x-accel-buffering')?.toLowerCase() === 'no')
    return 'no-store';
  if (directives.has('must-understand') ? !UNDERSTOOD_STATUSES.has(status) : directives.has('no-store'))
    return 'no-store';
  return answersCondition(status) ? 'status' : null;
}

function varyOf(head: ResponseHead): string[] {
  const names = head
    .field('vary')
    ?.split(',')
    .map((name) => name.trim().toLowerCase());
  return [...new Set(names)].filter(Boolean).sort();
}

/** `wallMs` is null if `Expires` does not count. An invalid date means that the response has expired. */
function statedLifetimeMs(head: ResponseHead, directives: Directives, wallMs: number | null): number | undefined {
  if (directives.has('no-cache')) return 0;
  const maxAgeMs = durationMs(directives, 's-maxage') ?? durationMs(directives, 'max-age');
  if (maxAgeMs !== undefined || wallMs === null) return maxAgeMs;
  const expires = head.field('expires');
  if (expires !== undefined) return Math.max(0, httpDateMs(expires) - (httpDateMs(head.field('date')) || wallMs) || 0);
  // `Pragma` has no meaning in a response, but a backend that sends it does not expect a configured lifetime.
  return directives.has('must-revalidate') || head.field('pragma') === 'no-cache' ? 0 : undefined;
}

/** Whether a status is the backend's statement about a page, unlike a failure, an overload or the result of a condition. */
export const describesPage = (status: number): boolean =>
  status < 500 && status !== 408 && status !== 429 && !answersCondition(status);

/** Returns why a response must not be stored after the route and the filters have edited its head, or null. */
export function editedRefusal(given: ResponseHead, edited: ResponseHead): Miss | null {
  const changed = ['cache-control', 'cdn-cache-control'].filter((name) => edited.field(name) !== given.field(name));
  const directives = parseDirectives(changed.map((name) => edited.field(name)).join());
  if (directives.has('no-cache')) return 'no-lifetime';
  // The filters that add these two names run again for each hit.
  const known = new Set([...varyOf(given), 'accept-encoding', 'origin']);
  if (varyOf(edited).some((name) => !known.has(name))) return 'vary';
  return (['private', 'no-store'] as const).find((name) => directives.has(name)) ?? null;
}
