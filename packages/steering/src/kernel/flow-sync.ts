/**
 * Syncs the flow tables from peers: at startup, after the rules were lost, after a partition, and periodically. Between
 * syncs, packet copies report connections that open and close.
 */
import type { FlowSyncResult, KernelService } from '@flotilla/shared';
import { type FlowMap, listFlows, putFlows } from './flow-store.ts';
import { SYNC_INTERVAL_MIN_MS, SYNC_INTERVAL_RATIO, SYNCS_PER_IDLE_COUNT, CLOSING_S } from './limits.ts';
import { type Flow, type Flows, flowUpdates, LIFE_PARTS, encodeFlowTable, decodeFlowTable } from './flow-table.ts';
import { flowsName, keyOf } from './rule-names.ts';
import type { Transition } from './transition.ts';

/** With more peers than this, only a few collectors query all of them periodically, and the others query the collectors. */
const DIRECT_PEERS_MAX_COUNT = 4;
const COLLECTORS_COUNT = 2;

export interface FlowSyncOptions {
  readonly node: string;
  readonly table: string;
  readonly nowMs: () => number;
  /** Requests the flow table of a service from a peer. It never rejects. */
  readonly request: (node: string, service: string) => Promise<FlowSyncResult>;
  /** Called when the rules must be reloaded because a peer's history was adopted. */
  readonly onLearned: () => Promise<void>;
}

/** A listener whose rules are loaded. */
export interface SyncedService {
  readonly service: KernelService;
  readonly transition: Transition;
}

export class FlowSync {
  readonly #options: FlowSyncOptions;
  /** When the next sync is due, by listener. */
  readonly #nextMs = new Map<string, number>();
  /** The peers that had no flow table in the last complete sync, such as witnesses, by listener. */
  readonly #withoutTable = new Map<string, readonly string[]>();
  /** The latest sync, by listener. */
  readonly #requests = new Map<string, Promise<void>>();
  /** Flow table dumps in progress. Concurrent callers share one. */
  readonly #listing = new Map<string, Promise<Flows | null>>();
  /** Serializes merges, because each one reads the flow table before writing to it. */
  #merging: Promise<unknown> = Promise.resolve();

  constructor(options: FlowSyncOptions) {
    this.#options = options;
  }

  /** Makes all listeners due for a sync, because the flow tables were lost or may have missed updates. */
  invalidate(): void {
    this.#nextMs.clear();
    this.#withoutTable.clear();
  }

  /** Returns the flow table of a listener for a peer. */
  async exportFlows({ service, transition }: SyncedService): Promise<FlowSyncResult> {
    const flows = transition.isLearning ? await this.#list(service) : new Map<bigint, Flow>();
    if (flows === null) return 'silent';
    return encodeFlowTable(transition.history(this.#options.nowMs()), withoutEnded(flows, service));
  }

  /** Syncs the listeners that are due. Resolves when all peers have responded or timed out. */
  async sync(all: readonly SyncedService[], peers: readonly string[]): Promise<void> {
    for (const synced of all) {
      const key = keyOf(synced.service);
      if (this.#options.nowMs() >= (this.#nextMs.get(key) ?? 0))
        this.#requests.set(key, this.#syncService(synced, peers));
      // Also wait for a sync that another caller started.
      await this.#requests.get(key);
    }
  }

  async #syncService(synced: SyncedService, peers: readonly string[]): Promise<void> {
    const key = keyOf(synced.service);
    const startMs = this.#options.nowMs();
    // Set this before the requests, so that a concurrent call does not start a second sync.
    this.#nextMs.set(key, startMs + SYNC_INTERVAL_MIN_MS);
    const syncFrom = (nodes: readonly string[]) => Promise.all(nodes.map((node) => this.#syncFrom(node, synced)));
    let results = await syncFrom(this.#collectors(key, peers));
    if (results.filter((result) => result === 'merged' || result === 'empty').length < COLLECTORS_COUNT) {
      results = await syncFrom(peers);
      this.#withoutTable.set(
        key,
        peers.filter((_, at) => results[at] === 'none'),
      );
    }
    if (results.includes('silent')) return;
    this.#nextMs.set(key, this.#nextAfter(startMs, synced.service));
    if (!results.includes('merged')) await this.#stopLearning(synced);
  }

  /**
   * Returns the peers that relay the flows of all others, or none if this node must query all itself. A flow then takes
   * two syncs to arrive, which is still within its idle timeout.
   */
  #collectors(key: string, peers: readonly string[]): readonly string[] {
    const { node } = this.#options;
    const withoutTable = this.#withoutTable.get(key);
    if (withoutTable === undefined || peers.length <= DIRECT_PEERS_MAX_COUNT) return [];
    const collectors = [node, ...peers.filter((id) => !withoutTable.includes(id))].sort().slice(0, COLLECTORS_COUNT);
    // A skipped peer may have become a collector since, so it is queried too.
    return collectors.includes(node) ? [] : peers.filter((id) => collectors.some((collector) => id <= collector));
  }

  /** Stops tracking flows once none are left, so that peers' requests no longer need a dump from the kernel. */
  async #stopLearning({ service, transition }: SyncedService): Promise<void> {
    if (!transition.isLearning || !transition.isSettled) return;
    const flows = await this.#list(service);
    if (flows?.size === 0 && transition.isSettled) transition.isLearning = false;
  }

  /**
   * Returns when to sync next. Packet copies can be lost, so syncs are frequent, but less so if they are slow. The next
   * one always comes before an idle flow expires.
   */
  #nextAfter(startMs: number, { idleMs }: KernelService): number {
    const tookMs = this.#options.nowMs() - startMs;
    return (
      startMs + Math.min(idleMs / SYNCS_PER_IDLE_COUNT, Math.max(SYNC_INTERVAL_MIN_MS, tookMs * SYNC_INTERVAL_RATIO))
    );
  }

  /** Fetches and merges the flow table of one peer, without waiting for slower peers. */
  async #syncFrom(
    node: string,
    { service, transition }: SyncedService,
  ): Promise<'merged' | 'empty' | 'none' | 'silent'> {
    const response = await this.#options.request(node, keyOf(service));
    const flowTable = decodeFlowTable(response);
    if (flowTable === null) return response === 'none' ? 'none' : 'silent';
    if (transition.adopt(flowTable.history, this.#options.nowMs())) await this.#options.onLearned();
    if (flowTable.flows.size === 0) return 'empty';
    transition.isLearning = true;
    const isMerged = this.#merging.then(() => this.#merge(service, flowTable.flows));
    this.#merging = isMerged;
    return (await isMerged) ? 'merged' : 'silent';
  }

  async #merge(service: KernelService, received: Flows): Promise<boolean> {
    const known = await this.#list(service);
    if (known === null) return false;
    return putFlows(this.#mapOf(service), flowUpdates(received, known), known);
  }

  #list(service: KernelService): Promise<Flows | null> {
    const key = keyOf(service);
    const listing = this.#listing.getOrInsertComputed(key, () => listFlows(this.#mapOf(service)));
    return listing.finally(() => this.#listing.delete(key));
  }

  #mapOf(service: KernelService): FlowMap {
    const { isV6, idleMs } = service;
    return { table: this.#options.table, name: flowsName(service), isV6, idleMs };
  }
}

/**
 * Omits closed connections. By the time the peer receives one, the client may have reused the port, and the new
 * connection would be sent to the old backend. Closed connections are recognized by their short remaining lifetime,
 * which works only if the idle timeout is much longer than `CLOSING_S`.
 */
function withoutEnded(flows: Flows, { protocol, idleMs }: KernelService): Flows {
  const endedLife = Math.ceil(((CLOSING_S * 1_000) / idleMs) * LIFE_PARTS);
  if (protocol !== 'tcp' || endedLife > LIFE_PARTS / SYNCS_PER_IDLE_COUNT) return flows;
  return new Map([...flows].filter(([, { life }]) => life > endedLife));
}
