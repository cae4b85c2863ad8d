/** Sends a thread's statistics to the control thread in small messages, and serves requests in between. */
import type { ProxyToControl } from '@flotilla/shared';
import { STATS_PART_ROUTES_COUNT, STATS_PRUNE_MS } from '../limits.ts';
import type { IsRouted, StatsRecorder } from '../metrics/stats-recorder.ts';
import { queueLengths } from '../upstream/queue-lengths.ts';
import { runInSteps } from './steps.ts';

export class StatsReporter {
  readonly #stats: StatsRecorder;
  readonly #send: (message: ProxyToControl) => void;
  /** The IDs of the `collect` messages that wait for the next report. */
  readonly #requested: number[] = [];
  readonly #revision: () => number;
  /** The revision that was served when the counts of the routes were last reset. */
  #countedRevision = 0;
  #isReporting = false;
  #prunedMs = 0;

  constructor(stats: StatsRecorder, send: (message: ProxyToControl) => void, revision: () => number) {
    this.#revision = revision;
    this.#stats = stats;
    this.#send = send;
  }

  /** Reports never overlap: the control thread joins consecutive parts, and would count interleaved ones twice. */
  collect(id: number): Promise<void> | undefined {
    this.#requested.push(id);
    return this.#isReporting ? undefined : runInSteps(this.#reportAll());
  }

  /** Frees the counters of removed backends if that is due. During a report, it would make the parts inconsistent. */
  prune(isRouted: IsRouted, nowMs: number): void {
    if (this.#isReporting || nowMs - this.#prunedMs < STATS_PRUNE_MS) return;
    this.#prunedMs = nowMs;
    this.#stats.prune(isRouted);
  }

  *#reportAll(): Generator<void> {
    this.#isReporting = true;
    try {
      // One report serves all pending requests, so that frequent scrapes cannot build up a backlog.
      for (let id = this.#requested.pop(); id !== undefined; id = this.#requested.pop())
        yield* this.#report(id, this.#requested.splice(0));
    } finally {
      this.#isReporting = false;
    }
  }

  /** Also call it when a new revision has been activated, so that a guard can tell its traffic from earlier traffic. */
  *reportRoutes(): Generator<void> {
    const revision = this.#countedRevision;
    this.#countedRevision = this.#revision();
    let routesCount = 0;
    for (const routes of this.#stats.takeRouteCounts(revision)) {
      this.#send({ type: 'route-counts', routes });
      routesCount += routes.keys.length + (routes.responses?.length ?? 0);
      if (routesCount < STATS_PART_ROUTES_COUNT) continue;
      routesCount = 0;
      yield;
    }
  }

  *#report(id: number, otherIds: readonly number[]): Generator<void> {
    yield* this.reportRoutes();
    for (const { stats, hasMore } of this.#stats.parts()) {
      if (hasMore) {
        this.#send({ type: 'stats', id, stats, hasMore });
        yield;
      } else this.#send({ type: 'stats', id, otherIds, stats: { ...stats, queued: queueLengths() }, hasMore });
    }
  }
}
