/**
 * The node's steering controller: sends the steering agent the addresses that it should hold, renews their leases, and
 * reports the agent's status to the cluster. The agent is started once an address or a DNS zone is configured.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import {
  type ClientRegion,
  FlotillaError,
  type FlowSyncResult,
  type FromSteering,
  type KernelService,
  ORPHAN_TOKEN,
  parseHostPort,
  type StartSteering,
  type SteeredAddress,
  type SteeringPort,
  type SteeringReport,
  type SteeringView,
} from '@flotilla/shared';
import { alignedInterval, logFailure } from '@flotilla/shared/runtime';
import { LEASE_DEFAULT_MS } from '@flotilla/shared/schema';
import { INCARNATION_BYTES } from '../../limits.ts';
import type { NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import { AgentRequests } from './agent-requests.ts';
import {
  EARLY_TAKEOVER_CHECK_MS,
  FLOW_SYNC_TIMEOUT_MS,
  HANDSHAKE_GRACE_MS,
  LOCATE_TIMEOUT_MS,
  NEIGHBOR_UPDATE_MS,
  RENEW_EVERY_MS,
  STEERING_CHECK_MS,
  STEERING_CLOSING_MAX_MS,
  STEERING_DNS_ONLY_CHECK_MS,
  WITHDRAW_CHECK_MS,
} from './limits.ts';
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
import { DnsFeed } from './dns/feed.ts';
import { EarlyTakeover } from './early-takeover.ts';
import { fetchPeerFlows } from './flow-sync.ts';
import { monotonicMs } from './keep-alive/link.ts';
import { kernelServices } from './kernel-services.ts';
import { LeaseReleases } from './lease-releases.ts';
import { MovedAddresses } from './moved-addresses.ts';
import { OrphanTimer } from './orphan-timer.ts';
import { PodNetwork } from './pod-network.ts';
import { PortFeed } from './port-feed.ts';
import { type Renewable, Renewals } from './renewals.ts';
import { UnservedAddresses } from './unserved-address-tracker.ts';

export class Steering {
  readonly session = randomBytes(INCARNATION_BYTES).toString('hex');
  readonly handicaps: Handicaps = { unreachable: [], lackingCount: 0 };
  readonly #node: NodeServices;
  readonly #member: Member;
  /** Undefined if this node runs no agent. */
  readonly #start: StartSteering | undefined;
  readonly #takeover: EarlyTakeover;
  /** Runs only while the kernel engine serves listeners, because it wakes the thread often. */
  #takeoverTimer: NodeJS.Timeout | undefined;
  readonly #reporter: AgentReporter;
  readonly dns: DnsFeed;
  readonly #requests = new AgentRequests();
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
  readonly #orphanTimer = new OrphanTimer();
  #reconciledMs = -Infinity;
  #leaving = false;
  #areListenersClosing = false;
  #isClosed = false;

  constructor(node: NodeServices, member: Member) {
    const { settings, log } = node;
    const { host } = member;
    this.#node = node;
    this.#member = member;
    this.#start = settings.witness === true ? undefined : node.links.steering;
    this.#reporter = new AgentReporter({
      host,
      session: this.session,
      handicaps: this.handicaps,
      status: () => this.#status && this.#unserved.amend(this.#status),
      isLeaving: () => this.#leaving,
      pods: () => this.#pods.reach,
      hasPortOffset: this.#hasPortOffset,
      log,
    });
    this.#releases = new LeaseReleases(host, this.session, log);
    const holdsAddresses = this.#start !== undefined && !this.#hasPortOffset;
    this.portFeed = new PortFeed(node.publisher, holdsAddresses, () => this.reconcile());
    this.dns = new DnsFeed(node, member);
    const apiPort = settings.apiListen.port || (parseHostPort(member.options.api)?.port ?? 0);
    this.#renewals = new Renewals({
      host,
      log,
      keepAlive: {
        privateKey: node.identity.privateKey,
        listen: { ...settings.apiListen, port: apiPort },
        isCaughtUp: () => member.tasks.caughtUp,
      },
      session: this.session,
      renewable: () => this.#renewable(),
      send: (message) => this.#port?.send(message),
      onStatusChange: () => this.reconcile(),
    });
    this.#takeover = new EarlyTakeover({
      nodeId: host.nodeId,
      state: () => host.state,
      catchUp: () => host.read('linearizable'),
      nowMs: monotonicMs,
      keepAliveMs: (token) => this.#renewals.keepAlives.lastAckedMs(token),
      onTakeover: (addresses, untilMs) => {
        this.#port?.send({ type: 'stand-in', addresses, untilMs });
        log.info({ addresses }, 'steering: the holder is unresponsive; the kernel engine takes over early');
      },
    });
  }

  /** An agent runs until the node stops. Any lease may be that of a removed address, and a search would slow writes. */
  get isNeeded(): boolean {
    const { state } = this.#member.host;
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
    return (
      this.#start === undefined || activeSteering(this.#member.host.state).dns === null || this.dns.servesChallenges
    );
  }

  /** Returns this node's flow table for a kernel service, on behalf of a peer. */
  async flowTable(service: string): Promise<FlowSyncResult> {
    if (this.#port === null) return 'none';
    const request = { type: 'recall', id: this.#requests.nextId(), service } as const;
    return (await this.#requests.send(this.#port, request, FLOW_SYNC_TIMEOUT_MS))?.memory ?? 'silent';
  }

  /** Asks the agent for the region of a client, so that `explain` shows what the DNS server really does. */
  async locate(address: string): Promise<ClientRegion | null> {
    const request = { type: 'locate', id: this.#requests.nextId(), address } as const;
    const response = this.#port && (await this.#requests.send(this.#port, request, LOCATE_TIMEOUT_MS));
    if (response === null) throw new FlotillaError('CONFLICT', 'the DNS server of this node does not respond');
    return response.region;
  }

  /** Brings the agent and the node's report in line with the state. Must be called after every relevant change. */
  reconcile(): void {
    const { host, opened } = this.#member;
    const { publisher, settings, log } = this.#node;
    const start = this.#start;
    if (this.#isClosed || !opened || start === undefined) return;
    if (this.#port === null) {
      const { addresses, dns } = activeSteering(host.state);
      if (addresses.length === 0 && dns === null) return;
      this.#port = start((message) => this.#onAgentMessage(message));
    }
    this.#reconciledMs = performance.now();
    const isServing = this.#servesAddresses && isTrusted(host.state, host.nodeId);
    this.#services = isServing ? kernelServices(host.state, publisher.overlay, publisher.withheld) : [];
    this.#watchHolders(this.#services.length > 0 && !host.isRemoved);
    this.#unserved.update(host.state, { listen: settings, log });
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
    if (moved.length > 0) publisher.addressesMoved(moved);
    this.#releases.retain(tokens);
    if (isNew) this.#renewals.renew();
    void this.#reporter.report();
  }

  /** Without addresses, only the DNS view is urgent. A new address is a change, which calls `reconcile` itself. */
  #poll(): void {
    const { state } = this.#member.host;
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
    const { host } = this.#member;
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
    await this.#requests.send(this.#port, { type: 'closing' }, STEERING_CLOSING_MAX_MS);
    // TCP handshakes may still be in progress.
    await pause(HANDSHAKE_GRACE_MS);
  }

  /** Waits until the kernel has sent the data of closed connections, which it cannot do without their addresses. */
  async flush(withinMs: number): Promise<void> {
    if (this.#port !== null && withinMs > 0) await this.#requests.send(this.#port, { type: 'flush' }, withinMs);
  }

  /** Whether the node still holds an anycast address, in which case routers may still send it traffic. */
  get hasAnycast(): boolean {
    const anycast = activeSteering(this.#member.host.state).addresses.filter(({ mode }) => mode === 'anycast');
    const names = new Set(anycast.map(({ name }) => name));
    return this.#status?.addresses.some(({ name, held }) => held && names.has(name)) === true;
  }

  /**
   * Whether another node holds the lease and has renewed it, which it does just before adding the address to its
   * interface.
   */
  #isTaken(name: string): boolean {
    const lease = this.#member.host.state.leases.get(name);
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
    const { host } = this.#member;
    const { log } = this.#node;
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
    return this.#node.settings.portOffset !== 0;
  }

  get #servesAddresses(): boolean {
    return !this.#hasPortOffset && this.#member.feed.accepts;
  }

  #own(): LocalNode {
    const { host, work } = this.#member;
    const isDelayed = (lease: string): boolean => this.#member.service('takeoverDelays').remainingMs(lease) > 0;
    const leaving = this.#leaving || host.isRemoved;
    const { successors } = work;
    const handover = successors.length > 0 ? { successors, canRelease: host.status().quorum } : undefined;
    const takesOrphans = !leaving && this.#orphanTimer.isDue(host) && handover === undefined;
    const own = { nodeId: host.nodeId, session: this.session, returned: this.#releases.released, isDelayed, handover };
    const shutdown = { leaving, areListenersClosing: this.#areListenersClosing };
    const lacksPods = this.#pods.reach === 'unreached' && host.status().quorum;
    const { ready } = this.#node.status.traffic();
    return { ...own, ...shutdown, ready, lacksPods, takesOrphans, leaseStatuses: this.#renewals.statuses };
  }

  #view(): SteeringView {
    const { host, feed } = this.#member;
    const urlOf = (id: string, api: string): string => `${this.#node.tls(id) === null ? 'http' : 'https'}://${api}`;
    const { renewalSocket } = this.#renewals.keepAlives;
    const isAlive = (id: string): boolean => host.state.members.get(id)?.alive === true;
    return {
      node: host.nodeId,
      session: this.session,
      addresses: this.#servesAddresses ? this.#unserved.restrict(steeredAddresses(host.state, this.#own())) : [],
      peers: this.#member.peerApis().flatMap(({ id, api }) => (isAlive(id) ? [{ id, url: urlOf(id, api) }] : [])),
      needsGate: activeSteering(host.state).leaseMs < LEASE_DEFAULT_MS,
      hasQuorum: host.status().quorum,
      ca: this.#node.tls(null)?.ca ?? [],
      bgp: feed.accepts ? steeredBgp(host.state, host.nodeId) : null,
      services: this.#services,
      ...(renewalSocket === null ? {} : { renewalSocket }),
    };
  }

  #onAgentMessage(message: FromSteering): void {
    if (message.type === 'ports-applied') return this.portFeed.onApplied(message.id, message.canDivert);
    if (message.type === 'challenges-served') return this.dns.onChallengesServed(message.id);
    if (message.type === 'ask') return void this.#fetchPeerFlows(message);
    if (message.type === 'released') return void this.#releases.release(message.token, message.link);
    if (message.type !== 'status') return this.#requests.onResponse(message);
    for (const problem of newProblems(this.#status, message)) this.#node.log.warn(`steering: ${problem}`);
    this.#status = message;
    void this.#reporter.report();
  }

  async #fetchPeerFlows({ id, node, service }: Extract<FromSteering, { type: 'ask' }>): Promise<void> {
    const memory = await fetchPeerFlows(this.#node.api, this.#member.host.state, node, service);
    this.#port?.send({ type: 'answer', id, memory });
  }

  #renewable(): Renewable {
    if (this.#port === null || this.#status?.isUnresponsive === true || !this.#member.feed.accepts)
      return { leases: [], unleased: [] };
    const { state } = this.#member.host;
    const own = this.#own();
    const leases = renewableLeases(state, own);
    const anycast = this.#addresses.some(({ mode }) => mode === 'anycast') && anycastTask(state, own) !== 'none';
    const orphans = this.#addresses.some(({ isOrphan }) => isOrphan);
    return { leases, unleased: [...(anycast ? [0] : []), ...(orphans ? [ORPHAN_TOKEN] : [])] };
  }
}
