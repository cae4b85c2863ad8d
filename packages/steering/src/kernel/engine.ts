/**
 * Keeps the rules by which the kernel of this machine serves listeners as the node says. They are loaded before an address comes and
 * taken away after it went: in between, the machine would refuse connections that are under way.
 */
import type { KernelCount, KernelRecall, KernelService, KernelStatus } from '@flotilla/shared';
import { type Devices, devicesHere, findDevice, forwards } from '../addresses/device.ts';
import { runTool } from '../addresses/run-tool.ts';
import { Counters } from './counters.ts';
import { Exchange, type ExchangeOptions, type Remembered } from './exchange.ts';
import { HEARD_MS, KEEP_RULES_MS, LOAD_MAX_MS, LOOK_EVERY_MS, START_MAX_MS } from './limits.ts';
import { removal, type Ruleset, rulesetOf, transaction } from './ruleset.ts';
import { answerRules } from './answer-rules.ts';
import { keyOf } from './rule-names.ts';
import type { ServedService, Way } from './service-rules.ts';
import { Transition } from './transition.ts';
import { Waker } from './wake.ts';

export interface EngineOptions extends Omit<ExchangeOptions, 'table' | 'onLearned'> {
  readonly node: string;
  readonly onStatus: () => void;
}

export class KernelEngine {
  readonly #options: EngineOptions;
  readonly #table: string;
  /** A chain without rules. That it is there tells that all rules are, and that they are of this process. */
  readonly #witness = `alive_${process.pid}`;
  /** Null: the node has not said anything yet. */
  #services: readonly KernelService[] | null = null;
  readonly #transitions = new Map<string, Transition>();
  /** What the kernel has; null: nothing, or nobody knows. */
  #loaded: Ruleset | null = null;
  /** The interfaces that the rules were made for. */
  #links = '';
  readonly #counters: Counters;
  /** What was passed on to each backend, as the kernel last said. */
  counts: readonly KernelCount[] = [];
  readonly #exchange: Exchange;
  readonly #waker: Waker;
  /** Of the other nodes that are there. */
  #fellows: readonly string[] = [];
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
    this.#exchange = new Exchange({ ...options, table, onLearned: () => this.#do(() => this.#load()) });
    this.#looking = setInterval(() => void this.#look(), LOOK_EVERY_MS);
  }

  /** Resolves when an address may come: the kernel serves all of them, or cannot, and this node has heard from `fellows`. */
  async follow(services: readonly KernelService[], fellows: readonly string[]): Promise<void> {
    this.#fellows = fellows;
    const former = this.#services;
    if (JSON.stringify(services) !== JSON.stringify(former)) {
      clearTimeout(this.#leaving);
      this.#services = services;
      if (services.length > 0) {
        const isLoaded = this.#do(() => this.#load());
        if (former === null || former.length === 0) this.#informed = isLoaded.then(() => within(this.#learn()));
      } else {
        // What an earlier run of the node left behind has no address any more.
        const laterMs = former === null ? 0 : KEEP_RULES_MS;
        this.#leaving = setTimeout(() => void this.#do(() => this.#remove()), laterMs);
      }
    }
    await Promise.all([this.#work, this.#informed]);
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
    return [...new Set(found)];
  }

  /** To be called when the addresses are off their interfaces. `isFound`: clients may go on sending to this machine for a while. */
  async close(isFound: boolean): Promise<void> {
    clearInterval(this.#looking);
    clearTimeout(this.#leaving);
    await this.#work;
    if (this.#loaded === null) return;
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

  async #load(): Promise<void> {
    const before = JSON.stringify(this.status());
    const devices = devicesHere();
    const hindered = new Set(this.#obstacles.keys());
    const served = this.#served(devices);
    const ruleset = rulesetOf(entrancesOf(devices), served, this.#witness);
    const answers = answerRules(this.#table, served);
    const former = this.#loaded;
    let fault = await this.#nft(transaction(this.#table, ruleset, former) + answers);
    if (fault !== '' && former !== null) {
      // Somebody else may have changed what was there.
      this.#loaded = null;
      fault = await this.#nft(transaction(this.#table, ruleset, null) + answers);
    }
    if (this.#loaded === null) this.#exchange.askAgain();
    // Former rules would send connections elsewhere than the other nodes do.
    if (fault !== '') await this.#remove();
    else this.#loaded = ruleset;
    this.#waker.follow(fault === '' ? served : []);
    // While a listener could not be served, as when a cable was out, the kernel forgot its connections.
    if (
      fault === '' &&
      served.some(({ service }) => hindered.has(service.listener) && !this.#obstacles.has(service.listener))
    ) {
      this.#exchange.askAgain();
      this.#informed = this.#work.then(() => within(this.#learn()));
    }
    this.#links = linksOf(devices);
    this.#fault = fault;
    if (JSON.stringify(this.status()) !== before) this.#options.onStatus();
  }

  async #remove(): Promise<void> {
    // The node may run again by now, and have rules of its own.
    const ownOnly = this.#loaded === null ? [] : [`flush chain netdev ${this.#table} ${this.#witness}`];
    this.#loaded = null;
    await this.#nft(`${[...ownOnly, ...removal(this.#table)].join('\n')}\n${answerRules(this.#table, [])}`);
  }

  async #nft(rules: string): Promise<string> {
    return reasonOf(await runTool('nft', ['-f', '-'], rules, LOAD_MAX_MS));
  }

  /** Firewalls flush all rules when they start anew, interfaces come and go, and connections are forgotten in time. */
  async #look(): Promise<void> {
    if (this.#services === null || this.#services.length === 0) return;
    await this.#work;
    await this.#count();
    const nowMs = this.#options.nowMs();
    const isDue = [...this.#transitions.values()].some((one) => one.isDue(nowMs));
    const isSame = !isDue && this.#obstacles.size === 0 && linksOf(devicesHere()) === this.#links;
    if (!isSame || this.#loaded === null || !(await this.#isThere())) await this.#do(() => this.#load());
    await this.#learn();
  }

  async #count(): Promise<void> {
    await this.#counters.read();
    const before = JSON.stringify(this.counts);
    this.counts = this.#counters.of(this.#services ?? []);
    if (JSON.stringify(this.counts) !== before) this.#options.onStatus();
  }

  async #learn(): Promise<void> {
    if (this.#loaded !== null) await this.#exchange.learn(this.#remembered(), this.#fellows);
  }

  #remembered(): Remembered[] {
    return (this.#services ?? []).flatMap((service) => {
      const transition = this.#transitions.get(keyOf(service));
      return transition === undefined ? [] : [{ service, transition }];
    });
  }

  async #isThere(): Promise<boolean> {
    return (await runTool('nft', ['flush', 'chain', 'netdev', this.#table, this.#witness])) === '';
  }

  #served(devices: Devices): ServedService[] {
    const services = this.#services ?? [];
    const nowMs = this.#options.nowMs();
    this.#obstacles.clear();
    for (const key of this.#transitions.keys())
      if (!services.some((one) => keyOf(one) === key)) this.#transitions.delete(key);
    return services.flatMap((service) => {
      const ways = this.#ways(service, devices);
      if (ways === null) return [];
      const transition = this.#transitions.get(keyOf(service)) ?? new Transition(service, nowMs);
      this.#transitions.set(keyOf(service), transition);
      return [{ service, buckets: transition.follow(service, nowMs), ways }];
    });
  }

  /** Null where one of its backends cannot be reached from here: other nodes would send connections there. */
  #ways({ listener, backends, isRouted, isV6 }: KernelService, devices: Devices): Way[] | null {
    const ways: Way[] = [];
    if (isRouted && !forwards(isV6)) {
      const setting = isV6 ? 'net.ipv6.conf.all.forwarding' : 'net.ipv4.ip_forward';
      this.#obstacles.set(listener, `answers of the backends cannot pass this machine: sysctl ${setting} is 0`);
      return null;
    }
    for (const { id, ip, port, slot, keepsOpen, takesNew } of backends) {
      const isOwn = Object.values(devices).some((places) => places?.some(({ address }) => address === ip));
      const device = findDevice(`${ip}/${ip.includes(':') ? 128 : 32}`, null, devices);
      if (isOwn || device === null) {
        const why = isOwn ? 'is this machine itself' : 'is not in a network of this machine';
        this.#obstacles.set(listener, `backend ${id} (${ip}) ${why}`);
        return null;
      }
      if (keepsOpen || takesNew) ways.push({ slot, ip, port, device });
    }
    return ways;
  }
}

/** Interfaces through which clients can come: those of containers have addresses for this machine alone. */
function entrancesOf(devices: Devices): string[] {
  return Object.entries(devices).flatMap(([name, places = []]) =>
    places.some(({ internal, address }) => !internal && !address.startsWith('fe80')) ? [name] : [],
  );
}

/** Their names and hardware addresses: that of a bond can change while it runs. */
function linksOf(devices: Devices): string {
  return entrancesOf(devices)
    .map((name) => `${name} ${devices[name]?.[0]?.mac}`)
    .join();
}

/** Resolves with it, or without it when a node that starts has waited long enough. */
function within(work: Promise<void>): Promise<void> {
  return Promise.race([work, new Promise<void>((resolve) => void setTimeout(resolve, START_MAX_MS).unref())]);
}

/** What `nft` complains of, in words for people who do not know it. */
function reasonOf(fault: string): string {
  if (fault === '') return '';
  if (fault.includes('ENOENT')) return 'the program nft is missing (package nftables)';
  if (/not permitted/i.test(fault)) return 'the capability CAP_NET_ADMIN is missing';
  const [first = ''] = fault.split('\n');
  return `the kernel does not take the rules, it may be too old or lack modules of nf_tables: ${first.slice(0, 200)}`;
}
