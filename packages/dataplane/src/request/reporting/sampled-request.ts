/** Follows a request to a pool that was chosen for the table of response counts, and counts each of its attempts. */
import {
  classOfOutcome,
  classOfStatus,
  type CountedResponse,
  groupOf,
  HANG_MS,
  isMissingFile,
  isSamePage,
  type OutcomeName,
  type ResponseClass,
  type ResponseResult,
} from '@flotilla/shared';
import type { Timer } from '../../base/timers.ts';
import { isGrpc } from '../../http2/grpc.ts';
import type { ResponseHead } from '../../message/head.ts';
import { countersOf } from '../../metrics/route-counters.ts';
import { clientNetwork } from '../../routing/address.ts';
import type { Backend, Pool, RouteTable } from '../../routing/table.ts';
import type { Exchange, Sample } from '../exchange.ts';
import { asksForFile } from '../retries/other-release.ts';
import { isResponseDue, wantsEvents } from './route-counts.ts';

/** What all counts of one request have in common. */
type Subject = Pick<CountedResponse, 'route' | 'pool' | 'group' | 'client' | 'weight'>;
type HiddenBy = CountedResponse['hiddenBy'];

/** The names of the cookies that Flotilla sets by default for sticky sessions. */
const STICKY_COOKIE = /^FLOTILLA(?:_|$)/;

/** Returns null unless the request is to be counted. That case allocates nothing. */
function choose(exchange: Exchange, route: RouteTable, pool: Pool): Subject | null {
  const { client, engine, head, upgradeRequested } = exchange;
  const counters = countersOf(route);
  const { mixedReleases } = engine.context.table();
  const weight = client.stats.responses.weigh(
    head.method === 'GET' && !upgradeRequested ? counters.reads : counters.others,
    engine.context.timers.nowMs,
    mixedReleases.size > 0 && mixedReleases.has(pool.spec.name),
  );
  if (weight === 0) return null;
  const method = upgradeRequested ? 'UPGRADE' : head.method;
  return {
    route: `${exchange.listener.spec.name}/${counters.id}`,
    pool: pool.spec.name,
    group: groupOf({ method, path: head.path, hasLogin: hasLogin(exchange, pool), isGrpc: isGrpc(head) }),
    client: clientNetwork(exchange.clientIp || client.remoteAddress),
    weight,
  };
}

function hasLogin({ head }: Exchange, { spec: { affinity } }: Pool): boolean {
  if (head.field('authorization') !== undefined) return true;
  const ownName = affinity?.type === 'cookie' ? affinity.name : null;
  const names = (head.field('cookie') ?? '').split(';').map((cookie) => cookie.split('=', 1)[0]?.trim() ?? '');
  return names.some((name) => name !== '' && name !== ownName && !STICKY_COOKIE.test(name));
}

/** Call it when a request turns to its pool, before it has a backend. */
export function sampleRequest(exchange: Exchange, pool: Pool): void {
  if (exchange.route === null || exchange.sample !== null) return;
  const subject = choose(exchange, exchange.route, pool);
  if (subject !== null) exchange.sample = new SampledRequest(exchange, subject);
}

/** Returns a function that counts a fetch which the cache makes for itself. It does not use the exchange, which may have ended. */
export function sampleFetch(exchange: Exchange, route: RouteTable, pool: Pool) {
  const { responses } = exchange.client.stats;
  const subject = choose(exchange, route, pool);
  return (outcome: OutcomeName, status: number, backend: Backend | null): void => {
    const result = status === 0 ? classOfOutcome(outcome) : classOfStatus(status);
    if (subject === null || result === null) return;
    responses.add({ ...subject, backend: backend?.id ?? '', result, outcome, hiddenBy: 'cache', isSequel: false });
  };
}

class SampledRequest implements Sample {
  readonly #exchange: Exchange;
  readonly #subject: Subject;
  #timer: Timer;
  /** The class that the head of the current attempt's response implies. */
  #headClass: ResponseClass | null = null;
  /** What the current attempt has last been counted as. */
  #counted: ResponseResult | null = null;
  /** Streams end when either side is restarted, which says nothing about them. */
  #isStream = false;

  constructor(exchange: Exchange, subject: Subject) {
    this.#exchange = exchange;
    this.#subject = subject;
    this.#timer = this.#checkAfter(HANG_MS);
  }

  responded(head: ResponseHead): void {
    const { status } = head;
    this.#headClass = classOfHead(this.#exchange, head);
    this.#isStream = status === 101 || (status === 200 && wantsEvents(this.#exchange.head));
    if (this.#isStream) this.#count(this.#headClass, null, null);
    else if (this.#counted === 'hang') this.#timer = this.#checkAfter(HANG_MS);
  }

  retried(outcome: OutcomeName | null): void {
    // A file that is requested from another release is missing only if the last attempt lacks it too.
    const isDetour = this.#headClass === 'missing' && this.#exchange.selector.detourBackends !== null;
    if (outcome !== null && !isDetour) this.#countEnd(outcome, 'retry');
    this.#headClass = this.#counted = null;
    this.#isStream = false;
    this.#timer.cancel();
    this.#timer = this.#checkAfter(HANG_MS);
  }

  end(outcome: OutcomeName): void {
    const { cache, selector } = this.#exchange;
    this.#timer.cancel();
    this.#countEnd(outcome, cache?.hidesFailure === true ? 'cache' : null);
    if (selector.detouredFrom === null || this.#headClass !== 'success') return;
    this.#add(selector.detouredFrom, { result: 'borrowed', outcome, hiddenBy: 'retry', isSequel: false });
  }

  #checkAfter(delayMs: number): Timer {
    return this.#exchange.engine.context.timers.after(delayMs, () => this.#checkOpenRequest());
  }

  /** A long download or a request that hangs must not wait for its end to be counted. */
  #checkOpenRequest(): void {
    const exchange = this.#exchange;
    if (this.#headClass !== null) return this.#count(this.#headClass, null, null);
    const { engine, attemptStartedMs, requestDoneMs, requestDone, client } = exchange;
    const leftMs = Math.max(attemptStartedMs, requestDoneMs) + HANG_MS - engine.context.timers.nowMs;
    if (!requestDone || leftMs > 0) this.#timer = this.#checkAfter(requestDone ? leftMs : HANG_MS);
    else if (isResponseDue(exchange) && !client.out.isCongested) this.#count('hang', null, null);
  }

  #countEnd(outcome: OutcomeName, hiddenBy: HiddenBy): void {
    if (this.#isStream) return;
    const implied = classOfOutcome(outcome);
    const isFromOutcome = implied === 'error' || implied === 'hang' || outcome === 'grpc-client-error';
    const result = isFromOutcome ? implied : this.#headClass;
    if (result !== null) this.#count(result, outcome, hiddenBy);
    if (result === 'hang') this.#count('unanswered', outcome, hiddenBy);
  }

  #count(result: ResponseResult, outcome: OutcomeName | null, hiddenBy: HiddenBy): void {
    if (result === this.#counted) return;
    this.#add(this.#exchange.attemptBackend, { result, outcome, hiddenBy, isSequel: this.#counted !== null });
    this.#counted = result;
  }

  #add(backend: Backend | null, what: Omit<CountedResponse, keyof Subject | 'backend'>): void {
    const { route, pool, group, client, weight } = this.#subject;
    const { result, outcome, hiddenBy, isSequel } = what;
    this.#exchange.client.stats.responses.add({
      route,
      pool: backend?.pool ?? pool,
      backend: backend?.id ?? '',
      group,
      client,
      result,
      outcome,
      hiddenBy,
      isSequel,
      weight,
    });
  }
}

function classOfHead(exchange: Exchange, head: ResponseHead): ResponseClass {
  const { status } = head;
  const byStatus = classOfStatus(status);
  if (byStatus === 'error' || byStatus === 'denied') return byStatus;
  if (exchange.upgradeRequested) return status === 101 ? 'success' : 'refused';
  const [contentType, location] = [head.field('content-type'), head.field('location')];
  if (asksForFile(exchange) && isMissingFile(exchange.path, { status, contentType, location })) return 'missing';
  const isRedirect = byStatus === 'redirect' || byStatus === 'moved';
  return isRedirect && location !== undefined && onlyRespells(exchange, location) ? 'success' : byStatus;
}

/** Whether a redirect leads to another spelling of the same page, such as one with a final slash. A loop does not. */
function onlyRespells(exchange: Exchange, location: string): boolean {
  const from = URL.parse(
    `${exchange.isSecure() ? 'https' : 'http'}://${exchange.host || 'host'}${exchange.head.target}`,
  );
  const to = from === null ? null : URL.parse(location, from.href);
  return from !== null && to !== null && to.href !== from.href && isSamePage(from, to);
}
