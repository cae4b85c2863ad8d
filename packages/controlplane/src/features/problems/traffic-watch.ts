/** Finds failing sites and overload in the traffic of this node. While nothing fails, it keeps and computes nothing. */
import {
  type AccessRecord,
  isOutcomeName,
  type OutcomeName,
  OUTCOMES,
  problemId,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  type RouteCounts,
} from '@flotilla/shared';
import type { Finding } from '../../node/finding.ts';
import { type Failing, SiteHistory, SLICE_MS } from './failure-history.ts';
import type { RouteIndex, SitePart } from './route-index.ts';

const PARTS_MAX_COUNT = 1_000;
/** The proxy threads report their counts at each full `SLICE_MS` of the wall clock. A slice ends just after that. */
const REPORT_DELAY_MS = 500;
/** Refusals are an overload if there are this many over this time. It ends after a pause. */
const OVERLOAD = { refusalsCount: 10, spanMs: 5_000, pauseMs: 15_000 };

const POOL_OVERLOADS: readonly OutcomeName[] = ['queue-full', 'queue-timeout'];
const NODE_OVERLOADS: readonly OutcomeName[] = ['overload', 'max-connections', 'no-socket'];

interface Refusals {
  readonly finding: Finding & { readonly sinceMs: number };
  count: number;
  lastMs: number;
}

export class TrafficWatch {
  readonly #nodeId: string;
  readonly #routes: () => RouteIndex;
  /** By the key of the part. */
  readonly #parts = new Map<string, { readonly part: SitePart; readonly history: SiteHistory }>();
  /** By problem id. */
  readonly #refusals = new Map<string, Refusals>();
  #slice = 0;

  constructor(nodeId: string, routes: () => RouteIndex) {
    this.#nodeId = nodeId;
    this.#routes = routes;
  }

  addFailure(line: AccessRecord, nowMs: number): void {
    const { outcome = '', retried, client, pool = '', bytesOut = 0 } = line;
    // Scanners request unknown hosts all the time.
    if (retried === true || !isOutcomeName(outcome) || outcome === 'no-route') return;
    this.#addRefusal(outcome, pool, nowMs);
    // Many servers end a connection that they have served with a reset.
    const isExcused = outcome === 'drain-deadline' || (outcome === 'stream-reset' && bytesOut > 0);
    this.#historyOf(this.#routes().ofFailure(line), true)?.addSample({ client, outcome, isExcused });
  }

  addCounts({ keys, counts }: RouteCounts): void {
    for (const [position, key] of keys.entries()) {
      const read = (name: keyof typeof ROUTE_COUNT): number =>
        counts[position * ROUTE_COUNTS_LENGTH + ROUTE_COUNT[name]] ?? 0;
      const failures = read('failures');
      if (failures === 0 && this.#parts.size === 0) continue;
      const [listener = '', id = ''] = key.split('/');
      const part = this.#routes().ofRoute(listener, id);
      if (part === undefined) continue;
      // A stream that has reached no backend is not among the requests.
      const requests = read('requests') + (part.isStream ? read('incomplete') : 0);
      const doubtful = part.pools.length === 0 ? failures : read('filtered');
      this.#historyOf(part, failures > 0)?.addCounts(requests, failures, doubtful);
      this.#historyOf(this.#routes().ofListener(listener), false)?.addCounts(Math.max(0, requests - failures), 0);
    }
  }

  /** Must be called at least once a second. Returns true if the findings may have changed. */
  tick(nowMs: number): boolean {
    const slice = Math.floor((nowMs - REPORT_DELAY_MS) / SLICE_MS);
    if (slice === this.#slice) return false;
    this.#slice = slice;
    const isActive = this.#parts.size + this.#refusals.size > 0;
    for (const [key, { history }] of this.#parts) {
      history.closeSlice(slice * SLICE_MS);
      if (history.isCalm) this.#parts.delete(key);
    }
    for (const [id, { lastMs }] of this.#refusals) if (nowMs - lastMs > OVERLOAD.pauseMs) this.#refusals.delete(id);
    return isActive;
  }

  findings(): Finding[] {
    const found: Finding[] = [];
    for (const { part, history } of this.#parts.values()) {
      const { outage, leaving } = history;
      if (outage !== null) found.push(siteFinding(part, outage, this.#nodeId));
      else if (leaving !== null) {
        // The highest share of failures may be that of an outage that is over.
        const effect = 'A quarter or more of its clients leave without a response.';
        found.push({ ...siteFinding(part, leaving, this.#nodeId), code: 'clients-giving-up', effect });
      }
    }
    for (const { finding, count, lastMs } of this.#refusals.values())
      if (count >= OVERLOAD.refusalsCount && lastMs - finding.sinceMs >= OVERLOAD.spanMs) found.push(finding);
    return found;
  }

  #historyOf(part: SitePart | undefined, hasFailed: boolean): SiteHistory | undefined {
    if (part === undefined) return undefined;
    if (hasFailed && !this.#parts.has(part.key) && this.#parts.size < PARTS_MAX_COUNT)
      this.#parts.set(part.key, { part, history: new SiteHistory() });
    return this.#parts.get(part.key)?.history;
  }

  #addRefusal(outcome: OutcomeName, pool: string, nowMs: number): void {
    const isOfPool = POOL_OVERLOADS.includes(outcome);
    if (!isOfPool && !NODE_OVERLOADS.includes(outcome)) return;
    const [code, subject] = isOfPool
      ? (['pool-overloaded', pool] as const)
      : (['node-overloaded', this.#nodeId] as const);
    const refusals = this.#refusals.getOrInsertComputed(problemId(code, subject), () => {
      const summary = `${isOfPool ? 'Pool' : 'Node'} ${subject} is overloaded (${outcome}): ${explain(outcome)}`;
      const effect = 'Some clients are refused.';
      return { finding: { code, subject, summary, effect, severity: 'critical', sinceMs: nowMs }, count: 0, lastMs: 0 };
    });
    refusals.count++;
    refusals.lastMs = nowMs;
  }
}

function explain(outcome: OutcomeName): string {
  const meaning = OUTCOMES[outcome].meaning.replaceAll('`', '');
  return `${meaning.charAt(0).toLowerCase()}${meaning.slice(1)}`;
}

function siteFinding(part: SitePart, { sinceMs, ratio, outcome }: Failing, nodeId: string): Finding {
  const { listener, host, pools, isStream } = part;
  const site = host ?? `listener ${listener}`;
  const [pool] = pools;
  const via = pool === undefined ? '' : ` (pool ${pools.join(', ')})`;
  // A coarse figure keeps the text, and with it the digest for the peers, from changing all the time.
  const share = ratio >= 0.95 ? 'Nearly all' : `Up to ${Math.max(10, Math.round(ratio * 10) * 10)} %`;
  const what = isStream ? 'connections' : 'requests';
  const isExactHost = host !== null && /^[\w.-]+$/.test(host);
  const filter = isExactHost ? ` --host ${host}` : pools.length === 1 && hasPool(outcome) ? ` --pool ${pool}` : '';
  return {
    code: 'site-failing',
    subject: host ?? listener,
    summary: `${isStream ? 'Connections' : 'Requests'} to ${site}${via} fail${outcome === null ? '' : ` with ${outcome}: ${explain(outcome)}`}`,
    effect: `${share} of these ${what} fail.`,
    next: `flotilla failures${filter}`,
    sinceMs,
    causeIds: [
      ...pools.flatMap((name) => [problemId('pool-down', name), problemId('pool-overloaded', name)]),
      problemId('memory-low', nodeId),
      problemId('node-overloaded', nodeId),
    ],
  };
}

/** Whether a failure has come far enough for its line to name a pool. */
const hasPool = (outcome: OutcomeName | null): boolean => outcome !== null && OUTCOMES[outcome].phase !== 'request';
