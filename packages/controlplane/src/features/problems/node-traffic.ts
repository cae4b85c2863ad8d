/**
 * Tallies the traffic of this node for the sites that have failures, here or on another node. While nothing fails, it
 * only remembers what it has served.
 */
import {
  type AccessRecord,
  addressBytes,
  type FailedHandshake,
  isOutcomeName,
  type OpenClient,
  OUTCOMES,
  problemId,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  type RouteCounts,
  targetHash,
} from '@flotilla/shared';
import type { RouteIndex, SiteRoute } from './route-index.ts';
import { ServedMemory } from './served-memory.ts';
import { addFailed, addNames, countClient, emptyTally, type Tally } from './tally.ts';

export const SITES_MAX_COUNT = 1_000;
/** A failure of the home page is never the fault of the request. */
const HOME_TARGET = targetHash('GET', '/');

/** By site. */
export type Tallies = readonly (readonly [site: string, tally: Tally])[];

export class NodeTraffic {
  /** The sites with recent failures on any node, each with the hashes of its failed URLs. Their successes are counted too. */
  watched: ReadonlyMap<string, readonly number[]> = new Map();
  readonly #nodeId: string;
  readonly #routes: () => RouteIndex;
  readonly #memory = new ServedMemory();
  readonly #tallies = new Map<string, Tally>();

  constructor(nodeId: string, routes: () => RouteIndex) {
    this.#nodeId = nodeId;
    this.#routes = routes;
  }

  addFailure(line: AccessRecord): void {
    const { outcome = '', retried, client, pool = '', bytesOut = 0, method = '', target } = line;
    // Scanners request unknown hosts all the time.
    if (retried === true || !isOutcomeName(outcome) || outcome === 'no-route') return;
    const tally = this.#tallyOf(this.#routes().ofFailure(line), true);
    if (tally === undefined) return;
    // Many servers end a connection that they have served with a reset.
    const isHarmless = outcome === 'drain-deadline' || (outcome === 'stream-reset' && bytesOut > 0);
    if (isHarmless || ['none', 'client'].includes(OUTCOMES[outcome].fault)) return void tally.samples++;
    addFailed(tally, clientOf(client), outcome);
    if (target !== undefined) addNames(tally.failedTargets, targetHash(method, target));
    const ofPool = pool === '' ? [] : [problemId('pool-down', pool), problemId('pool-overloaded', pool)];
    const isOwnFault = OUTCOMES[outcome].fault === 'proxy';
    const ofNode = isOwnFault ? (['memory-low', 'node-overloaded', 'node-incomplete'] as const) : [];
    this.#blame(tally, [...ofPool, ...ofNode.map((code) => problemId(code, this.#nodeId))]);
  }

  addHandshake({ listener, serverName, client, certificate, offer, fault }: FailedHandshake): void {
    const found = this.#routes().ofServerName(listener, serverName);
    // Scanners send no name or any name, which a route for many hosts accepts although no certificate is meant to have it.
    const isMeant = found?.host === serverName || (fault !== 'name' && (serverName !== '' || fault !== null));
    const isSite = found !== undefined && (found.host !== null || found.pools.length > 0);
    // Only requests can show that a handshake without a known fault works for others.
    const canBeJudged = fault !== null || found?.isStream === false;
    const tally = isMeant && isSite && canBeJudged ? this.#tallyOf(found, true) : undefined;
    if (tally === undefined) return;
    if (fault === null) countClient(tally.handshakes, clientOf(client));
    else addFailed(tally, clientOf(client), 'certificate-rejected');
    if (fault === null) addNames(tally.failedOffers, offer);
    const codes = fault === 'date' ? (['certificate-expiring', 'certificate-order-failed'] as const) : [];
    this.#blame(tally, [
      ...codes.map((code) => problemId(code, certificate)),
      problemId('certificate-wrong', serverName),
    ]);
  }

  addCounts(report: RouteCounts): void {
    const { keys, counts, served = [], servedTargets = [] } = report;
    this.#memory.add(report);
    for (const [position, key] of keys.entries()) {
      const read = (name: keyof typeof ROUTE_COUNT): number =>
        counts[position * ROUTE_COUNTS_LENGTH + ROUTE_COUNT[name]] ?? 0;
      const failures = read('failures');
      if (failures === 0 && this.watched.size + this.#tallies.size === 0) continue;
      const found = this.#routes().ofKey(key);
      const tally = this.#tallyOf(found, failures > 0);
      if (found === undefined || tally === undefined) continue;
      const ignored = found.isPlainAndLocal ? read('redirects') : 0;
      // A stream that has reached no backend is not among the requests.
      const answered = Math.max(0, read('requests') + (found.isStream ? read('incomplete') : 0) - failures - ignored);
      tally.answered += answered;
      tally.served += found.isStream
        ? Math.min(answered, read('requests'))
        : Math.max(0, (served[position] ?? 0) - ignored);
      if (ignored === 0) addNames(tally.servedTargets, ...(servedTargets[position] ?? []));
      tally.failures += failures;
      tally.doubtful += found.pools.length === 0 ? failures : read('filtered');
    }
  }

  addOpen(clients: readonly OpenClient[]): void {
    for (const { key, client, isNew } of clients) {
      const tally = this.#tallyOf(this.#routes().ofKey(key), false);
      if (tally === undefined) continue;
      addNames(tally.openClients, clientOf(client));
      if (!isNew) continue;
      tally.answered++;
      tally.served++;
    }
  }

  /** Returns the tallies since the previous call. */
  take(): Tallies {
    for (const site of new Set([...this.watched.keys(), ...this.#tallies.keys()])) this.#addMemories(site);
    const tallies = [...this.#tallies];
    this.#tallies.clear();
    return tallies;
  }

  #addMemories(site: string): void {
    const routes = this.#routes()
      .routesOf(site)
      .filter(({ isPlainAndLocal }) => !isPlainAndLocal);
    const memories = routes.flatMap(({ key }) => this.#memory.of(key) ?? []);
    if (memories.length === 0) return;
    const tally = this.#tallies.getOrInsertComputed(site, emptyTally);
    const failed = [...tally.failedTargets, ...(this.watched.get(site) ?? [])];
    tally.wasServed = true;
    addNames(tally.acceptedOffers, ...memories.flatMap(({ offers }) => [...offers].toReversed()));
    tally.hasWorked = failed.some(
      (target) => target === HOME_TARGET || memories.some(({ targets }) => targets.has(target)),
    );
  }

  #blame(tally: Tally, causeIds: readonly string[]): void {
    addNames(tally.nodes, this.#nodeId);
    addNames(tally.causeIds, ...causeIds);
  }

  #tallyOf(found: SiteRoute | undefined, hasFailed: boolean): Tally | undefined {
    if (found === undefined) return undefined;
    const isWanted = this.watched.has(found.site) || (hasFailed && this.#tallies.size < SITES_MAX_COUNT);
    return isWanted ? this.#tallies.getOrInsertComputed(found.site, emptyTally) : this.#tallies.get(found.site);
  }
}

/** One machine can use all addresses of its IPv6 /64. */
const clientOf = (address: string): string =>
  address.includes(':') ? Buffer.from(addressBytes(address)).toString('hex', 0, 8) : address;
