/**
 * Keeps the rules by which the kernel of this machine serves listeners as the node says. They are loaded before an address comes and
 * taken away after it went: in between, the machine would refuse connections that are under way.
 */
import type { KernelCount, KernelRecall, KernelService, KernelStatus } from '@flotilla/shared';
import type { Blackhole, Machine } from '../system/machine.ts';
import { runNftScript } from '../system/nft.ts';
import { type NftFamily, NftMarker } from '../system/nft-marker.ts';
import { Counters } from './counters.ts';
import { Exchange, type ExchangeOptions, type Remembered } from './exchange.ts';
import { IcmpRelay } from './icmp-relay.ts';
import { HEARD_MS, KEEP_RULES_MS, LOAD_MAX_MS, LOOK_EVERY_MS, START_MAX_MS } from './limits.ts';
import { removal, type Ruleset, rulesetOf, transaction } from './ruleset.ts';
import { answerRules } from './answer-rules.ts';
import { keyOf } from './rule-names.ts';
import { isRefusing, type ServedService } from './service-rules.ts';
import { type Topology, topologyOf } from './topology.ts';
import { Transition } from './transition.ts';
import { Waker } from './wake.ts';

export interface EngineOptions extends Omit<ExchangeOptions, 'table' | 'onLearned'> {
  readonly node: string;
  readonly machine: () => Machine;
  /** `blackholes` or `isLoading` may have changed. */
  readonly onLoad: () => void;
  readonly onStatus: () => void;
}

export class KernelEngine {
  readonly #options: EngineOptions;
  readonly #table: string;
  /** An empty chain that shows that the rules are those of this process. */
  readonly #witness = `alive_${process.pid}`;
  /** Null: the node has not said anything yet. */
  #services: readonly KernelService[] | null = null;
  readonly #transitions = new Map<string, Transition>();
  /** What the kernel has; null: nothing, or nobody knows. */
  #loaded: Ruleset | null = null;
  #marker: NftMarker | null = null;
  /** The machine as the rules were made for it, and the snapshot that was last compared with that. */
  #topology = '';
  #compared: Machine | null = null;
  /** Interfaces that the configuration names. They may have no address until a virtual one arrives. */
  #named: readonly string[] = [];
  #isLoadQueued = false;
  #loadsCount = 0;
  /**
   * While a firewall reload has removed the rules, packets reach this machine's TCP stack, which would reset their connections.
   * Routing rules survive a reload, and discard those resets.
   */
  blackholes: readonly Blackhole[] = [];
  readonly #icmp = new IcmpRelay();
  readonly #counters: Counters;
  /** What was passed on to each backend, as the kernel last said. */
  counts: readonly KernelCount[] = [];
  readonly #exchange: Exchange;
  readonly #waker: Waker;
  /** Of the other nodes that are there. */
  #peers: readonly string[] = [];
  /** This node knows what the others remember, or they do not say. */
  #informed: Promise<void> = Promise.resolve();
  #fault = '';
  readonly #obstacles = new Map<string, string>();
  #work: Promise<void> = Promise.resolve();
  readonly #looking: NodeJS.Timeout;
  #leaving: NodeJS.Timeout | undefined;

  constructor(options: EngineOptions) {
    this.#options = options;
    const table = (this.#table = `flotilla_${options.node.replaceAll('-', '_')}_kernel`);
    this.#counters = new Counters(table);
    this.#waker = new Waker(table);
    this.#exchange = new Exchange({ ...options, table, onLearned: () => this.#queueLoad() });
    this.#looking = setInterval(() => void this.#look(), LOOK_EVERY_MS);
  }

  /** Resolves when an address may come: the kernel serves all of them, or cannot, and this node has heard from `peers`. */
  async follow(services: readonly KernelService[], peers: readonly string[], named: readonly string[]): Promise<void> {
    this.#peers = peers;
    this.#named = named;
    this.#compared = null;
    const former = this.#services;
    if (JSON.stringify(services) !== JSON.stringify(former)) {
      clearTimeout(this.#leaving);
      this.#services = services;
      if (services.length > 0) {
        const isLoaded = this.#queueLoad();
        if (former === null || former.length === 0) this.#informed = isLoaded.then(() => within(this.#learn()));
      } else {
        // What an earlier run of the node left behind has no address any more.
        const laterMs = former === null ? 0 : KEEP_RULES_MS;
        this.#leaving = setTimeout(() => void this.#do(() => this.#remove()), laterMs);
      }
    }
    this.reconcile();
    await Promise.all([this.#work, this.#informed]);
  }

  /** An address that is added now might not find its rules. */
  get isLoading(): boolean {
    return this.#loadsCount > 0 && this.#fault === '';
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

  /** After a partition, which copies of packets did not pass. No address waits for it: one of the others may have just died. */
  catchUp(): void {
    this.#exchange.askAgain();
    void this.#work.then(() => this.#learn());
  }

  /** What this node remembers of a listener, for another node. */
  async recall(key: string): Promise<KernelRecall> {
    const known = this.#remembered().find(({ service }) => keyOf(service) === key);
    return known === undefined ? 'none' : this.#exchange.recall(known);
  }

  status(): KernelStatus[] {
    return (this.#services ?? []).map(({ listener }) => ({ listener, fault: this.#faultOf(listener) }));
  }

  /** Which listeners are not served, and what becomes of them. */
  faults(): string[] {
    const found = (this.#services ?? []).flatMap(({ listener, engine }) => {
      const fault = this.#faultOf(listener);
      const instead = engine === 'auto' ? 'is served by the proxy, not by the kernel' : 'is refused';
      return fault === '' ? [] : [`listener ${listener} ${instead}: ${fault}`];
    });
    const { error } = this.#icmp;
    return [...new Set(found), ...(error === null ? [] : [`the kernel engine has no path MTU discovery: ${error}`])];
  }

  /** To be called when the addresses are off their interfaces. `isFound`: clients may go on sending to this machine for a while. */
  async close(isFound: boolean): Promise<void> {
    clearInterval(this.#looking);
    clearTimeout(this.#leaving);
    await this.#work;
    if (this.#loaded === null) return this.#serve([]);
    if (isFound) await new Promise((resolve) => void setTimeout(resolve, HEARD_MS));
    await this.#remove();
  }

  #faultOf(listener: string): string {
    return this.#obstacles.get(listener) ?? this.#fault;
  }

  /** One after the other: an older load must not come last. */
  #do(work: () => Promise<void>): Promise<void> {
    return (this.#work = this.#work.then(work));
  }

  /** A load that has not started yet will see every change until then. */
  #queueLoad(): Promise<void> {
    if (this.#isLoadQueued) return this.#work;
    this.#isLoadQueued = true;
    this.#loadsCount++;
    return this.#do(async () => {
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
    const hindered = new Set(this.#obstacles.keys());
    const served = this.#served(topology);
    const ruleset = rulesetOf(
      topology.entrances.map(({ name }) => name),
      served,
      this.#witness,
    );
    const marker = new NftMarker(this.#table, familiesOf(ruleset, served));
    const rest = answerRules(this.#table, served) + marker.script;
    const former = this.#loaded;
    this.#marker = null;
    let fault = await this.#nft(transaction(this.#table, ruleset, former) + rest);
    if (fault !== '' && former !== null) {
      // Another program may have changed what was there.
      this.#loaded = null;
      fault = await this.#nft(transaction(this.#table, ruleset, null) + rest);
    }
    if (this.#loaded === null) this.#exchange.askAgain();
    // Former rules would send connections elsewhere than the other nodes do.
    if (fault !== '') await this.#remove();
    else [this.#loaded, this.#marker] = [ruleset, marker];
    this.#waker.follow(fault === '' ? served : []);
    this.#serve(fault === '' ? served : []);
    // While a listener could not be served, as when a cable was out, the kernel forgot its connections.
    if (
      fault === '' &&
      served.some(({ service }) => hindered.has(service.listener) && !this.#obstacles.has(service.listener))
    ) {
      this.#exchange.askAgain();
      this.#informed = this.#work.then(() => within(this.#learn()));
    }
    this.#fault = fault;
    if (JSON.stringify(this.status()) !== before) this.#options.onStatus();
    // The event of a flush during the load was ignored.
    this.verify();
  }

  #serve(served: readonly ServedService[]): void {
    this.#icmp.follow(served.map(({ service }) => service));
    const guarded = served.flatMap((one) => (one.service.protocol === 'tcp' && !isRefusing(one) ? [one.service] : []));
    this.blackholes = guarded.flatMap(({ addresses, port }) => addresses.map((ip) => ({ ip, port })));
    this.#options.onLoad();
  }

  async #remove(): Promise<void> {
    // The node may run again by now, and have rules of its own.
    const ownOnly = this.#loaded === null ? [] : [`flush chain netdev ${this.#table} ${this.#witness}`];
    this.#loaded = this.#marker = null;
    this.#serve([]);
    await this.#nft(`${[...ownOnly, ...removal(this.#table)].join('\n')}\n${answerRules(this.#table, [])}`);
  }

  async #nft(rules: string): Promise<string> {
    return (await runNftScript(rules, LOAD_MAX_MS))?.message ?? '';
  }

  /** Periodic work: counters, the phases of transitions, and another attempt after a failed load. */
  async #look(): Promise<void> {
    if (this.#services === null || this.#services.length === 0) return;
    await this.#work;
    await this.#count();
    const nowMs = this.#options.nowMs();
    const isDue = [...this.#transitions.values()].some((one) => one.isDue(nowMs));
    if (isDue || this.#loaded === null) await this.#queueLoad();
    await this.#learn();
  }

  async #count(): Promise<void> {
    await this.#counters.read();
    const before = JSON.stringify(this.counts);
    this.counts = this.#counters.of(this.#services ?? []);
    if (JSON.stringify(this.counts) !== before) this.#options.onStatus();
  }

  async #learn(): Promise<void> {
    if (this.#loaded !== null) await this.#exchange.learn(this.#remembered(), this.#peers);
  }

  #remembered(): Remembered[] {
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
      if (!services.some((one) => keyOf(one) === key)) this.#transitions.delete(key);
    return topology.services.flatMap(({ service, ways, obstacle }) => {
      if (obstacle !== null) this.#obstacles.set(service.listener, obstacle);
      if (ways === null) return [];
      const transition = this.#transitions.get(keyOf(service)) ?? new Transition(service, nowMs);
      this.#transitions.set(keyOf(service), transition);
      return [{ service, buckets: transition.follow(service, nowMs), ways }];
    });
  }
}

function keyOfTopology({ entrances, services }: Topology): string {
  return JSON.stringify([entrances, services.map(({ ways, obstacle }) => [ways, obstacle])]);
}

/** The families in which the rules have a table. */
function familiesOf({ refusals }: Ruleset, served: readonly ServedService[]): NftFamily[] {
  const routed = served.flatMap(({ service }): NftFamily[] => (service.isRouted ? [service.isV6 ? 'ip6' : 'ip'] : []));
  return ['netdev', ...(refusals.length > 0 ? (['inet'] as const) : []), ...new Set(routed)];
}

/** Resolves with it, or without it when a node that starts has waited long enough. */
function within(work: Promise<void>): Promise<void> {
  return Promise.race([work, new Promise<void>((resolve) => void setTimeout(resolve, START_MAX_MS).unref())]);
}
