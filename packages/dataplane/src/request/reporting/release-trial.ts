/** Follows one attempt, and counts its result by kind, so that two releases can be compared. */
import { isSamePage, type KindResult, type OutcomeName, OUTCOMES, requestKind } from '@flotilla/shared';
import type { Timer } from '../../base/timers.ts';
import type { ResponseHead } from '../../message/head.ts';
import type { BackendStats } from '../../metrics/backend-stats.ts';
import { KindCounts } from '../../metrics/kind-counts.ts';
import type { Backend } from '../../routing/table.ts';
import type { Exchange, Trial } from '../exchange.ts';
import { isResponseDue, wantsEvents } from './route-counts.ts';

/** The gap between the two keeps a page that has become slightly slower from counting as hung. */
const PROMPT_MS = 1_000;
const HUNG_MS = 3_000;

/** A switch gives the previous release no more requests, so some are sampled at all times: reads, and all others. */
const READ_PAUSE_MS = 500;
const OTHER_PAUSE_MS = 100;

/** All attempts are followed while their pool has mixed releases. */
export function isWorthFollowing({ engine, pool, method, upgradeRequested, attemptStartedMs }: Exchange): boolean {
  if (pool === null) return false;
  const { mixedReleases } = engine.context.table();
  if (mixedReleases.size > 0 && mixedReleases.has(pool.spec.name)) return true;
  const isRead = method === 'GET' && !upgradeRequested;
  const { waiting } = pool;
  if (attemptStartedMs < (isRead ? waiting.nextReadSampleMs : waiting.nextOtherSampleMs)) return false;
  if (isRead) waiting.nextReadSampleMs = attemptStartedMs + READ_PAUSE_MS;
  else waiting.nextOtherSampleMs = attemptStartedMs + OTHER_PAUSE_MS;
  return true;
}

export class ReleaseTrial implements Trial {
  readonly #exchange: Exchange;
  readonly #backend: Backend;
  readonly #timer: Timer;
  #isCounted = false;

  constructor(exchange: Exchange, backend: Backend) {
    this.#exchange = exchange;
    this.#backend = backend;
    this.#timer = exchange.engine.context.timers.after(HUNG_MS, () => {
      if (!this.#isCounted && isResponseDue(exchange) && !exchange.client.out.isCongested) this.#add('hung', backend);
    });
  }

  /** A stream has worked once it has begun. `file` is set for a static file, with whether the response has it. */
  responded(head: ResponseHead, file: 'served' | 'missing' | null): void {
    const { selector, head: request } = this.#exchange;
    const { status } = head;
    const stats = this.#statsOf(this.#backend);
    if (file === 'served') stats.countForRelease('servedFiles');
    if (file === 'served' && selector.detouredFrom !== null) this.#add('lost', selector.detouredFrom);
    if (status >= 400 && status < 500 && (file === 'missing' || selector.detourBackends !== null))
      stats.countForRelease('excused4xx');
    const isSame = redirectsToSamePage(this.#exchange, head);
    if (isSame) stats.countForRelease('excusedRedirects');
    if (file === 'missing') this.#isCounted = true;
    else if (isSame || status === 101 || (status === 200 && wantsEvents(request))) this.#count('served');
  }

  /** `outcome` is null for an attempt that has merely lost a race. */
  end(outcome: OutcomeName | null): void {
    this.#timer.cancel();
    if (outcome === null) return;
    const { attemptStatus: status, pool } = this.#exchange;
    const { fault, phase } = OUTCOMES[outcome];
    if (fault === 'backend') this.#count(outcome === 'upstream-stalled' ? 'abandoned' : 'failed');
    else if (status === 404) this.#count('missing');
    else if ((status === 401 || status === 403) && pool?.spec.affinity) this.#count('denied');
    else if (fault === 'client' && phase === 'done') this.#count('refused');
    else if (status === 0 && outcome === 'client-abort') this.#count('abandoned');
    else if (status > 0 && this.#exchange.upgradeRequested) this.#count('refused');
    else if (status > 0 && status < 400) this.#count(outcome === 'redirect' ? 'redirected' : 'served');
  }

  #count(result: KindResult): void {
    const { engine, attemptStartedMs, requestDoneMs } = this.#exchange;
    const tookMs = engine.context.timers.nowMs - Math.max(attemptStartedMs, requestDoneMs);
    const isSlow = (result === 'served' || result === 'redirected') && tookMs >= PROMPT_MS;
    if (!this.#isCounted) this.#add(isSlow ? 'slow' : result, this.#backend);
    this.#isCounted = true;
  }

  #add(result: KindResult, backend: Backend): void {
    const { head, upgradeRequested } = this.#exchange;
    const kind = requestKind(head.method, head.target, upgradeRequested);
    (this.#statsOf(backend).kinds ??= new KindCounts()).add(kind, result, performance.now());
  }

  #statsOf({ pool, id }: Backend): BackendStats {
    return this.#exchange.client.stats.backend(pool, id);
  }
}

function redirectsToSamePage({ host, path }: Exchange, response: ResponseHead): boolean {
  const location = response.status >= 300 && response.status < 400 ? response.field('location') : undefined;
  const from = location === undefined ? null : URL.parse(`http://${host || 'host'}${path}`);
  const to = from === null ? null : URL.parse(location ?? '', from.href);
  return from !== null && to !== null && isSamePage(from, to);
}
