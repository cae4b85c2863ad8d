/** Chooses the pool of an HTTP request, and gives the selector the request's session and route. */
import { isDeepStrictEqual } from 'node:util';
import type { RouteSpec } from '@flotilla/shared';
import type { RequestFacts } from '../adaptive/observed-request.ts';
import { drawPool } from '../affinity/split.ts';
import { ERROR } from '../message/errors.ts';
import { errorReply, type Reply } from '../message/reply.ts';
import type { Backend, Pool, RouteTable } from '../routing/table.ts';
import { renamedPool } from '../upstream/configured-backends.ts';
import { type Failure, Selector } from '../upstream/selector.ts';
import { authenticatedBackend } from './connection-auth.ts';
import type { Exchange } from './exchange.ts';
import { destinationPool, isForOneBackend } from './probe.ts';
import { wantsEvents } from './reporting/route-counts.ts';
import { sampleRequest } from './reporting/sampled-request.ts';

export function choosePool(exchange: Exchange, route: RouteTable): Pool | null {
  const { context, affinity } = exchange.engine;
  const { probe } = exchange.client;
  if (probe !== null) return destinationPool(exchange, route, probe) ?? route.pool(context.random);
  const shares = route.stickyShares();
  if (shares === null) return route.pool(context.random);
  return drawPool(
    affinity.narrowSplit(shares, { pick: exchange.selector, affinityKey: context.affinityKey() }),
    context.random,
  );
}

export function chooseFirstBackend(exchange: Exchange, pool: Pool): Reply | null {
  const { selector } = exchange;
  if (exchange.client.probe === null) sampleRequest(exchange, pool);
  if (selector.start(pool) === null) return errorReply(ERROR.noBackend);
  selector.countRequest();
  return null;
}

/** For a response from the cache. Without the cookie, the scripts of a page could be requested from another pool of a split. */
export function keepInPool(exchange: Exchange, pool: Pool): void {
  const { affinity } = pool.spec;
  if (affinity?.type !== 'cookie') return;
  const session = {
    pick: exchange.selector,
    isSecure: exchange.isSecure(),
    affinityKey: exchange.engine.context.affinityKey(),
  };
  const { setCookie, isMove } = exchange.engine.affinity.choose(pool, affinity, session);
  exchange.setCookie = isMove === true ? '' : setCookie;
}

/** Completes the move of a session. A backend that responds with an error may be part of the same outage. */
export function confirmSession(exchange: Exchange, status: number): void {
  const { session } = exchange.selector;
  if (session?.isMove !== true) return;
  if (status >= 500) exchange.setCookie = '';
  else exchange.engine.affinity.confirm(session);
}

export class RequestSelector extends Selector implements RequestFacts {
  readonly #exchange: Exchange;
  /** The session cookie for the backend from which the request was diverted. */
  #firstCookie = '';

  constructor(exchange: Exchange) {
    super(exchange.engine.context);
    this.#exchange = exchange;
  }

  get clientIp(): string {
    return this.#exchange.clientIp;
  }

  get host(): string {
    return this.#exchange.host;
  }

  get arrivedMs(): number {
    return this.#exchange.startedCoarseMs;
  }

  get method(): string {
    return this.#exchange.method;
  }

  get completedMs(): number {
    return this.#exchange.requestDone ? this.#exchange.requestDoneMs : Infinity;
  }

  get isStream(): boolean {
    return this.#exchange.upgradeRequested || wantsEvents(this.#exchange.head);
  }

  get clientEndedMs(): number {
    return this.#exchange.client.endedMs;
  }

  protected override get facts(): RequestFacts | null {
    return this.#exchange.client.probe === null ? this : null;
  }

  /** A new server is probed while it is in maintenance. */
  override hasLostBackend(): boolean {
    return !isForOneBackend(this.#exchange.client.probe) && super.hasLostBackend();
  }

  override get path(): string {
    return this.#exchange.path;
  }

  override get query(): string {
    return this.#exchange.query;
  }

  override header(lowerName: string): string | undefined {
    return this.#exchange.header(lowerName);
  }

  /** A choice sets the session cookie, which must name the backend that responds in the end. */
  override divert(failure: 'connect-failure' | 'reset'): boolean {
    const { setCookie } = this.#exchange;
    const isDiverted = super.divert(failure);
    if (isDiverted) this.#firstCookie = setCookie;
    else this.#exchange.setCookie = setCookie;
    return isDiverted;
  }

  override returnTo(backend: Backend): void {
    super.returnTo(backend);
    this.#exchange.setCookie = this.#firstCookie;
  }

  /** The proxy reports a reset as 502 and a timeout as 504, so a policy that retries those statuses covers them too. */
  protected override retriesOn(failure: Failure, listed: readonly Failure[]): boolean {
    if (listed.includes(failure)) return true;
    return (failure === 'reset' && listed.includes(502)) || (failure === 'timeout' && listed.includes(504));
  }

  protected pick(pool: Pool): Backend | null {
    const exchange = this.#exchange;
    const { probe } = exchange.client;
    if (probe !== null) return this.#pickForProbe(pool, probe.destination?.backend ?? null);
    const authenticated = exchange.own === null ? null : authenticatedBackend(exchange, pool);
    if (authenticated !== null) return authenticated;
    const { affinity } = pool.spec;
    if (affinity === null) return pool.pick(this);
    const isSplit = affinity.type === 'cookie-learn' && (exchange.route?.stickyShares() ?? null) !== null;
    const client = { isSecure: exchange.isSecure(), affinityKey: this.context.affinityKey(), isSplit };
    const choice = this.pickSession(exchange.engine.affinity, pool, affinity, client);
    exchange.setCookie = choice.setCookie;
    return choice.backend;
  }

  /** A probe has no sticky session, which would keep a drain waiting forever. */
  #pickForProbe(pool: Pool, backend: string | null): Backend | null {
    if (backend === null) return pool.pick(this);
    return this.tried.length === 0 ? pool.backend(backend) : null;
  }

  /** The route's new pool takes over, unless it has both other backends and other rules. */
  protected successorOf(deleted: Pool): Pool | null {
    const exchange = this.#exchange;
    const { route, listener, client } = exchange;
    const newest = client.listener();
    // The connections of a removed listener keep their pools while they drain.
    if (newest === listener) return deleted.latest;
    // Another pool of the split may have filters that this request has not passed, and a probe must stay in its app.
    if (exchange.drawnPool !== null || client.probe !== null) return null;
    const located = newest.locate(exchange);
    if (typeof located === 'string' || located.route === null) return null;
    const hasSameRules =
      isDeepStrictEqual(newest.spec.filters, listener.spec.filters) &&
      isDeepStrictEqual(rulesOf(located.route.spec), rulesOf(route?.spec));
    if (!hasSameRules) return renamedPool(this.context, deleted, located.route);
    return choosePool(exchange, located.route)?.latest ?? null;
  }
}

/** Returns the parts of a route that decide what a backend may receive. */
const rulesOf = (spec?: RouteSpec) => ({ ...spec, action: null, name: null, timeouts: null, buffering: null });
