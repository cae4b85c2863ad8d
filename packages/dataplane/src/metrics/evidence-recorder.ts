/**
 * Collects the failures on the routes of a listener that the table of responses lacks, and what has worked on the routes
 * of suspect sites, since the previous report.
 */
import { addFailures, addServed, type Evidence, isSiteFailure, type OutcomeName } from '@flotilla/shared';
import { type CountedRoute, countersOf } from './route-counters.ts';

export interface Failure {
  readonly outcome: OutcomeName;
  /** Its address, or its network in IPv6. */
  readonly client: string;
  /** What must work again. */
  readonly kind: string;
}

export class EvidenceRecorder {
  /** By route ID, the kinds for which a problem waits. It is usually empty, and successes then cost nothing. */
  awaited: ReadonlyMap<string, readonly string[]> = new Map();
  readonly #routes = new Map<string, Evidence>();

  failed(route: CountedRoute, { outcome: reason, client, kind }: Failure): void {
    if (!isSiteFailure(reason)) return;
    const counters = countersOf(route);
    counters.failedMs = performance.now();
    addFailures(this.#of(counters.id).failures, { reason, client, isHidden: false, count: 1, kinds: [kind] });
  }

  /** Returns undefined unless the route's site has a problem, or may get one. */
  awaits(route: CountedRoute): readonly string[] | undefined {
    return this.awaited.size === 0 ? undefined : this.awaited.get(countersOf(route).id);
  }

  served(routeId: string, client: string): void {
    addServed(this.#of(routeId).served, client);
  }

  worked(routeId: string, kinds: readonly string[]): void {
    const awaited = this.awaited.get(routeId) ?? [];
    const { worked } = this.#of(routeId);
    for (const kind of kinds) if (awaited.includes(kind) && !worked.includes(kind)) worked.push(kind);
  }

  /** Returns the evidence by `listener/route ID`, and forgets it. */
  take(listener: string): [key: string, evidence: Evidence][] {
    const taken = Array.from(this.#routes, ([id, evidence]): [string, Evidence] => [`${listener}/${id}`, evidence]);
    this.#routes.clear();
    return taken;
  }

  #of(routeId: string): Evidence {
    return this.#routes.getOrInsertComputed(routeId, () => ({ failures: [], served: [], worked: [] }));
  }
}
