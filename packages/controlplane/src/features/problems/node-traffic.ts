/** Tallies the traffic of this node for the sites that have failures, here or on another node. */
import {
  ANY_REQUEST,
  type AwaitedKinds,
  certificateKind,
  type FailedHandshake,
  failedLayer,
  type Failures,
  isOutcomeName,
  OUTCOMES,
  poolKind,
  problemId,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  type RouteCounts,
  sortOf,
} from '@flotilla/shared';
import type { RouteIndex, SiteRoute } from './route-index.ts';
import { addTally, emptyTally, type Tally } from './tally.ts';

export const SITES_MAX_COUNT = 1_000;

/** By site. */
export type Tallies = readonly (readonly [site: string, tally: Tally])[];

export class NodeTraffic {
  /** The sites with recent failures on any node, each with the kinds for which its problems wait. */
  watched: ReadonlyMap<string, readonly string[]> = new Map();
  readonly #nodeId: string;
  readonly #routes: () => RouteIndex;
  readonly #tallies = new Map<string, Tally>();

  constructor(nodeId: string, routes: () => RouteIndex) {
    this.#nodeId = nodeId;
    this.#routes = routes;
  }

  /** The redirects of plain HTTP work even if the site does not, so their successes are not awaited. */
  awaited(): AwaitedKinds {
    return [...this.watched].flatMap(([site, kinds]) => {
      const routes = kinds.length === 0 ? [] : this.#routes().routesOf(site);
      const served = routes.some((route) => !route.isPlainAndLocal)
        ? routes.filter((route) => !route.isPlainAndLocal)
        : routes;
      return served.map(({ listener, routeId }) => ({ listener, routeId, kinds }));
    });
  }

  addHandshake({ listener, serverName, client, certificate, fault }: FailedHandshake): void {
    const found = this.#routes().ofServerName(listener, serverName);
    if (found === undefined || (found.host === null && found.pools.length === 0)) return;
    // Scanners send no name or any name, which a route for many hosts accepts although no certificate is meant to have it.
    const isMeant = found.host === serverName || (fault !== 'name' && (serverName !== '' || fault !== null));
    // Only requests can show that a handshake without a known fault works for others.
    if (!isMeant || (fault === null && found.isStream)) return;
    const name = found.host === serverName || fault === 'date' ? serverName : '';
    const reason = fault === null ? 'handshake-failed' : 'certificate-rejected';
    const codes = fault === 'date' ? (['certificate-expiring', 'certificate-order-failed'] as const) : [];
    this.#add(found, {
      requests: 1,
      failures: [{ reason, client, isHidden: false, count: 1, kinds: [certificateKind(listener, name)] }],
      causeIds: [...codes.map((code) => problemId(code, certificate)), problemId('certificate-wrong', serverName)],
    });
  }

  addCounts({ keys, counts, evidence = [] }: RouteCounts): void {
    for (const [key, { failures, worked }] of evidence) {
      const found = this.#routes().ofKey(key);
      if (found === undefined) continue;
      const causeIds = failures.flatMap((row) => this.#causesOf(row, found));
      const gone = worked.includes(ANY_REQUEST) ? this.#goneKinds(found.site) : [];
      this.#add(found, { failures, worked: [...worked, ...gone], causeIds });
    }
    if (this.watched.size + this.#tallies.size === 0) return;
    for (const [position, key] of keys.entries()) {
      const read = (name: keyof typeof ROUTE_COUNT): number =>
        counts[position * ROUTE_COUNTS_LENGTH + ROUTE_COUNT[name]] ?? 0;
      const found = this.#routes().ofKey(key);
      if (found === undefined) continue;
      // A stream that has reached no backend is not among the requests.
      const unconnected = found.isStream ? read('incomplete') : 0;
      this.#add(found, {
        requests: read('requests') + unconnected - (found.isPlainAndLocal ? read('redirects') : 0),
        refused: found.isStream ? 0 : read('clientErrors'),
        tested: found.pools.length > 0 ? read('tested') + unconnected : 0,
      });
    }
  }

  /** Returns the tallies since the previous call. */
  take(): Tallies {
    const tallies = [...this.#tallies];
    this.#tallies.clear();
    return tallies;
  }

  /** A pool or listener that the site no longer has cannot be seen to work, so any success stands for it. */
  #goneKinds(site: string): string[] {
    const routes = this.#routes().routesOf(site);
    const isCurrent = (kind: string): boolean =>
      routes.some(
        ({ listener, pools }) => pools.map(poolKind).includes(kind) || kind.startsWith(certificateKind(listener, '')),
      );
    return (this.watched.get(site) ?? []).filter(
      (kind) => ['pool', 'certificate'].includes(sortOf(kind)) && !isCurrent(kind),
    );
  }

  #causesOf({ reason }: Failures, { pools }: SiteRoute): string[] {
    const ofPools = failedLayer(reason) === 'backend' ? pools : [];
    const isOwnFault = isOutcomeName(reason) && OUTCOMES[reason].fault === 'proxy';
    const ofNode = isOwnFault ? (['memory-low', 'node-overloaded', 'node-incomplete'] as const) : [];
    return [
      ...ofPools.flatMap((pool) => [problemId('pool-down', pool), problemId('pool-overloaded', pool)]),
      ...ofNode.map((code) => problemId(code, this.#nodeId)),
    ];
  }

  #add({ site }: SiteRoute, added: Partial<Tally>): void {
    const hasFailed = (added.failures?.length ?? 0) > 0;
    const isWanted =
      this.#tallies.has(site) || this.watched.has(site) || (hasFailed && this.#tallies.size < SITES_MAX_COUNT);
    if (isWanted)
      addTally(this.#tallies.getOrInsertComputed(site, emptyTally), {
        ...added,
        nodes: hasFailed ? [this.#nodeId] : [],
      });
  }
}
