/**
 * Answers a request from the cache, or follows it to the backend and stores the response. It runs after all filters, so their
 * rules apply to hits too, and after the choice of the pool, which is part of the key.
 */
import { type CacheEvent, withoutParameters } from '@flotilla/shared';
import { covers, type Entry } from '../../cache/entry.ts';
import { MARK } from '../../cache/key-marks.ts';
import {
  AUDIENCE,
  type CacheConfig,
  editedRefusal,
  hasLifetime,
  mayFill,
  mayReplaceError,
  mayServe,
  staleIfErrorMs,
} from '../../cache/policy.ts';
import { hashOf, type ResponseCache } from '../../cache/response-cache.ts';
import { cacheStatus, hitHead, servedPart, statusFields, withNoStore } from '../../cache/stored-head.ts';
import { readConditions } from '../../message/conditions.ts';
import { type Field, NO_FIELDS } from '../../message/field.ts';
import { type OutgoingRequest, ResponseHead } from '../../message/head.ts';
import { FIELD } from '../../message/known-fields.ts';
import type { Pool } from '../../routing/table.ts';
import type { BodyFraming } from '../../upstream/user.ts';
import {
  CacheFill,
  cacheNowMs,
  isFailureStatus,
  isRegularBackend,
  locationOf,
  type Lookup,
  urlHashOf,
} from './cache-fill.ts';
import type { CacheHooks } from './cache-hooks.ts';
import { CacheKey } from './cache-key.ts';
import { refresh, withValidators } from './cache-refresh.ts';
import { type CacheRoute, configFor } from './cache-route.ts';
import { keepInPool } from '../choose-backend.ts';
import type { Exchange } from '../exchange.ts';
import { STATE } from '../states.ts';

/**
 * How long a request waits for another one's fetch. The first applies if the response may be a long poll, because it is
 * unknown and not wanted as a page. The last applies if a response that is only old can be served instead.
 */
const WAIT_MS = { unknown: 10_000, known: 30_000, stale: 2_000 };
/** A smaller body is no more than a socket may hold for any client. */
const RESERVED_MIN_BYTES = 262_144;
const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE']);

/** The pipeline, as the cache sees it. */
export interface CacheHost {
  forward(pool: Pool): void;
  replay(head: ResponseHead, body: Buffer): void;
  requestFlush(): void;
}

/** Where a request is in the cache. The cache's README has the transitions. */
type Phase =
  /** The request has not been looked up yet, or no cache filter applies to it. */
  | { readonly name: 'off' }
  /** It goes to the backend, and its response is not stored. */
  | { readonly name: 'passing'; readonly event: CacheEvent }
  /** Another request is fetching the same response. */
  | { readonly name: 'waiting'; readonly sinceMs: number }
  | { readonly name: 'fetching'; readonly fill: CacheFill }
  /** The backend has sent a 304. The client gets its response once that connection is free again. */
  | { readonly name: 'confirmed'; readonly fill: CacheFill; readonly head: ResponseHead; readonly isRegular: boolean }
  /** The client gets a stored response, after its own fetch if it has a `fill`. */
  | {
      readonly name: 'served';
      readonly fill: CacheFill | null;
      readonly event: CacheEvent;
      readonly wasForwarded: boolean;
    };

const OFF: Phase = { name: 'off' };

export class CachedRequest implements CacheHooks {
  readonly #exchange: Exchange;
  readonly #host: CacheHost;
  readonly #pool: Pool;
  #phase = OFF;
  #config: CacheConfig | null = null;
  #lookup: Lookup | null = null;
  /** The entry that was found, although it could not be served at once. */
  #stale: Entry | null = null;
  #canFill = false;
  #hash = 0;
  #reservedBytes = 0;

  constructor(exchange: Exchange, host: CacheHost, pool: Pool) {
    this.#exchange = exchange;
    this.#host = host;
    this.#pool = pool;
  }

  get #fill(): CacheFill | null {
    return 'fill' in this.#phase ? this.#phase.fill : null;
  }

  get event(): CacheEvent | null {
    return 'event' in this.#phase ? this.#phase.event : (this.#fill?.event ?? null);
  }

  get hidesFailure(): boolean {
    return this.#phase.name === 'served' && this.#phase.event === 'stale-if-error' && this.#phase.wasForwarded;
  }

  get isStoring(): boolean {
    return this.#fill?.isStoring === true;
  }

  start(route: CacheRoute): void {
    const [exchange, pool] = [this.#exchange, this.#pool];
    const { cache } = exchange.engine;
    const config = (this.#config = configFor(route, exchange, pool));
    if (config === null) return this.#host.forward(pool);
    if (exchange.method !== 'GET' && exchange.method !== 'HEAD') return this.#pass('method');
    if (cache === null) return this.#pass('no-memory');
    const key = new CacheKey(exchange, route, pool, config);
    if (!key.isCacheable) return this.#pass('request');
    this.#look((this.#lookup = { exchange, cache, key, pool, config, found: null, isKnown: false }));
  }

  #pass(event: CacheEvent): void {
    this.#phase = { name: 'passing', event };
    this.#host.forward(this.#pool);
  }

  #look(lookup: Lookup): void {
    const { exchange, cache, key, config } = lookup;
    const purges = exchange.engine.context.table().cachePurges;
    const nowMs = cacheNowMs(exchange);
    const first = cache.get(key.text, purges);
    const text = first?.stored.status === 0 ? key.variant(exchange, first.stored.vary) : key.text;
    const found = first?.stored.status === 0 ? cache.get(text, purges) : first;
    const entry = found !== null && mayServe(found.stored, key.audience, config) ? found : null;
    const staleMs = entry === null || isOutdated(cache, entry) ? Infinity : nowMs - entry.stored.expiresMs;
    // The clock of this thread may be behind that of the one which has stored a response without a lifetime.
    if (entry !== null && staleMs < 0 && hasLifetime(entry.stored)) return this.#serve(entry, 'hit');
    const location = locationOf(lookup);
    // It is useless to wait for a fetch from before a purge, or for that of another audience.
    this.#hash = hashOf(`${purges.findLast((purge) => covers(purge, location))?.index} ${key.audience}${text}`);
    this.#stale = entry;
    lookup.found = found;
    lookup.isKnown = first !== null;
    const mark = cache.marks.get(this.#hash, nowMs);
    // A response to a request with cookies or credentials is stored only if it has a lifetime. If the stored page has
    // none, the next response is unlikely to have one, so such a request does not try to refresh the page.
    const isPersonalFile = key.audience !== AUDIENCE.anonymous && entry !== null && !hasLifetime(entry.stored);
    const canFill = (this.#canFill = mayFill(key.audience, config) && !isPersonalFile);
    const isRefreshable = entry !== null && Math.max(0, staleMs) < entry.stored.whileRevalidateMs;
    // A stale response needs a request that can refresh it. A plug-in would not see a response in the background.
    if (isRefreshable && canFill && exchange.filters?.hasPlugin !== true) {
      if (mark !== MARK.failing) refresh(lookup, this.#hash, entry);
      return this.#serve(entry, 'stale-while-revalidate');
    }
    // One member's failure must not give the anonymous page to the others.
    if (mark === MARK.failing && entry !== null && this.serveInsteadOfError()) return;
    if (canFill && mark === MARK.fetching) return this.#wait(lookup, lookup.isKnown);
    this.#fetch(lookup, canFill && mark === MARK.none);
  }

  #fetch(lookup: Lookup, mayLead: boolean): void {
    const { exchange, key, cache } = lookup;
    if (exchange.method === 'HEAD') return this.#pass('method');
    // With its own conditions, a request may get nothing to store, so nobody should wait for it.
    const isWhole = !key.hasConditions || this.#stale !== null;
    // A request that cannot replace the stale entry keeps its own conditions and range.
    const fill = new CacheFill(lookup, this.#hash, mayLead && isWhole, this.#canFill ? this.#stale : null);
    const isOvertaken =
      mayLead && !fill.isLeader && cache.marks.get(this.#hash, cacheNowMs(exchange)) === MARK.fetching;
    if (isOvertaken) return this.#wait(lookup, false);
    this.#phase = { name: 'fetching', fill };
    this.#host.forward(this.#pool);
  }

  #wait(lookup: Lookup, isKnown: boolean): void {
    const { exchange, cache } = lookup;
    const nowMs = (): number => cacheNowMs(exchange);
    const phase = this.#phase;
    const hasWaited = phase.name === 'waiting';
    const sinceMs = hasWaited ? phase.sinceMs : nowMs();
    this.#phase = { name: 'waiting', sinceMs };
    const isOnlyOld = this.#stale !== null && !isOutdated(cache, this.#stale) && this.#fallback() !== null;
    const fetchMs = isKnown || hasWaited || wantsPage(exchange) ? WAIT_MS.known : WAIT_MS.unknown;
    const waitMs = isOnlyOld ? WAIT_MS.stale : fetchMs;
    cache.wait(this.#hash, nowMs, (isReleased) => {
      if (exchange.state !== STATE.acting) return true;
      if (nowMs() - sinceMs >= waitMs) {
        if (!this.serveInsteadOfError()) this.#fetch(lookup, false);
      } else if (isReleased) this.#look(lookup);
      else return false;
      this.#host.requestFlush();
      return true;
    });
  }

  // ---- events of the fetch ----

  requestHead(head: OutgoingRequest): OutgoingRequest {
    const [lookup, validated] = [this.#lookup, this.#fill?.validated ?? null];
    if (lookup === null || !mayFill(lookup.key.audience, lookup.config)) return head;
    const sent = lookup.key.withoutIgnored(head);
    return validated === null ? sent : withValidators(sent, validated);
  }

  responseHead(head: ResponseHead, framing: BodyFraming): boolean {
    const [exchange, fill, lookup] = [this.#exchange, this.#fill, this.#lookup];
    if (!SAFE_METHODS.has(exchange.method) && head.status < 400) expireWritten(exchange, head, this.#config);
    if (lookup === null) return false;
    if (fill === null) return isFailureStatus(head.status) && this.serveInsteadOfError();
    const isRegular = exchange.selector.detouredFrom === null && isRegularBackend(this.#pool, exchange.backend);
    const isConfirmed = head.status === 304 && fill.validated !== null;
    // A retry may follow a 304 whose stream was reset.
    this.#phase = isConfirmed ? { name: 'confirmed', fill, head, isRegular } : { name: 'fetching', fill };
    if (isConfirmed) return true;
    if (isFailureStatus(head.status) && this.serveInsteadOfError()) return true;
    fill.head(head, framing, isRegular);
    return false;
  }

  responseEdited(head: ResponseHead, fields: Field[]): void {
    if (this.#phase.name === 'served') return;
    // A plug-in can make a page private too, and the fill cannot foresee that.
    const refusal = this.isStoring ? editedRefusal(head, new ResponseHead(head.status, '', fields)) : null;
    if (refusal !== null) this.#fill?.refuse(refusal);
    const { event } = this;
    if (event === null) return;
    const reason =
      this.#lookup === null ? (event === 'method' ? 'method' : 'bypass') : this.#stale === null ? 'miss' : 'stale';
    fields.push(cacheStatus(`fwd=${reason}; ${event === 'stored' ? 'stored' : `detail=${event}`}`));
  }

  content(buffer: Buffer, start: number, end: number): void {
    this.#fill?.content(buffer, start, end);
  }

  responseEnd(trailers: readonly Field[] | null): boolean {
    this.#fill?.end(trailers?.length !== 0);
    return this.#phase.name === 'confirmed';
  }

  serveConfirmed(): void {
    if (this.#phase.name !== 'confirmed') return;
    const { head, fill, isRegular } = this.#phase;
    const own = head.fields.filter((field) => field.isNamed('set-cookie') || field.id === FIELD.requestId);
    this.#serve(fill.confirm(head, fill.validated as Entry, isRegular), 'revalidated', own);
  }

  serveInsteadOfError(): boolean {
    if (this.#phase.name === 'served') return false;
    this.#fill?.refuse('failed', MARK.failing);
    const entry = this.#fallback();
    if (entry !== null) this.#serve(entry, 'stale-if-error');
    return entry !== null;
  }

  close(): void {
    this.#fill?.close();
    if (this.#reservedBytes > 0) this.#exchange.engine.context.memory.release(this.#reservedBytes);
    this.#reservedBytes = 0;
  }

  // ---- stored responses ----

  #fallback(): Entry | null {
    const [entry, lookup] = [this.#lookup?.found ?? null, this.#lookup];
    if (entry === null || lookup === null) return null;
    const { exchange, cache, key, config } = lookup;
    if (!mayReplaceError(entry.stored, key.audience, config)) return null;
    if (cache.isGone(entry, exchange.engine.context.table().cachePurges)) return null;
    if (sinceExpiryMs(lookup, entry) >= staleIfErrorMs(entry.stored, config)) return null;
    // A browser must not keep the anonymous page in place of the visitor's own once the backend has recovered.
    return mayServe(entry.stored, key.audience, config) ? entry : withNoStore(entry);
  }

  #serve(entry: Entry, event: CacheEvent, added = NO_FIELDS): void {
    const exchange = this.#exchange;
    const { length } = entry.body;
    // A slow client keeps its copy of the body alive, and the backend can stream it instead.
    if (length >= RESERVED_MIN_BYTES && exchange.engine.context.memory.tryReserve(length)) this.#reservedBytes = length;
    else if (length >= RESERVED_MIN_BYTES && event === 'hit') return this.#pass('no-memory');
    const nowMs = cacheNowMs(exchange);
    const hasConditions = this.#lookup?.key.hasConditions === true;
    const wasForwarded = this.#fill !== null || this.#phase.name === 'passing';
    this.#phase = { name: 'served', fill: this.#fill, event, wasForwarded };
    if (exchange.pool === null) keepInPool(exchange, this.#pool);
    if (event === 'hit' && !hasConditions) return this.#host.replay(hitHead(entry, nowMs), entry.body);
    const conditions = hasConditions ? readConditions((name) => exchange.header(name), exchange.method) : null;
    // RFC 9211 §2.1 reserves `hit` for a request that was not forwarded.
    const source = exchange.backend === null ? 'hit' : 'fwd=stale';
    const status =
      event === 'hit' ? 'hit' : event === 'revalidated' ? 'fwd=stale; fwd-status=304' : `${source}; detail=${event}`;
    const { head, body } = servedPart(entry, conditions, [...statusFields(entry, nowMs, status), ...added]);
    this.#host.replay(head, body);
  }
}

const wantsPage = (exchange: Exchange): boolean => exchange.header('accept')?.includes('text/html') === true;

const isOverwritten = (cache: ResponseCache, { stored }: Entry): boolean =>
  cache.marks.writesOf(stored.urlHash) !== stored.writesCount;

/** Whether a change has expired the entry. It may then only replace an error, whatever its lifetime is. */
const isOutdated = (cache: ResponseCache, entry: Entry): boolean =>
  entry.expiredAt !== null || isOverwritten(cache, entry);

/** Returns 0 for a fresh entry. */
function sinceExpiryMs({ exchange, cache }: Lookup, entry: Entry): number {
  const { stored, expiredAt } = entry;
  const nowMs = cacheNowMs(exchange);
  const sinceChangeMs = expiredAt === null ? 0 : exchange.engine.context.table().logNowMs() - expiredAt;
  const sinceWriteMs = isOverwritten(cache, entry) ? cache.marks.sinceWriteMs(stored.urlHash, nowMs) : 0;
  return Math.max(nowMs - stored.expiresMs, sinceChangeMs, sinceWriteMs);
}

/** RFC 9111 §4.4. The entries stay, but need a new fetch. */
function expireWritten(exchange: Exchange, response: ResponseHead, config: CacheConfig | null): void {
  const { engine, host, head } = exchange;
  const expire = (target: string): void =>
    engine.cache?.marks.countWrite(
      urlHashOf(host, withoutParameters(target, config?.ignoreQuery)),
      cacheNowMs(exchange),
    );
  expire(head.target);
  for (const name of ['location', 'content-location']) {
    const url = URL.parse(response.field(name) ?? '', `http://${host}${head.target}`);
    if (url?.hostname === host) expire(url.pathname + url.search);
  }
}
