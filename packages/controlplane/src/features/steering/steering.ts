/**
 * The node's steering controller: sends the steering agent the addresses that it should hold, renews their leases, and
 * reports the agent's status to the cluster. The agent is started once an address or a DNS zone is configured.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import {
  type ClientRegion,
  type FromSteering,
  type FlowSyncResult,
  type KernelService,
  ORPHAN_TOKEN,
  type SteeredAddress,
  type SteeringPort,
  type SteeringReport,
  type SteeringView,
} from '@flotilla/shared';
import { alignedInterval, logFailure } from '@flotilla/shared/runtime';
import { LEASE_DEFAULT_MS } from '@flotilla/shared/schema';
import { INCARNATION_BYTES } from '../../limits.ts';
import {
  EARLY_TAKEOVER_CHECK_MS,
  NEIGHBOR_UPDATE_MS,
  RENEW_EVERY_MS,
  STEERING_CHECK_MS,
  STEERING_DNS_ONLY_CHECK_MS,
  WITHDRAW_CHECK_MS,
} from './limits.ts';
import { clusterLevel, commandLevel } from '../../state-machine/index.ts';
import { activeSteering } from '../configuration/state/index.ts';
import { kernelListenerErrors, newProblems } from './agent-problems.ts';
import { AgentReporter, type Handicaps } from './agent-reporter.ts';
import {
  anycastTask,
  isTrusted,
  ownLeases,
  type LocalNode,
  renewableLeases,
  steeredAddresses,
  steeredBgp,
} from './agent-view.ts';
import { ClosingHandshake } from './closing-handshake.ts';
import { DnsFeed } from './dns/feed.ts';
import { Locator } from './dns/locate.ts';
import { EarlyTakeover } from './early-takeover.ts';
import { FlowSync } from './flow-sync.ts';
import { monotonicMs } from './keep-alive/link.ts';
import { kernelServices } from './kernel-services.ts';
import { LeaseReleases } from './lease-releases.ts';
import { MovedAddresses } from './moved-addresses.ts';
import { OrphanTimer } from './orphan-timer.ts';
import { PodNetwork } from './pod-network.ts';
import { PortFeed } from './port-feed.ts';
import { type Renewable, Renewals } from './renewals.ts';
import type { SteeringOptions } from './steering-options.ts';
import { UnservedAddresses } from './unserved-address-tracker.ts';

export class Steering {
  readonly session = randomBytes(INCARNATION_BYTES).toString('hex');
  readonly handicaps: Handicaps = { unreachable: [], lackingCount: 0 };
  readonly #options: SteeringOptions;
  readonly #takeover: EarlyTakeover;
  /** Runs only while the kernel engine serves listeners, because it wakes the thread often. */
  #takeoverTimer: NodeJS.Timeout | undefined;
  readonly #reporter: AgentReporter;
  readonly dns: DnsFeed;
  readonly #locator = new Locator();
  readonly #flowSync: FlowSync;
  readonly portFeed: PortFeed;
  readonly #unserved = new UnservedAddresses();
  readonly #moved = new MovedAddresses();
  readonly #pods = new PodNetwork();
  readonly #renewals: Renewals;
  #port: SteeringPort | null = null;
  #status: SteeringReport | null = null;
  #services: readonly KernelService[] = [];
  #sent = '';
  /** The addresses in the last view that was built for the agent. */
  #addresses: readonly SteeredAddress[] = [];
  readonly #releases: LeaseReleases;
  readonly #closing = new ClosingHandshake();
  readonly #orphanTimer = new OrphanTimer();
  #reconciledMs = -Infinity;
  #leaving = false;
  #areListenersClosing = false;
  #isClosed = false;

  constructor(options: SteeringOptions) {
    this.#options = options;
    this.#reporter = new AgentReporter({
      host: options.host,
      session: this.session,
      handicaps: this.handicaps,
      status: () => this.#status && this.#unserved.amend(this.#status),
      isLeaving: () => this.#leaving,
      pods: () => this.#pods.reach,
      hasPortOffset: this.#hasPortOffset,
      log: options.log,
    });
    this.#releases = new LeaseReleases(options, this.session);
    this.#flowSync = new FlowSync(options);
    this.portFeed = new PortFeed(options.publisher, options.start !== undefined && !this.#hasPortOffset, () =>
      this.reconcile(),
    );
    this.dns = new DnsFeed({ node: options.host.nodeId, ...options.listen }, options.dns, options.onAnswers);
    this.#renewals = new Renewals({
      ...options,
      session: this.session,
      renewable: () => this.#renewable(),
      send: (message) => this.#port?.send(message),
      onStatusChange: () => this.reconcile(),
    });
    this.#takeover = new EarlyTakeover({
      nodeId: options.host.nodeId,
      state: () => options.host.state,
      catchUp: () => options.host.read('linearizable'),
      nowMs: monotonicMs,
      keepAliveMs: (token) => this.#renewals.keepAlives.lastAckedMs(token),
      onTakeover: (addresses, untilMs) => {
        this.#port?.send({ type: 'stand-in', addresses, untilMs });
        options.log.info({ addresses }, 'steering: the holder is unresponsive; the kernel engine takes over early');
      },
    });
  }

  /** An agent runs until the node stops. Any lease may be that of a removed address, and a search would slow writes. */
  get isNeeded(): boolean {
    const { state } = this.#options.host;
    const { addresses, dns } = activeSteering(state);
    return this.#port !== null || addresses.length > 0 || dns !== null || state.leases.size > 0;
  }

  /** The plan depends on log time, which advances without a change notification. Returns a function that stops. */
  startPolling(): () => void {
    this.#renewals.start();
    return alignedInterval(STEERING_CHECK_MS, () => this.#poll());
  }

  /** The latest status of the steering agent, or null if it has not reported. */
  get status(): SteeringReport | null {
    return this.#status;
  }

  get longestStallMs(): number | null {
    return this.#renewals.keepAlives.longestStallMs;
  }

  /** Messages that explain why listeners with `engine: kernel` are not served on this node. Empty if all are served. */
  get listenerErrors(): string[] {
    return kernelListenerErrors(this.#services, this.#status);
  }

  /** False until the DNS server, if this node runs one, answers the ACME challenges of the last routing snapshot. */
  get servesChallenges(): boolean {
    const { start, host } = this.#options;
    return start === undefined || activeSteering(host.state).dns === null || this.dns.servesChallenges;
  }

  /** Returns this node's flow table for a kernel service, on behalf of a peer. */
  flowTable(service: string): Promise<FlowSyncResult> {
    return this.#flowSync.readLocal(this.#port, service);
  }

  locate(address: string): Promise<ClientRegion | null> {
    return this.#locator.locate(this.#port, address);
  }

  /** Brings the agent and the node's report in line with the state. Must be called after every relevant change. */
  reconcile(): void {
    const { host, start, isOpen, publisher } = this.#options;
    if (this.#isClosed || !isOpen() || start === undefined || clusterLevel(host.state) < commandLevel('steerer.report'))
      return;
    if (this.#port === null) {
      const { addresses, dns } = activeSteering(host.state);
      if (addresses.length === 0 && dns === null) return;
      this.#port = start((message) => this.#onAgentMessage(message));
    }
    this.#reconciledMs = performance.now();
    const isServing = this.#servesAddresses && isTrusted(host.state, host.nodeId);
    this.#services = isServing ? kernelServices(host.state, publisher.overlay, publisher.withheld) : [];
    this.#watchHolders(this.#services.length > 0 && !host.isRemoved);
    this.#unserved.update(host.state, this.#options);
    if (host.state.allocations.size > 0) void this.#pods.check(host.state);
    this.portFeed.update(this.#port, host.state);
    const view = this.#view();
    const text = JSON.stringify(view);
    if (text !== this.#sent) {
      this.#sent = text;
      this.#port.send({ type: 'view', view });
    }
    this.dns.update(this.#port, host.state);
    const tokens = new Set(ownLeases(host.state, this.#own()).map(({ token }) => token));
    // Renew a new lease immediately. The agent does not use it before then, because the grant may be stale.
    const known = new Set(this.#addresses.map(({ token }) => token));
    const isNew = view.addresses.some(({ token, task }) => task === 'hold' && !known.has(token));
    this.#addresses = view.addresses;
    const moved = this.#moved.due(view.addresses, performance.now());
    if (moved.length > 0) this.#options.publisher.addressesMoved(moved);
    this.#releases.retain(tokens);
    if (isNew) this.#renewals.renew();
    void this.#reporter.report();
  }

  /** Without addresses, only the DNS view is urgent. A new address is a change, which calls `reconcile` itself. */
  #poll(): void {
    const { state } = this.#options.host;
    const isRecent = performance.now() - this.#reconciledMs < STEERING_DNS_ONLY_CHECK_MS;
    const hasAddresses = this.#addresses.length + activeSteering(state).addresses.length > 0;
    if (this.#port !== null && isRecent && !hasAddresses) this.dns.update(this.#port, state);
    else this.reconcile();
  }

  /** Whether the node is about to stop. */
  get isLeaving(): boolean {
    return this.#leaving;
  }

  /** Hands all addresses over gracefully, and resolves when other nodes hold them or the deadline passes. */
  async leave(deadlineMs: number): Promise<void> {
    const { host } = this.#options;
    const names = ownLeases(host.state, this.#own()).map(({ name }) => name);
    this.#leaving = true;
    if (names.length === 0 && !this.hasAnycast) return;
    const endMs = performance.now() + deadlineMs;
    const isDone = (): boolean => !this.hasAnycast && names.every((name) => this.#isTaken(name));
    while (!isDone() && performance.now() < endMs) {
      await this.#reporter.report();
      this.reconcile();
      await pause(WITHDRAW_CHECK_MS);
    }
    await pause(NEIGHBOR_UPDATE_MS);
  }

  /**
   * Makes the agent turn away new connections to released addresses, so that clients retry at the new holder. Called
   * just before the listeners close.
   */
  async rejectNewConnections(): Promise<void> {
    if (this.#port === null) return;
    this.#areListenersClosing = true;
    this.reconcile();
    await this.#closing.rejectNewConnections(this.#port);
  }

  /** Waits until the kernel has sent the data of closed connections, which it cannot do without their addresses. */
  async flush(withinMs: number): Promise<void> {
    if (this.#port !== null && withinMs > 0) await this.#closing.flush(this.#port, withinMs);
  }

  /** Whether the node still holds an anycast address, in which case routers may still send it traffic. */
  get hasAnycast(): boolean {
    const anycast = activeSteering(this.#options.host.state).addresses.filter(({ mode }) => mode === 'anycast');
    const names = new Set(anycast.map(({ name }) => name));
    return this.#status?.addresses.some(({ name, held }) => held && names.has(name)) === true;
  }

  /**
   * Whether another node holds the lease and has renewed it, which it does just before adding the address to its
   * interface.
   */
  #isTaken(name: string): boolean {
    const lease = this.#options.host.state.leases.get(name);
    return lease !== undefined && lease.session !== this.session && lease.renewedMs > lease.grantedMs;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.portFeed.close();
    this.#watchHolders(false);
    const port = this.#port;
    this.#port = null;
    const [isRemoved] = await Promise.all([port?.close(), this.#renewals.close()]);
    // If an address may still be on an interface, let its lease expire instead of releasing it.
    if (isRemoved !== true) return;
    const { host, log } = this.#options;
    await host
      .proposeOwn({ type: 'steerer.leave', id: host.nodeId, session: this.session }, RENEW_EVERY_MS)
      .catch((error: unknown) => logFailure(log, error, 'cannot release the addresses; their leases will expire'));
  }

  #watchHolders(isNeeded: boolean): void {
    if (isNeeded) {
      this.#takeoverTimer ??= setInterval(() => void this.#takeover.check(), EARLY_TAKEOVER_CHECK_MS);
      return;
    }
    clearInterval(this.#takeoverTimer);
    this.#takeoverTimer = undefined;
  }

  get #hasPortOffset(): boolean {
    return this.#options.listen.portOffset !== 0;
  }

  get #servesAddresses(): boolean {
    return !this.#hasPortOffset && this.#options.accepts();
  }

  #own(): LocalNode {
    const { host, ready, isDelayed } = this.#options;
    const leaving = this.#leaving || host.isRemoved;
    const successors = this.#options.successors();
    const handover = successors.length > 0 ? { successors, canRelease: host.status().quorum } : undefined;
    const takesOrphans = !leaving && this.#orphanTimer.isDue(host) && handover === undefined;
    const own = { nodeId: host.nodeId, session: this.session, returned: this.#releases.released, isDelayed, handover };
    const shutdown = { leaving, areListenersClosing: this.#areListenersClosing };
    const lacksPods = this.#pods.reach === 'unreached' && host.status().quorum;
    return { ...own, ...shutdown, ready: ready(), lacksPods, takesOrphans, leaseStatuses: this.#renewals.statuses };
  }

  #view(): SteeringView {
    const { host, peers, tls, accepts } = this.#options;
    const secure = tls();
    const scheme = secure === null ? 'http' : 'https';
    const { renewalSocket } = this.#renewals.keepAlives;
    const isAlive = (id: string): boolean => host.state.members.get(id)?.alive === true;
    return {
      node: host.nodeId,
      session: this.session,
      addresses: this.#servesAddresses ? this.#unserved.restrict(steeredAddresses(host.state, this.#own())) : [],
      peers: peers().flatMap(({ id, api }) => (isAlive(id) ? [{ id, url: `${scheme}://${api}` }] : [])),
      needsGate: activeSteering(host.state).leaseMs < LEASE_DEFAULT_MS,
      hasQuorum: host.status().quorum,
      ca: secure?.ca ?? [],
      bgp: accepts() ? steeredBgp(host.state, host.nodeId) : null,
      services: this.#services,
      ...(renewalSocket === null ? {} : { renewalSocket }),
    };
  }

  #onAgentMessage(message: FromSteering): void {
    if (message.type === 'closed') return this.#closing.onClosed();
    if (message.type === 'flushed') return this.#closing.onFlushed();
    if (message.type === 'ports-applied') return this.portFeed.onApplied(message.id, message.canDivert);
    if (message.type === 'challenges-served') return this.dns.onChallengesServed(message.id);
    if (message.type === 'located') return this.#locator.onLocated(message.id, message.region);
    if (message.type === 'recalled') return this.#flowSync.onAgentResponse(message.id, message.memory);
    if (message.type === 'ask') return void this.#fetchPeerFlows(message);
    if (message.type === 'released') return void this.#releases.release(message.token, message.link);
    for (const problem of newProblems(this.#status, message)) this.#options.log.warn(`steering: ${problem}`);
    this.#status = message;
    void this.#reporter.report();
  }

  async #fetchPeerFlows({ id, node, service }: Extract<FromSteering, { type: 'ask' }>): Promise<void> {
    const memory = await this.#flowSync.fetchFromPeer(node, service);
    this.#port?.send({ type: 'answer', id, memory });
  }

  #renewable(): Renewable {
    if (this.#port === null || this.#status?.isUnresponsive === true || !this.#options.accepts())
      return { leases: [], unleased: [] };
    const { state } = this.#options.host;
    const own = this.#own();
    const leases = renewableLeases(state, own);
    const anycast = this.#addresses.some(({ mode }) => mode === 'anycast') && anycastTask(state, own) !== 'none';
    const orphans = this.#addresses.some(({ isOrphan }) => isOrphan);
    return { leases, unleased: [...(anycast ? [0] : []), ...(orphans ? [ORPHAN_TOKEN] : [])] };
  }
}
