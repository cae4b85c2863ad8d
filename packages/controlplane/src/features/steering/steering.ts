/**
 * This node's part in steering: tells the process beside it which addresses are its own, renews their leases, and passes on what
 * the process says. The process starts with the first address or zone.
 */
import { randomBytes } from 'node:crypto';
import {
  errorText,
  type FromSteering,
  type FlowSyncResult,
  type KernelService,
  ORPHAN_TOKEN,
  type StartSteering,
  type SteeredAddress,
  type SteeringPort,
  type SteeringReport,
  type SteeringView,
} from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ClusterHost } from '../../host/cluster-host.ts';
import {
  incarnationBytes,
  orphanAfterMs,
  orphanTurnMs,
  renewEveryMs,
  standInLookMs,
  steeringBegunMs,
  steeringCheckMs,
  steeringClosingMaxMs,
  steeringHeardMs,
  steeringLookMs,
} from '../../limits.ts';
import type { NodeTls } from '../../rpc/node-tls.ts';
import type { MemberCall } from '../../rpc/peer-client.ts';
import { clusterLevel, commandLevel, steeringOf } from '../../state-machine/index.ts';
import { AgentReporter } from './agent-reporter.ts';
import { anycastTask, isTrusted, ownLeases, type Steered, steeredAddresses, steeredBgp } from './agent-view.ts';
import { DnsFeed, type DnsPlace } from './dns/feed.ts';
import type { LocalDns } from './dns/local.ts';
import type { AnswersChange } from './dns/name-status.ts';
import { EarlyTakeover } from './early-takeover.ts';
import { FlowSync } from './flow-sync.ts';
import { type KeepAliveSetup, monotonicMs } from './keep-alive/link.ts';
import { kernelServices } from './kernel-services.ts';
import { type Kept, Renewals } from './renewals.ts';
import { UnservedAddresses } from './unserved-address-tracker.ts';

export interface SteeringOptions {
  readonly host: ClusterHost;
  readonly start: StartSteering | undefined;
  readonly listen: Omit<DnsPlace, 'node'>;
  readonly dns: LocalDns;
  readonly ready: () => boolean;
  /** The state is as new as this node can know by itself. */
  readonly isOpen: () => boolean;
  readonly peers: () => readonly { readonly id: string; readonly api: string }[];
  readonly askMember: (id: string, call: MemberCall) => Promise<unknown>;
  readonly tls: () => NodeTls | null;
  readonly keepAlive: KeepAliveSetup;
  /** Told what DNS names have gained and lost. */
  readonly onAnswers: (change: AnswersChange) => void;
  readonly log: Logger;
}

export class Steering {
  readonly session = randomBytes(incarnationBytes).toString('hex');
  readonly #options: SteeringOptions;
  readonly #timers: readonly NodeJS.Timeout[];
  readonly #reporter: AgentReporter;
  readonly dns: DnsFeed;
  readonly #flowSync: FlowSync;
  readonly #unserved = new UnservedAddresses();
  readonly #renewals: Renewals;
  #port: SteeringPort | null = null;
  #status: SteeringReport | null = null;
  #services: readonly KernelService[] = [];
  #sent = '';
  /** As in the last view. */
  #addresses: readonly SteeredAddress[] = [];
  /** Leases whose end is being proposed. */
  readonly #releasing = new Set<number>();
  /** Of leases whose addresses are off the interface. Another node may have them before this one hears of it. */
  #returned: ReadonlySet<number> = new Set<number>();
  #quorumMs = performance.now();
  #leaving = false;
  #isClosed = false;
  #closed: () => void = () => undefined;

  constructor(options: SteeringOptions) {
    this.#options = options;
    this.#reporter = new AgentReporter({
      host: options.host,
      session: this.session,
      status: () => this.#status && this.#unserved.amend(this.#status),
      isLeaving: () => this.#leaving,
      hasPortOffset: this.#hasPortOffset,
      log: options.log,
    });
    this.#flowSync = new FlowSync(options);
    this.dns = new DnsFeed({ node: options.host.nodeId, ...options.listen }, options.dns, options.onAnswers);
    this.#renewals = new Renewals({
      ...options,
      session: this.session,
      kept: () => this.#kept(),
      send: (message) => this.#port?.send(message),
      onStandings: () => this.follow(),
    });
    const takeover = new EarlyTakeover({
      nodeId: options.host.nodeId,
      state: () => options.host.state,
      catchUp: () => options.host.read('linearizable'),
      nowMs: monotonicMs,
      keepAliveMs: (token) => this.#renewals.keepAlives.heardMs(token),
      onStandIn: (addresses, untilMs) => {
        this.#port?.send({ type: 'stand-in', addresses, untilMs });
        options.log.info({ addresses }, 'steering: their holder is silent; the kernel engine of this node stands in');
      },
    });
    this.#timers = [
      setInterval(() => (this.#services.length === 0 ? undefined : void takeover.look()), standInLookMs),
      // Log time goes on without a change, and a plan may follow it.
      setInterval(() => this.follow(), steeringCheckMs),
    ];
  }

  /** What the process says; null where there is none. */
  get status(): SteeringReport | null {
    return this.#status;
  }

  /** Why listeners that are for the kernel alone are not served by it here, for people; empty: all are. */
  get refusals(): string[] {
    const names = new Set(this.#services.flatMap(({ listener, engine }) => (engine === 'kernel' ? [listener] : [])));
    const status = this.#status;
    if (status === null) return [...names].map((name) => `listener ${name} is not open yet`);
    const refused = status.services.filter(({ listener, fault }) => fault !== '' && names.has(listener));
    return [...new Set(refused.map(({ listener, fault }) => `listener ${listener}: ${fault}`))];
  }

  /** What this node remembers of the connections of a listener that the kernel serves, for another node. */
  recall(service: string): Promise<FlowSyncResult> {
    return this.#flowSync.own(this.#port, service);
  }

  /** To be called whenever something changed that may matter. */
  follow(): void {
    const { host, start, isOpen } = this.#options;
    if (this.#isClosed || !isOpen() || start === undefined || clusterLevel(host.state) < commandLevel('steerer.report'))
      return;
    if (this.#port === null) {
      const { addresses, dns } = steeringOf(host.state);
      if (addresses.length === 0 && dns === null) return;
      this.#port = start((message) => this.#hear(message));
    }
    const isServing = !this.#hasPortOffset && isTrusted(host.state, host.nodeId);
    this.#services = isServing ? kernelServices(host.state) : [];
    this.#unserved.update(host.state, this.#options);
    const view = this.#view();
    const text = JSON.stringify(view);
    if (text !== this.#sent) {
      this.#sent = text;
      this.#port.send({ type: 'view', view });
    }
    this.dns.follow(this.#port, host.state);
    const tokens = new Set(ownLeases(host.state, this.#own()).map(({ token }) => token));
    // A token is not used before it was renewed: the grant may be old news.
    const known = new Set(this.#addresses.map(({ token }) => token));
    const isNew = view.addresses.some(({ token, task }) => task === 'hold' && !known.has(token));
    this.#addresses = view.addresses;
    this.#returned = new Set([...this.#returned].filter((token) => tokens.has(token)));
    if (isNew) this.#renewals.renew();
    void this.#reporter.report();
  }

  /** The node is about to stop. */
  get isLeaving(): boolean {
    return this.#leaving;
  }

  /** Gives all addresses to other nodes, in order; resolves when they have them, or nobody takes them. False: it had none. */
  async leave(deadlineMs: number): Promise<boolean> {
    const { host } = this.#options;
    const names = ownLeases(host.state, this.#own()).map(({ name }) => name);
    this.#leaving = true;
    if (names.length === 0 && !this.hasAnycast) return false;
    const endMs = performance.now() + deadlineMs;
    const isOver = (): boolean => !this.hasAnycast && names.every((name) => this.#isTaken(name));
    while (!isOver() && performance.now() < endMs) {
      await this.#reporter.report();
      this.follow();
      await pause(steeringLookMs);
    }
    await pause(steeringHeardMs);
    return true;
  }

  /** Right before the listeners close: a client that still comes by a former address is to try again, at its new holder. */
  async turnAway(): Promise<void> {
    if (this.#port === null) return;
    const closed = new Promise<void>((resolve) => (this.#closed = resolve));
    this.#port.send({ type: 'closing' });
    await Promise.race([closed, pause(steeringClosingMaxMs)]);
    await pause(steeringBegunMs);
  }

  /** Routers may still send to it. */
  get hasAnycast(): boolean {
    const anycast = steeringOf(this.#options.host.state).addresses.filter(({ mode }) => mode === 'anycast');
    const names = new Set(anycast.map(({ name }) => name));
    return this.#status?.addresses.some(({ name, held }) => held && names.has(name)) === true;
  }

  /** Another node has it, and renewed the lease, as it does before it puts the address on its interface. */
  #isTaken(name: string): boolean {
    const lease = this.#options.host.state.leases.get(name);
    return lease !== undefined && lease.session !== this.session && lease.renewedMs > lease.grantedMs;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const timer of this.#timers) clearInterval(timer);
    const port = this.#port;
    this.#port = null;
    const [isRemoved] = await Promise.all([port?.close(), this.#renewals.close()]);
    // If an address may still be there, its lease ends by itself.
    if (isRemoved !== true) return;
    const { host } = this.#options;
    await host
      .proposeOwn({ type: 'steerer.leave', id: host.nodeId, session: this.session }, renewEveryMs)
      .catch(() => undefined);
  }

  get #hasPortOffset(): boolean {
    return this.#options.listen.portOffset !== 0;
  }

  #own(): Steered {
    const { host, ready } = this.#options;
    const takesOrphans = !this.#leaving && this.#isAbandoned();
    const own = { nodeId: host.nodeId, session: this.session, returned: this.#returned };
    return { ...own, ready: ready(), leaving: this.#leaving, takesOrphans, standings: this.#renewals.standings };
  }

  /** Without a majority for long enough that every lease is over, with the permission to go on alone; one node after the other. */
  #isAbandoned(): boolean {
    const { host } = this.#options;
    const nowMs = performance.now();
    if (host.status().quorum) this.#quorumMs = nowMs;
    const { takeWithoutQuorum, leaseMs } = steeringOf(host.state);
    const place = host.state.members.sortedKeys().indexOf(host.nodeId);
    return takeWithoutQuorum && nowMs - this.#quorumMs > leaseMs + orphanAfterMs + place * orphanTurnMs;
  }

  #view(): SteeringView {
    const { host, peers, tls } = this.#options;
    const secure = tls();
    const scheme = secure === null ? 'http' : 'https';
    const { renewalSocket } = this.#renewals.keepAlives;
    const isAlive = (id: string): boolean => host.state.members.get(id)?.alive === true;
    return {
      node: host.nodeId,
      session: this.session,
      addresses: this.#hasPortOffset ? [] : this.#unserved.restrict(steeredAddresses(host.state, this.#own())),
      peers: peers().flatMap(({ id, api }) => (isAlive(id) ? [{ id, url: `${scheme}://${api}` }] : [])),
      hasQuorum: host.status().quorum,
      ca: secure?.ca ?? [],
      bgp: steeredBgp(host.state, host.nodeId),
      services: this.#services,
      ...(renewalSocket === null ? {} : { renewalSocket }),
    };
  }

  #hear(message: FromSteering): void {
    if (message.type === 'closed') return this.#closed();
    if (message.type === 'recalled') return this.#flowSync.answered(message.id, message.memory);
    if (message.type === 'ask') return void this.#ask(message);
    if (message.type === 'released') return void this.#release(message.token, message.link);
    for (const fault of message.faults)
      if (this.#status?.faults.includes(fault) !== true) this.#options.log.warn(`steering: ${fault}`);
    const known = new Set(this.#status?.addresses.flatMap(({ name, foreign }) => (foreign ? [name] : [])));
    for (const { name, foreign, fault } of message.addresses)
      if (foreign && !known.has(name)) this.#options.log.warn(`steering: ${name}: ${fault}`);
    this.#status = message;
    void this.#reporter.report();
  }

  async #ask({ id, node, service }: Extract<FromSteering, { type: 'ask' }>): Promise<void> {
    const memory = await this.#flowSync.ask(node, service);
    this.#port?.send({ type: 'answer', id, memory });
  }

  #kept(): Kept {
    if (this.#port === null) return { leases: [], unleased: [] };
    const { state } = this.#options.host;
    const own = this.#own();
    const leases = ownLeases(state, own).filter(({ token }) => !this.#returned.has(token));
    const anycast = this.#addresses.some(({ mode }) => mode === 'anycast') && anycastTask(state, own) !== 'none';
    const orphans = this.#addresses.some(({ isOrphan }) => isOrphan);
    return { leases, unleased: [...(anycast ? [0] : []), ...(orphans ? [ORPHAN_TOKEN] : [])] };
  }

  async #release(token: number, link: string): Promise<void> {
    const { host, log } = this.#options;
    const lease = ownLeases(host.state, this.#own()).find((one) => one.token === token);
    if (lease === undefined || this.#releasing.has(token)) return;
    this.#returned = new Set([...this.#returned, token]);
    this.#releasing.add(token);
    try {
      await host.proposeOwn({ type: 'lease.release', name: lease.name, token, link });
    } catch (error) {
      log.debug({ reason: errorText(error) }, 'an address cannot be given back yet; its lease ends by itself');
    } finally {
      this.#releasing.delete(token);
    }
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => void setTimeout(resolve, ms));
}
