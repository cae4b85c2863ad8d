/**
 * Keeps this node from using stored endpoints whose addresses may have a new owner. It needs no quorum. For a source
 * that this node reads, only its own latest listing counts. The endpoints of another source count once their node has
 * confirmed them in the current term, because those on disk may predate a reboot. An address on a bridge counts only on
 * its own engine.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Member } from '../../node/member.ts';
import { backendKey } from '../../state-machine/index.ts';
import { discoveredId } from '../configuration/state/index.ts';
import { BRIDGE_TAG, machineId } from './bridge-tag.ts';
import { CONFIRMATION_WAIT_MS, FIRST_LISTING_WAIT_MS } from './limits.ts';
import { endpointClaims, endpointsOf, hasOrigin, isCurrent, nodeReports } from './node-reports.ts';
import type { Update } from './provider.ts';
import { type ReportRow, sourceKey } from './state/reports.ts';
import type { Endpoint } from './state/resources.ts';
import type { Claim } from './state/tables.ts';

interface OwnListing {
  readonly origin: string;
  /** The pools of each address. */
  readonly pools: ReadonlyMap<string, readonly string[]>;
  isFailing: boolean;
}

export class EndpointTrust {
  readonly #member: Member;
  /** By provider. */
  readonly #listings = new Map<string, OwnListing>();
  /** The providers of this node that have sent no update yet. */
  readonly #awaited = new Set<string>();
  /** The sources whose reports are known not to predate a restart of the cluster. */
  readonly #confirmed = new Set<string>();
  /** The confirmed sources that no listing of this node replaces. */
  #trusted = new Set<string>();
  /** By `backendKey`: the endpoints that have failed while no node could read their source. */
  readonly #failed = new Map<string, readonly [pool: string, id: string]>();
  #wasServing = false;
  #waitUntilMs: number | undefined;
  #unreadyUntilMs: number | undefined;

  constructor(member: Member) {
    this.#member = member;
  }

  expect(provider: string): void {
    this.#awaited.add(provider);
  }

  accept(provider: string, update: Update): void {
    const previous = this.#listings.get(provider);
    if (update.type === 'error' && previous !== undefined) previous.isFailing = update.message !== null;
    if (update.type === 'complete') {
      const pools = new Map<string, string[]>();
      for (const { kind, name, value } of update.resources)
        if (kind === 'endpoints') for (const { address } of value) pools.getOrInsert(address, []).push(name);
      this.#listings.set(provider, { origin: update.origin ?? '', pools, isFailing: false });
    }
    this.refresh();
    if (this.#awaited.delete(provider)) this.#member.tasks.run();
  }

  /** Returns false while the first routing snapshot should wait for a listing. */
  prepare(): boolean {
    const { host, options } = this.#member;
    const reports = nodeReports(host.state);
    this.#waitUntilMs ??= performance.now() + FIRST_LISTING_WAIT_MS;
    if (reports.length > 0 && this.#awaited.size > 0 && performance.now() < this.#waitUntilMs) return false;
    // If only the control thread has restarted, there was no reboot, and requests must not fail.
    this.#wasServing = options.publisher.threads.some(({ activeIndex }) => activeIndex > 0);
    if (this.#wasServing) for (const report of reports) this.#confirmed.add(sourceKey(report));
    this.#publish();
    return true;
  }

  /** Call it when stored endpoints may have changed. */
  refresh(): void {
    if (this.#member.opened) this.#publish();
  }

  /** Like `refresh`, but cheap unless the condition of a source has changed. */
  checkSources(): void {
    if (!this.#member.opened) return;
    // This runs after every batch of entries, and most clusters have no provider.
    if (this.#member.host.state.providerReports.size + this.#trusted.size + this.#failed.size === 0) return;
    const failedCount = this.#failed.size;
    for (const [key, [pool, id]] of this.#failed) if (!this.#isUnwatched(pool, id)) this.#failed.delete(key);
    if (this.#failed.size < failedCount || !isDeepStrictEqual(this.#trustedSources(), this.#trusted)) this.#publish();
  }

  /** One failure ends the use of an unwatched endpoint, because the next check may reach a new owner of its address. */
  noteFailure(pool: string, id: string): void {
    const key = backendKey(pool, id);
    if (this.#failed.has(key) || !this.#isUnwatched(pool, id)) return;
    this.#failed.set(key, [pool, id]);
    this.refresh();
  }

  /** The pools that may have unwatched endpoints. `noteFailure` needs this node's own checks of them. */
  unwatchedPools(): Set<string> {
    const { state } = this.#member.host;
    const stale = new Set(nodeReports(state).flatMap((report) => (isCurrent(state, report) ? [] : sourceKey(report))));
    if (stale.size === 0 || state.derived.observerSets === null) return new Set();
    const isStale = (claim: Claim): boolean => stale.has(sourceKey(claim));
    return new Set([...state.endpoints.keys()].filter((pool) => endpointClaims(state, pool).some(isStale)));
  }

  #isUnwatched(pool: string, id: string): boolean {
    const { state } = this.#member.host;
    const { stale = [], current = [] } = Object.groupBy(endpointClaims(state, pool), (claim) => {
      const report = state.providerReports.get(sourceKey(claim));
      return report?.node === undefined || isCurrent(state, report) ? 'current' : 'stale';
    });
    const hasIt = (claim: Claim): boolean => endpointsOf(claim).some(({ address }) => discoveredId(address) === id);
    return stale.some(hasIt) && !current.some(hasIt);
  }

  /** Keeps a starting node from attracting clients just before the live nodes confirm their endpoints. */
  unreadyReasons(nowMs = performance.now()): string[] {
    const { host, tasks, options } = this.#member;
    if (!tasks.caughtUp) return [];
    this.#unreadyUntilMs ??= nowMs + CONFIRMATION_WAIT_MS;
    if (nowMs >= this.#unreadyUntilMs) return [];
    const isAwaited = (report: ReportRow): boolean =>
      isCurrent(host.state, report) && !this.#confirmed.has(sourceKey(report));
    if (options.publisher.withheld.size > 0 && nodeReports(host.state).some(isAwaited))
      return ['waiting for the containers of other nodes'];
    this.#unreadyUntilMs = nowMs;
    return [];
  }

  warnings(): string[] {
    const { withheld, foreign } = this.#member.options.publisher;
    const pools = poolsText([...withheld].flatMap(([pool, ids]) => (ids.size === foreign.get(pool)?.size ? [] : pool)));
    if (pools === null) return [];
    return [
      `this node does not use some backends of ${pools}, because their addresses are not confirmed; see flotilla providers --local`,
    ];
  }

  bridgeWarnings(): string[] {
    const pools = poolsText([...this.#member.options.publisher.foreign.keys()]);
    if (pools === null) return [];
    return [
      `this node cannot reach some containers of ${pools}, because they are on the bridge of another Docker engine; publish their ports, and start the nodes of that engine with --docker-address`,
    ];
  }

  #trustedSources(): Set<string> {
    const { host, tasks } = this.#member;
    const reports = nodeReports(host.state);
    if (reports.length === 0) return new Set();
    const { term, quorum } = host.status();
    for (const report of tasks.caughtUp ? reports : [])
      if (report.listing?.term === term) this.#confirmed.add(sourceKey(report));
    const isReplaced = (report: ReportRow): boolean => {
      const own = this.#listings.get(report.provider);
      // The stored report of this node predates its start, even if the term is the same.
      if (own === undefined) return report.node === host.nodeId && !this.#wasServing;
      if (report.node === host.nodeId) return true;
      return hasOrigin(report, own.origin) && !(own.isFailing && quorum && isCurrent(host.state, report));
    };
    return new Set(reports.filter((report) => !isReplaced(report)).map(sourceKey)).intersection(this.#confirmed);
  }

  #publish(): void {
    const { state } = this.#member.host;
    this.#trusted = this.#trustedSources();
    const [withheld, foreign] = [new Map<string, Set<string>>(), new Map<string, Set<string>>()];
    for (const [pool, ids] of nodeReports(state).length === 0 ? [] : state.endpoints.entries()) {
      const claims = endpointClaims(state, pool);
      if (claims.every(({ node }) => node === undefined)) continue;
      const found = { usable: new Set(), doubtful: new Set(), foreign: new Set() };
      for (const claim of claims)
        for (const endpoint of endpointsOf(claim))
          found[this.#statusOf(claim, pool, endpoint)].add(discoveredId(endpoint.address));
      const unused = ids.filter((id) => !found.usable.has(id) && (found.doubtful.has(id) || found.foreign.has(id)));
      const unreachable = unused.filter((id) => !found.doubtful.has(id));
      if (unused.length > 0) withheld.set(pool, new Set(unused));
      if (unreachable.length > 0) foreign.set(pool, new Set(unreachable));
    }
    this.#member.options.publisher.foreign = foreign;
    this.#member.feed.withhold(withheld);
  }

  #statusOf(claim: Claim, pool: string, endpoint: Endpoint): 'usable' | 'doubtful' | 'foreign' {
    if (this.#isOnOtherEngine(claim, pool, endpoint)) return 'foreign';
    return this.#isUsable(claim, pool, endpoint.address) ? 'usable' : 'doubtful';
  }

  /** A machine can have several engines, which only a node that reads one of them can tell apart. */
  #isOnOtherEngine(claim: Claim, pool: string, { address, tags }: Endpoint): boolean {
    const machine = tags?.[BRIDGE_TAG];
    const own = this.#listings.get(claim.provider);
    if (machine === undefined || own?.pools.get(address)?.includes(pool) === true) return false;
    const origin = this.#member.host.state.providerReports.get(sourceKey(claim))?.listing?.origin;
    // The tag of the node's own engine is outdated after a reboot.
    return origin && own?.origin ? origin !== own.origin : machine !== machineId();
  }

  #isUsable(claim: Claim, pool: string, address: string): boolean {
    if (claim.node === undefined) return true;
    const own = this.#listings.get(claim.provider);
    const pools = own?.pools.get(address);
    const isListed = pools?.includes(pool) === true;
    if (this.#failed.has(backendKey(pool, discoveredId(address) ?? ''))) return isListed && own?.isFailing === false;
    if (isListed) return true;
    const hasOtherOwner = pools !== undefined && own?.isFailing === false;
    return !hasOtherOwner && this.#trusted.has(sourceKey(claim));
  }
}

function poolsText([first, ...others]: readonly string[]): string | null {
  if (first === undefined) return null;
  return `pool ${first}${others.length > 0 ? ` and ${others.length} more` : ''}`;
}
