/**
 * Answers a request from the cache, or follows it to the backend and stores the response. It runs after all filters, so their
 * rules apply to hits too, and after the choice of the pool, which is part of the key.
 */
import type { CacheEvent } from '@flotilla/shared';
import { covers, type Entry } from '../../cache/entry.ts';
import { MARK } from '../../cache/key-marks.ts';
import { type CacheConfig, editedRefusal, mayFill, mayServe, staleIfErrorMs } from '../../cache/policy.ts';
import { hashOf, type ResponseCache } from '../../cache/response-cache.ts';
import { cacheStatus, hitHead, servedPart, statusFields } from '../../cache/stored-head.ts';
import { readConditions } from '../../message/conditions.ts';
import { type Field, NO_FIELDS } from '../../message/field.ts';
import { ResponseHead } from '../../message/head.ts';
import { FIELD } from '../../message/known-fields.ts';
import type { Pool } from '../../routing/table.ts';
import type { BodyFraming } from '../../upstream/user.ts';
import { CacheFill, cacheNowMs, isFailureStatus, type Lookup, sourceOf, urlHashOf } from './cache-fill.ts';
import type { CacheHooks } from './cache-hooks.ts';
import { CacheKey } from './cache-key.ts';
import { fetchFields, refresh } from './cache-refresh.ts';
import { type CacheRoute, configFor } from './cache-route.ts';
import { keepInPool } from '../choose-backend.ts';
import type { Exchange } from '../exchange.ts';
import { STATE } from '../states.ts';

/**
 * How long a request waits for another one's fetch. The first applies if the response may be a long poll, because it is
 * unknown and not wanted as a page. The last applies if a stale response can be served instead.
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
  | { readonly name: 'confirmed'; readonly fill: CacheFill; readonly head: ResponseHead }
  /** The client gets a stored response, after its own fetch if it has a `fill`. */
  | { readonly name: 'served'; readonly fill: CacheFill | null; readonly event: CacheEvent };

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
    return this.event === 'stale-if-error' && this.#fill !== null;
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
    this.#look((this.#lookup = { exchange, cache, key, pool, config, found: null }));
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
    const staleMs = entry === null || isOverwritten(cache, entry) ? Infinity : nowMs - entry.stored.expiresMs;
    if (entry !== null && staleMs < 0) return this.#serve(entry, 'hit');
    const url = { host: exchange.host, path: exchange.path, pool: this.#pool.spec.name };
    // It is useless to wait for a fetch from before a purge, or for that of another audience.
    this.#hash = hashOf(`${purges.findLast((purge) => covers(purge, url))?.index} ${key.audience}${text}`);
    this.#stale = entry;
    lookup.found = found;
    const mark = cache.marks.get(this.#hash, nowMs);
    const canFill = (this.#canFill = mayFill(key.audience, config, entry?.stored));
    // A stale response needs a request that can refresh it. A plug-in would not see a response in the background.
    if (entry !== null && staleMs < entry.stored.whileRevalidateMs && canFill && exchange.filters?.hasPlugin !== true) {
      if (mark !== MARK.failing) refresh(lookup, this.#hash, entry);
      return this.#serve(entry, 'stale-while-revalidate');
    }
    if (mark === MARK.failing && this.serveInsteadOfError()) return;
    if (canFill && mark === MARK.fetching) return this.#wait(lookup, first !== null);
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
    const waitMs =
      this.#fallback() !== null
        ? WAIT_MS.stale
        : isKnown || hasWaited || wantsPage(exchange)
          ? WAIT_MS.known
          : WAIT_MS.unknown;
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

  requestFields(fields: readonly Field[]): readonly Field[] {
    return this.#config === null ? fields : fetchFields(fields, this.#config, this.#fill?.validated ?? null);
  }

  responseHead(head: ResponseHead, framing: BodyFraming): boolean {
    const [exchange, fill, lookup] = [this.#exchange, this.#fill, this.#lookup];
    if (!SAFE_METHODS.has(exchange.method) && head.status < 400) invalidate(exchange, head);
    if (fill === null || lookup === null) return false;
    const isConfirmed = head.status === 304 && fill.validated !== null;
    // A retry may follow a 304 whose stream was reset.
    this.#phase = isConfirmed ? { name: 'confirmed', fill, head } : { name: 'fetching', fill };
    if (isConfirmed) return true;
    if (isFailureStatus(head.status) && this.serveInsteadOfError()) return true;
    const source = exchange.selector.detouredFrom === null ? sourceOf(this.#pool, exchange.backend) : 'other';
    fill.head(head, framing, source);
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
    const { head, fill } = this.#phase;
    const own = head.fields.filter((field) => field.isNamed('set-cookie') || field.id === FIELD.requestId);
    this.#serve(fill.confirm(head, fill.validated as Entry), 'revalidated', own);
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
    const [entry, lookup] = [this.#stale, this.#lookup];
    if (entry === null || lookup === null || isOverwritten(lookup.cache, entry)) return null;
    if (entry.isPurged(this.#exchange.engine.context.table().cachePurges)) return null;
    const staleMs = Math.max(0, cacheNowMs(this.#exchange) - entry.stored.expiresMs);
    return staleMs < staleIfErrorMs(entry.stored, lookup.config) ? entry : null;
  }

  #serve(entry: Entry, event: CacheEvent, added = NO_FIELDS): void {
    const exchange = this.#exchange;
    const { length } = entry.body;
    // A slow client keeps its copy of the body alive, and the backend can stream it instead.
    if (length >= RESERVED_MIN_BYTES && exchange.engine.context.memory.tryReserve(length)) this.#reservedBytes = length;
    else if (length >= RESERVED_MIN_BYTES && event === 'hit') return this.#pass('no-memory');
    const nowMs = cacheNowMs(exchange);
    const hasConditions = this.#lookup?.key.hasConditions === true;
    this.#phase = { name: 'served', fill: this.#fill, event };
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

/** RFC 9111 §4.4. The entries stay, but need a new fetch. */
function invalidate({ engine, host, head }: Exchange, response: ResponseHead): void {
  const marks = engine.cache?.marks;
  marks?.countWrite(urlHashOf(host, head.target));
  for (const name of ['location', 'content-location']) {
    const url = URL.parse(response.field(name) ?? '', `http://${host}${head.target}`);
    if (url?.hostname === host) marks?.countWrite(urlHashOf(host, url.pathname + url.search));
  }
}
