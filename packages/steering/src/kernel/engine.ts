/**
 * The kernel engine: keeps the nftables rules for its listeners in sync with the node's view. The rules are loaded
 * before an address is added and removed after it is gone. Otherwise the machine would reset established connections.
 */
import type { KernelCount, FlowSyncResult, KernelService, KernelStatus } from '@flotilla/shared';
import type { Blackhole, Machine } from '../system/machine.ts';
import { runNftScript } from '../system/nft.ts';
import { type NftFamily, NftMarker } from '../system/nft-marker.ts';
import { Counters } from './counters.ts';
import { FlowSync, type FlowSyncOptions, type SyncedService } from './flow-sync.ts';
import { IcmpRelay } from './icmp-relay.ts';
import { LINGER_MS, KEEP_RULES_MS, LOAD_MAX_MS, POLL_EVERY_MS, START_MAX_MS } from './limits.ts';
import { removal, type Ruleset, rulesetOf, transaction } from './ruleset.ts';
import { returnRules } from './return-rules.ts';
import { keyOf } from './rule-names.ts';
import { isRefusing, type ServedService } from './service-rules.ts';
import { type Topology, topologyOf } from './topology.ts';
import { Transition } from './transition.ts';
import { Waker } from './wake.ts';

export interface EngineOptions extends Omit<FlowSyncOptions, 'table' | 'onLearned'> {
  readonly machine: () => Machine;
  /** Called when `blackholes` or `isLoading` may have changed. */
  readonly onLoad: () => void;
  readonly onStatus: () => void;
}

export class KernelEngine {
  readonly #options: EngineOptions;
  readonly #table: string;
  /** The name of an empty chain that marks the loaded rules as belonging to this process. */
  readonly #ownerChain = `alive_${process.pid}`;
  /** Null until the first view arrives. */
  #services: readonly KernelService[] | null = null;
  readonly #transitions = new Map<string, Transition>();
  /** The rules in the kernel. Null if there are none or their state is unknown. */
  #loaded: Ruleset | null = null;
  #marker: NftMarker | null = null;
  /** The topology that the rules were built for, and the machine snapshot that was last compared with it. */
  #topology = '';
  #compared: Machine | null = null;
  /** Interfaces that the configuration names. They may have no address until a virtual one arrives. */
  #named: readonly string[] = [];
  #isLoadQueued = false;
  #loadsCount = 0;
  /**
   * While a firewall reload has removed the rules, packets reach this machine's TCP stack, which would reset their
   * connections. Routing rules survive a reload, and discard those resets.
   */
  blackholes: readonly Blackhole[] = [];
  readonly #icmp = new IcmpRelay();
  readonly #counters: Counters;
  /** Traffic per backend, as of the last time the counters were read. */
  counts: readonly KernelCount[] = [];
  readonly #flowSync: FlowSync;
  readonly #waker: Waker;
  /** The IDs of the live peers. */
  #peers: readonly string[] = [];
  /** Resolves when the flow table has been synced from the peers, or the attempt has timed out. */
  #synced: Promise<void> = Promise.resolve();
  #error = '';
  readonly #obstacles = new Map<string, string>();
  #work: Promise<void> = Promise.resolve();
  readonly #pollTimer: NodeJS.Timeout;
  #removalTimer: NodeJS.Timeout | undefined;

  constructor(options: EngineOptions) {
    this.#options = options;
    const table = (this.#table = `flotilla_${options.node.replaceAll('-', '_')}_kernel`);
    this.#counters = new Counters(table);
    this.#waker = new Waker(table);
    this.#flowSync = new FlowSync({ ...options, table, onLearned: () => this.#queueLoad() });
    this.#pollTimer = setInterval(() => void this.#poll(), POLL_EVERY_MS);
  }

  /**
   * Applies a view. Resolves when addresses may be added: the rules are loaded or have failed,
   * and the flow sync has ended.
   */
  async update(services: readonly KernelService[], peers: readonly string[], named: readonly string[]): Promise<void> {
    this.#peers = peers;
    this.#named = named;
    this.#compared = null;
    const previous = this.#services;
    if (JSON.stringify(services) !== JSON.stringify(previous)) {
      clearTimeout(this.#removalTimer);
      this.#services = services;
      if (services.length > 0) {
        const isLoaded = this.#queueLoad();
        if (previous === null || previous.length === 0)
          this.#synced = isLoaded.then(() => withStartTimeout(this.#sync()));
      } else {
        // Rules left by an earlier run of the node no longer have an address, so they can be removed at once.
        const laterMs = previous === null ? 0 : KEEP_RULES_MS;
        this.#removalTimer = setTimeout(() => void this.#enqueue(() => this.#remove()), laterMs);
      }
    }
    this.reconcile();
    await Promise.all([this.#work, this.#synced]);
  }

  /** Whether rules are being loaded, so that an address added now might receive packets before they exist. */
  get isLoading(): boolean {
    return this.#loadsCount > 0 && this.#error === '';
  }

  /** Loads the rules again if interfaces or networks have changed. */
  reconcile(): void {
    if (this.#services === null || this.#services.length === 0 || this.#isLoadQueued) return;
    const machine = this.#options.machine();
    if (machine === this.#compared) return;
    this.#compared = machine;
    if (keyOfTopology(topologyOf(machine, this.#services, this.#named)) !== this.#topology) void this.#queueLoad();
  }

  /** Loads the rules again if a firewall has removed them. */
  verify(): void {
    if (this.#marker?.isPresent() !== false) return;
    this.#marker = this.#loaded = null;
    void this.#queueLoad();
  }

  /**
   * Syncs the flow table after a partition, which blocked packet copies. Addresses do not wait:
   * a peer may have just died.
   */
  resync(): void {
    this.#flowSync.invalidate();
    void this.#work.then(() => this.#sync());
  }

  /** Returns the flow table of a listener for a peer. */
  async exportFlows(key: string): Promise<FlowSyncResult> {
    const known = this.#synchronized().find(({ service }) => keyOf(service) === key);
    return known === undefined ? 'none' : this.#flowSync.exportFlows(known);
  }

  status(): KernelStatus[] {
    return (this.#services ?? []).map(({ listener }) => ({ listener, fault: this.#errorOf(listener) }));
  }

  /** Error messages for the listeners that the kernel cannot serve, including whether the proxy takes them over. */
  errors(): string[] {
    const found = (this.#services ?? []).flatMap(({ listener, engine }) => {
      const reason = this.#errorOf(listener);
      const outcome = engine === 'auto' ? 'is served by the proxy, not by the kernel' : 'is refused';
      return reason === '' ? [] : [`listener ${listener} ${outcome}: ${reason}`];
    });
    const { error } = this.#icmp;
    return [...new Set(found), ...(error === null ? [] : [`the kernel engine has no path MTU discovery: ${error}`])];
  }

  /**
   * Removes the rules; call it after removing the addresses. `shouldLinger`:
   * first wait for clients to learn the new holder.
   */
  async close(shouldLinger: boolean): Promise<void> {
    clearInterval(this.#pollTimer);
    clearTimeout(this.#removalTimer);
    await this.#work;
    if (this.#loaded === null) return this.#serve([]);
    if (shouldLinger) await new Promise((resolve) => void setTimeout(resolve, LINGER_MS));
    await this.#remove();
  }

  #errorOf(listener: string): string {
    return this.#obstacles.get(listener) ?? this.#error;
  }

  /** Serializes changes to the rules, so that an older load cannot finish last. */
  #enqueue(work: () => Promise<void>): Promise<void> {
    return (this.#work = this.#work.then(work));
  }

  /** Queues a load, unless one is already waiting. That one will pick up all changes made before it starts. */
  #queueLoad(): Promise<void> {
    if (this.#isLoadQueued) return this.#work;
    this.#isLoadQueued = true;
    this.#loadsCount++;
    return this.#enqueue(async () => {
      await this.#load();
      this.#loadsCount--;
      this.#options.onLoad();
    });
  }

  async #load(): Promise<void> {
    this.#isLoadQueued = false;
    const before = JSON.stringify(this.status());
    const topology = topologyOf(this.#options.machine(), this.#services ?? [], this.#named);
    this.#topology = keyOfTopology(topology);
    const blocked = new Set(this.#obstacles.keys());
    const served = this.#served(topology);
    const ruleset = rulesetOf(
      topology.ingressLinks.map(({ name }) => name),
      served,
      this.#ownerChain,
    );
    const marker = new NftMarker(this.#table, familiesOf(ruleset, served));
    const rest = returnRules(this.#table, served) + marker.script;
    const previous = this.#loaded;
    this.#marker = null;
    let reason = await this.#nft(transaction(this.#table, ruleset, previous) + rest);
    if (reason !== '' && previous !== null) {
      // Retry from scratch, in case another program has changed the table.
      this.#loaded = null;
      reason = await this.#nft(transaction(this.#table, ruleset, null) + rest);
    }
    if (this.#loaded === null) this.#flowSync.invalidate();
    // Remove outdated rules, because they would choose different backends than the other nodes do.
    if (reason !== '') await this.#remove();
    else [this.#loaded, this.#marker] = [ruleset, marker];
    this.#waker.update(reason === '' ? served : []);
    this.#serve(reason === '' ? served : []);
    // While a listener could not be served, for example with a link down, its flow table became stale.
    if (
      reason === '' &&
      served.some(({ service }) => blocked.has(service.listener) && !this.#obstacles.has(service.listener))
    ) {
      this.#flowSync.invalidate();
      this.#synced = this.#work.then(() => withStartTimeout(this.#sync()));
    }
    this.#error = reason;
    if (JSON.stringify(this.status()) !== before) this.#options.onStatus();
    // `verify` ignores firewall flushes during a load, so check now.
    this.verify();
  }

  #serve(served: readonly ServedService[]): void {
    this.#icmp.update(served.map(({ service }) => service));
    const blackholed = served.flatMap((entry) =>
      entry.service.protocol === 'tcp' && !isRefusing(entry) ? [entry.service] : [],
    );
    this.blackholes = blackholed.flatMap(({ addresses, port }) => addresses.map((ip) => ({ ip, port })));
    this.#options.onLoad();
  }

  async #remove(): Promise<void> {
    // The node may have restarted and loaded new rules. Flushing the owner chain then fails, which aborts the deletion.
    const ownOnly = this.#loaded === null ? [] : [`flush chain netdev ${this.#table} ${this.#ownerChain}`];
    this.#loaded = this.#marker = null;
    this.#serve([]);
    await this.#nft(`${[...ownOnly, ...removal(this.#table)].join('\n')}\n${returnRules(this.#table, [])}`);
  }

  async #nft(rules: string): Promise<string> {
    return (await runNftScript(rules, LOAD_MAX_MS))?.message ?? '';
  }

  /** Periodic work: counters, the phases of transitions, and another attempt after a failed load. */
  async #poll(): Promise<void> {
    if (this.#services === null || this.#services.length === 0) return;
    await this.#work;
    await this.#count();
    const nowMs = this.#options.nowMs();
    const isDue = [...this.#transitions.values()].some((transition) => transition.isDue(nowMs));
    if (isDue || this.#loaded === null) await this.#queueLoad();
    await this.#sync();
  }

  async #count(): Promise<void> {
    await this.#counters.read();
    const before = JSON.stringify(this.counts);
    this.counts = this.#counters.of(this.#services ?? []);
    if (JSON.stringify(this.counts) !== before) this.#options.onStatus();
  }

  async #sync(): Promise<void> {
    if (this.#loaded !== null) await this.#flowSync.sync(this.#synchronized(), this.#peers);
  }

  #synchronized(): SyncedService[] {
    return (this.#services ?? []).flatMap((service) => {
      const transition = this.#transitions.get(keyOf(service));
      return transition === undefined ? [] : [{ service, transition }];
    });
  }

  #served(topology: Topology): ServedService[] {
    const services = this.#services ?? [];
    const nowMs = this.#options.nowMs();
    this.#obstacles.clear();
    for (const key of this.#transitions.keys())
      if (!services.some((service) => keyOf(service) === key)) this.#transitions.delete(key);
    return topology.services.flatMap(({ service, paths, obstacle }) => {
      if (obstacle !== null) this.#obstacles.set(service.listener, obstacle);
      if (paths === null) return [];
      const transition = this.#transitions.getOrInsertComputed(keyOf(service), () => new Transition(service, nowMs));
      return [{ service, buckets: transition.update(service, nowMs), paths }];
    });
  }
}

function keyOfTopology({ ingressLinks, services }: Topology): string {
  return JSON.stringify([ingressLinks, services.map(({ paths, obstacle }) => [paths, obstacle])]);
}

/** The families in which the rules have a table. */
function familiesOf({ refusals }: Ruleset, served: readonly ServedService[]): NftFamily[] {
  const routed = served.flatMap(({ service }): NftFamily[] => (service.isRouted ? [service.isV6 ? 'ip6' : 'ip'] : []));
  return ['netdev', ...(refusals.length > 0 ? (['inet'] as const) : []), ...new Set(routed)];
}

/** Resolves when `work` does, or after `START_MAX_MS` at the latest. */
function withStartTimeout(work: Promise<void>): Promise<void> {
  return Promise.race([work, new Promise<void>((resolve) => void setTimeout(resolve, START_MAX_MS).unref())]);
}
