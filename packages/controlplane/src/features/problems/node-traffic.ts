/** Tallies the traffic of this node for the sites that have failures, here or on another node. */
import {
  ANY_REQUEST,
  type AwaitedKinds,
  certificateKind,
  type CountedResponse,
  type FailedHandshake,
  type Failures,
  failuresIn,
  isOutcomeName,
  OUTCOMES,
  poolKind,
  poolOfKind,
  problemId,
  ResponseTable,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  type RouteCounts,
  routeKind,
  sortOf,
} from '@flotilla/shared';
import type { RouteIndex, SiteRoute } from './route-index.ts';
import { PROBES_RECOVERED } from './site-account.ts';
import { shownBy } from './site-repair.ts';
import { addTally, emptyTally, type Tally } from './tally.ts';

export const SITES_MAX_COUNT = 1_000;

/** By site. */
export type Tallies = readonly (readonly [site: string, tally: Tally])[];

const hasFailed = ({ result }: CountedResponse): boolean => result === 'error' || result === 'unanswered';

export class NodeTraffic {
  /** The sites with recent failures on any node, each with the kinds for which its problems wait. */
  watched: ReadonlyMap<string, readonly string[]> = new Map();
  readonly #nodeId: string;
  readonly #routes: () => RouteIndex;
  readonly #tallies = new Map<string, Tally>();
  /** By site, and then by pool. */
  readonly #tables = new Map<string, Map<string, ResponseTable>>();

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

  addProbesRecovered(site: string): void {
    this.#add({ site }, { worked: [PROBES_RECOVERED] });
  }

  addCounts({ keys, counts, evidence = [], responses = [] }: RouteCounts): void {
    this.#addResponses(responses.filter(({ hiddenBy }) => hiddenBy !== 'retry'));
    for (const [key, { failures, worked, served }] of evidence) {
      const found = this.#routes().ofKey(key);
      if (found === undefined) continue;
      const routes = this.#routes().routesOf(found.site);
      const causeIds = failures.flatMap((row) => this.#causesOf(row, found.pools));
      // Files and fixed responses are served even if the application is down for its only client.
      const speaksForSite = found.pools.length > 0 || routes.every(({ pools }) => pools.length === 0);
      const gone = speaksForSite && worked.includes(ANY_REQUEST) ? this.#goneKinds(found.site, routes) : [];
      this.#add(found, { failures, worked: [...worked, ...gone], served: speaksForSite ? served : [], causeIds });
    }
    if (this.watched.size + this.#tallies.size === 0) return;
    for (const [position, key] of keys.entries()) {
      const read = (name: keyof typeof ROUTE_COUNT): number =>
        counts[position * ROUTE_COUNTS_LENGTH + ROUTE_COUNT[name]] ?? 0;
      const found = this.#routes().ofKey(key);
      if (found === undefined) continue;
      // A stream that has reached no backend is not among the requests.
      const unconnected = found.isStream ? read('incomplete') : 0;
      const requests = read('requests') + unconnected - (found.isPlainAndLocal ? read('redirects') : 0);
      this.#add(found, { requests, tested: found.isStream ? requests : 0 });
    }
  }

  /** Returns the tallies since the previous call. */
  take(): Tallies {
    for (const [site, tables] of this.#tables) {
      const tally = this.#tallies.get(site);
      for (const [pool, table] of tables)
        if (failuresIn(table.total()) > 0) tally?.responses.push([pool, table.rows()]);
    }
    const tallies = [...this.#tallies];
    this.#tallies.clear();
    this.#tables.clear();
    return tallies;
  }

  #addResponses(responses: readonly CountedResponse[]): void {
    if (this.watched.size + this.#tallies.size === 0 && !responses.some(hasFailed)) return;
    for (const [key, ofRoute] of Map.groupBy(responses, ({ route }) => route)) {
      const found = this.#routes().ofKey(key);
      if (found === undefined) continue;
      for (const response of ofRoute.filter(hasFailed)) this.#addFailure(found, response);
      if (this.#tallies.has(found.site) || this.watched.has(found.site)) this.#countResponses(found.site, ofRoute);
    }
  }

  #addFailure(route: SiteRoute, { outcome, client, hiddenBy, weight, pool }: CountedResponse): void {
    const reason = outcome ?? 'server-error';
    const row = { reason, client, isHidden: hiddenBy === 'cache', count: weight, kinds: [poolKind(pool)] };
    this.#add(route, { failures: [row], causeIds: this.#causesOf(row, [pool]) });
  }

  #countResponses(site: string, responses: readonly CountedResponse[]): void {
    const tables = this.#tables.getOrInsertComputed(site, () => new Map());
    const awaits = (this.watched.get(site) ?? []).filter((kind) => poolOfKind(kind) !== '');
    const routes = awaits.length === 0 ? [] : this.#routes().routesOf(site);
    const pools = new Set(routes.flatMap(({ activePools }) => activePools));
    for (const response of responses) {
      const { pool, client, result, isSequel, weight } = response;
      tables.getOrInsertComputed(pool, () => new ResponseTable()).add(response);
      const worked = awaits.length === 0 ? [] : shownBy(response, awaits, pools);
      this.#add({ site }, { tested: isSequel ? 0 : weight, served: result === 'success' ? [client] : [], worked });
    }
  }

  /** A route, pool or listener that the site no longer has cannot be seen to work, so any success stands for it. */
  #goneKinds(site: string, routes: readonly SiteRoute[]): string[] {
    const isCurrent = (kind: string): boolean =>
      routes.some(
        ({ listener, routeId, activePools }) =>
          [routeKind(routeId), ...activePools.map(poolKind)].includes(kind) ||
          kind.startsWith(certificateKind(listener, '')),
      );
    return (this.watched.get(site) ?? []).filter(
      (kind) => ['pool', 'route', 'certificate'].includes(sortOf(kind)) && !isCurrent(kind),
    );
  }

  #causesOf({ reason }: Failures, pools: readonly string[]): string[] {
    const { phase, fault } = isOutcomeName(reason) ? OUTCOMES[reason] : { phase: 'request', fault: 'client' };
    const ofPools = phase === 'request' ? [] : pools;
    const ofNode = fault === 'proxy' ? (['memory-low', 'node-overloaded', 'node-incomplete'] as const) : [];
    return [
      ...ofPools.flatMap((pool) => [problemId('pool-down', pool), problemId('pool-overloaded', pool)]),
      ...ofNode.map((code) => problemId(code, this.#nodeId)),
    ];
  }

  #add({ site }: Pick<SiteRoute, 'site'>, added: Partial<Tally>): void {
    const hasFailures = (added.failures?.length ?? 0) > 0;
    const isWanted =
      this.#tallies.has(site) || this.watched.has(site) || (hasFailures && this.#tallies.size < SITES_MAX_COUNT);
    if (isWanted)
      addTally(this.#tallies.getOrInsertComputed(site, emptyTally), {
        ...added,
        nodes: hasFailures ? [this.#nodeId] : [],
      });
  }
}
