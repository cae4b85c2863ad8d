/** Collects what has failed on the routes of a listener since the previous report, and what has worked again. */
import {
  addFailures,
  type Evidence,
  failedLayer,
  failsAnyRequest,
  familiesOf,
  isSiteFailure,
  type OutcomeName,
  poolKind,
} from '@flotilla/shared';
import { type CountedRoute, countersOf } from './route-counters.ts';

const WORKED_MAX_COUNT = 32;

export interface Failure {
  readonly outcome: OutcomeName;
  /** Its address, or its network in IPv6. */
  readonly client: string;
  readonly pool: string;
  /** Streams have none. */
  readonly kind?: string;
  readonly isHidden?: boolean;
}

export class EvidenceRecorder {
  /** By route ID, the kinds for which a problem waits. It is usually empty, and successes then cost nothing. */
  awaited: ReadonlyMap<string, readonly string[]> = new Map();
  readonly #routes = new Map<string, Evidence>();

  failed(route: CountedRoute, { outcome: reason, client, pool, kind, isHidden = false }: Failure): void {
    if (!isSiteFailure(reason)) return;
    const isOfPool = kind === undefined || (failedLayer(reason) === 'backend' && failsAnyRequest(reason));
    const kinds = isOfPool ? [poolKind(pool)] : [kind];
    const counters = countersOf(route);
    counters.failedMs = performance.now();
    const { failures } = this.#of(counters.id);
    addFailures(failures, { reason, client, isHidden, count: 1, kinds });
  }

  /** Returns undefined unless the route has a problem. */
  awaits(route: CountedRoute): readonly string[] | undefined {
    return this.awaited.size === 0 ? undefined : this.awaited.get(countersOf(route).id);
  }

  worked(routeId: string, kinds: readonly string[]): void {
    const awaited = this.awaited.get(routeId) ?? [];
    for (const kind of kinds.filter((each) => [each, ...familiesOf(each)].some((name) => awaited.includes(name)))) {
      const { worked } = this.#of(routeId);
      const hasRoom = worked.length < WORKED_MAX_COUNT || awaited.includes(kind);
      if (hasRoom && !worked.includes(kind)) worked.push(kind);
    }
  }

  /** Returns the evidence by `listener/route ID`, and forgets it. */
  take(listener: string): [key: string, evidence: Evidence][] {
    const taken = Array.from(this.#routes, ([id, evidence]): [string, Evidence] => [`${listener}/${id}`, evidence]);
    this.#routes.clear();
    return taken;
  }

  #of(routeId: string): Evidence {
    return this.#routes.getOrInsertComputed(routeId, () => ({ failures: [], worked: [] }));
  }
}
