/** Feeds the judge of releases with generated counts in virtual time, and watches as `flotilla deploy` does. */
import type { ClusterCondition } from '../api/index.ts';
import { awaitsKind, decide, hasOldFailed, inspect, type LastOld, PoolTraffic } from '../releases/index.ts';

export const TICK_MS = 500;
/** By outcome, or by kind and result as in `GET /cart served`. `errors` or `slow` make it avoided. */
export type Counts = Record<string, number>;
/** What happens at each backend in one tick. */
export type Load = (tick: number) => Record<string, Counts>;

const OUTCOME_OF: Readonly<Record<string, string>> = {
  served: 'success',
  slow: 'success',
  redirected: 'redirect',
  failed: 'server-error',
  refused: 'client-error',
  denied: 'client-error',
  missing: 'client-error',
  lost: 'client-error',
  abandoned: 'client-abort',
};

interface WatchOptions {
  readonly lastOld?: LastOld;
  readonly watchMs?: number;
  readonly newShare?: number;
}

export class SampledPool {
  readonly traffic: PoolTraffic;
  nowMs = 0;
  readonly #reports = new Map<string, { backend: string; counts: Counts; kinds?: Record<string, Counts> }>();

  /** `earlier` is what the nodes have counted before the first sample. */
  constructor(accepted: readonly string[] = [], earlier: ReturnType<Load> = {}) {
    this.traffic = new PoolTraffic(accepted);
    this.tick(earlier);
  }

  tick(load: ReturnType<Load>): void {
    const conditions = new Map<string, ClusterCondition['nodes']>();
    for (const [id, { errors, slow, ...ended }] of Object.entries(load)) {
      if (errors || slow)
        conditions.set(id, [{ node: 'n1', avoided: slow ? 'slow' : 'errors', badAgoMs: 0, limit: null }]);
      for (const [name, count] of Object.entries(ended)) this.#count(id, name, count);
    }
    const backends = structuredClone([...this.#reports.values()]);
    this.traffic.add({ nodes: [{ id: 'n1', error: null, backends }] }, (this.nowMs += TICK_MS));
    this.traffic.addConditions(conditions, this.nowMs);
  }

  #count(backend: string, name: string, count: number): void {
    const report = this.#reports.getOrInsert(backend, { backend, counts: {} });
    const [, kind, result = ''] = /^(.+) (\w+)$/.exec(name) ?? [];
    const outcome = kind === undefined ? name : OUTCOME_OF[result];
    if (outcome !== undefined) report.counts[outcome] = (report.counts[outcome] ?? 0) + count;
    if (kind === undefined) return;
    const results = ((report.kinds ??= {})[kind] ??= {});
    results[result] = (results[result] ?? 0) + count;
  }

  get hasOldFailed(): boolean {
    return hasOldFailed(this.traffic, this.nowMs);
  }

  /** Returns a server with the new release, and watches it. */
  deploy(id: string, load: Load, options: WatchOptions = {}): string {
    this.traffic.exclude(id);
    this.traffic.renew(id, this.nowMs);
    return this.watch(id, load, options);
  }

  /** Watches until there is a decision. To continue, `watchMs` must also pass. */
  watch(id: string, load: Load, options: WatchOptions = {}): string {
    const { lastOld = null, watchMs = 0, newShare = lastOld === 'out' ? 1 : undefined } = options;
    const { traffic } = this;
    for (let tick = 1; ; tick++) {
      this.tick(load(tick));
      const findings = inspect(traffic, { isBeforeLast: lastOld !== null, newShare, nowMs: this.nowMs });
      const requestsCount = traffic.renewed.get(id)?.total.requests ?? 0;
      const isEnough = !traffic.hasTraffic || (requestsCount >= 20 && (lastOld === null || !awaitsKind(traffic)));
      const waitedMs = tick * TICK_MS;
      const decision = decide(findings, { isEnough, lastOld, waitedMs });
      if (decision === 'wait' || (decision === 'continue' && waitedMs < watchMs)) continue;
      if (decision === 'continue') return `continue after ${waitedMs / 1_000} s`;
      const { accept, page, backends } = decision[0] ?? {};
      return `${[accept, page, backends?.join()].filter(Boolean).join(' ')} after ${waitedMs / 1_000} s`;
    }
  }
}
