/** Feeds the rule for releases with counts in virtual time, and watches as `flotilla deploy` does. */
import type { ClusterCondition } from '../api/index.ts';
import { decide, hasEnough, inspect, type LastOld, PoolTraffic, type Regression } from '../releases/index.ts';
import type { ResponseRow } from '../responses/index.ts';

export const TICK_MS = 500;

/** What one backend does in one tick. */
interface Activity {
  readonly rows?: readonly ResponseRow[];
  /** By outcome, as a node reports TCP connections. */
  readonly outcomes?: Readonly<Record<string, number>>;
  readonly avoided?: 'errors' | 'slow';
}
export type Load = Readonly<Record<string, Activity>>;

export interface WatchOptions {
  readonly lastOld?: LastOld;
  /** The step does not continue before this time. */
  readonly untilMs?: number;
  readonly newShare?: number | undefined;
  readonly max4xxRatio?: number;
}

export class SampledPool {
  readonly traffic: PoolTraffic;
  nowMs = 0;
  readonly #outcomes = new Map<string, Record<string, number>>();

  /** `earlier` is what the nodes have counted before the first sample. */
  constructor(setup: ConstructorParameters<typeof PoolTraffic>[0], earlier: Load = {}) {
    this.traffic = new PoolTraffic(setup);
    this.tick(earlier);
  }

  tick(load: Load, forMs = TICK_MS): void {
    const conditions = new Map<string, ClusterCondition['nodes']>();
    for (const [id, { outcomes = {}, avoided }] of Object.entries(load)) {
      if (avoided) conditions.set(id, [{ node: 'n1', avoided, badAgoMs: 0, limit: null }]);
      const counts = this.#outcomes.getOrInsert(id, {});
      for (const [name, count] of Object.entries(outcomes)) counts[name] = (counts[name] ?? 0) + count;
    }
    const backends = Array.from(this.#outcomes, ([backend, counts]) => ({ backend, counts: { ...counts } }));
    const responses = Object.entries(load).flatMap(([backend, { rows = [] }]) =>
      rows.length === 0 ? [] : { ageMs: 0, revision: 1, route: 'web/1', pool: 'web', backend, rows: [...rows] },
    );
    this.traffic.add({ nodes: [{ id: 'n1', error: null, backends, responses }] }, (this.nowMs += forMs));
    this.traffic.addConditions(conditions, this.nowMs);
  }

  findings({ lastOld = null, newShare, max4xxRatio }: WatchOptions = {}): Regression[] {
    return inspect(this.traffic, { lastOld, newShare, max4xxRatio, nowMs: this.nowMs });
  }

  /** Watches some backends until there is a decision. Returns the findings that stop the deployment. */
  watch(ids: readonly string[], load: (tick: number) => Load, options: WatchOptions = {}): Regression[] {
    const { lastOld = null, untilMs = 0 } = options;
    const { traffic } = this;
    for (let tick = 1; ; tick++) {
      this.tick(load(tick));
      const isEnough = !traffic.hasTraffic || ids.every((id) => hasEnough(traffic, id, lastOld));
      const requestsCount = Math.min(...ids.map((id) => traffic.renewed.get(id)?.total.requests ?? 0));
      const decision = decide(this.findings(options), { isEnough, requestsCount, lastOld, waitedMs: tick * TICK_MS });
      if (typeof decision !== 'string') return decision;
      if (decision === 'continue' && this.nowMs >= untilMs) return [];
    }
  }

  /** Like `watch`, but returns a summary such as `continue after 2 s` or `errors /cart a after 20 s`. */
  describeWatch(id: string, load: (tick: number) => Load, options: WatchOptions = {}): string {
    const startMs = this.nowMs;
    const [found] = this.watch([id], load, options);
    const words = found === undefined ? ['continue'] : [found.accept, found.page, found.backends.join()];
    return `${words.filter(Boolean).join(' ')} after ${(this.nowMs - startMs) / 1_000} s`;
  }
}
