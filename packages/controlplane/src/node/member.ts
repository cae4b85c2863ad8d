/**
 * This node as a member of its cluster, from the moment its log store is open until it stops. Passes the changes of the replicated
 * state to the proxy threads, to watchers and to the hooks of the features.
 */
import type { Index } from '@flotilla/raft';
import type { HostPort, ProxyStats, RemovedNames, RoutingSnapshot } from '@flotilla/shared';
import { alignedInterval, type Logger } from '@flotilla/shared/runtime';
import { ClusterHost, nameOf } from '../host/cluster-host.ts';
import type { WatchHub } from '../host/watch-hub.ts';
import type { ControlSettings } from '../ports.ts';
import { Feed } from '../publish/feed.ts';
import { LocalDrain } from '../publish/local-drain.ts';
import type { Publisher } from '../publish/publisher.ts';
import type { TlsFor } from '../rpc/node-tls.ts';
import { Peers } from '../rpc/peers.ts';
import { CertificateOpener } from '../secrets/certificate-opener.ts';
import type { Sealing } from '../secrets/seal-draft.ts';
import { SecretOpener } from '../secrets/secret-opener.ts';
import { isFullMesh } from '../state/full-mesh.ts';
import { type Changes, clusterLevel } from '../state-machine/index.ts';
import type { EventList } from '../views/events.ts';
import { storeErrorText } from '../views/store-error.ts';
import { watchEvents } from '../views/watch-events.ts';
import { pacesLearners, peerAddresses } from './address-book.ts';
import type { Opened } from './boot.ts';
import { probeCommit } from './commit-probe.ts';
import { gateHooks } from './gate/index.ts';
import { LeaderTasks } from './leader-tasks.ts';
import { LearnerFlush } from './learner-flush.ts';
import type { MemberHooks, MemberServices, NodeConditions } from './member-hooks.ts';
import { NodeTasks } from './node-tasks.ts';
import { ownDrain } from './own-drain.ts';
import { WORK_CHECK_MS, WorkMonitor } from './work-monitor.ts';

export interface MemberOptions extends Opened {
  readonly settings: ControlSettings;
  /** The advertised address of this node's API. */
  readonly api: string;
  readonly log: Logger;
  readonly publisher: Publisher;
  readonly watch: WatchHub;
  readonly events: EventList;
  readonly sealing: Sealing;
  readonly tls: TlsFor;
  /** Creates the hooks of all features. Called by the constructor, so it must not use `tasks` or `leaderTasks` yet. */
  readonly attach: (member: Member) => readonly MemberHooks[];
  readonly onWorkload: ClusterHost['onWorkload'];
  readonly onHalt: (error: unknown) => void;
}

export class Member {
  readonly options: MemberOptions;
  readonly host: ClusterHost;
  readonly certificates: CertificateOpener;
  readonly feed: Feed;
  readonly peers: Peers;
  readonly work: WorkMonitor;
  readonly hooks: readonly MemberHooks[];
  readonly tasks: NodeTasks;
  readonly leaderTasks: LeaderTasks;
  readonly #services: Partial<MemberServices> = {};
  /** Few features have this hook, and each poll and round calls it. */
  readonly #conditions: readonly (() => NodeConditions)[];
  readonly #drain: LocalDrain;
  readonly #stopWorkChecks: () => void;
  /** Raft addresses by replica, as learned from a join response or from other members. */
  #learnedAddresses: ReadonlyMap<string, HostPort>;
  /** The highest index that was known to be committed when this node started. */
  readonly #recoveredCommit: Index;
  /** True once the snapshot on disk has been loaded. */
  #restored = false;
  readonly learnerFlush = new LearnerFlush(() => this.host.raft.flushLearners());
  /** The feature level at which the peers were last set. */
  #connectedLevel = 0;
  #isProbing = false;

  constructor(options: MemberOptions) {
    this.options = options;
    const { raft, machine, settings, log, publisher } = options;
    const { hard, snapshot } = options.recovered;
    this.#recoveredCommit = Math.max(hard.commit, snapshot?.index ?? 0);
    this.#learnedAddresses = options.learnedAddresses;
    const host = (this.host = new ClusterHost(raft, machine, settings.nodeId));
    host.onWorkload = options.onWorkload;
    this.certificates = new CertificateOpener(options.sealing.keyring, (message) => log.error(message));
    const onSnapshot = (routing: RoutingSnapshot, removed?: RemovedNames): void => {
      for (const hooks of this.hooks) hooks.onRouting?.(routing, removed);
    };
    const secrets = new SecretOpener(options.sealing.keyring, (message) => log.error(message));
    this.feed = new Feed({ state: () => machine.state, publisher, opener: this.certificates, secrets, onSnapshot });
    this.peers = new Peers(
      () => this.peerApis(),
      options.tls,
      () => isFullMesh(host.state) || host.status().role === 'leader',
    );
    this.work = new WorkMonitor({
      status: () => host.status(),
      peers: () => this.peerApis().map(({ id }) => [id, this.peers.view(id)]),
      wasReady: (id) => host.state.members.get(id)?.ready === true,
    });
    this.#drain = new LocalDrain(publisher);
    const hooks = (this.hooks = [gateHooks(this), ...options.attach(this)]);
    this.#conditions = hooks.flatMap(({ conditions }) => conditions ?? []);
    this.tasks = new NodeTasks({ host, hooks, log, onRound: () => this.#onRound() });
    this.leaderTasks = new LeaderTasks({ host, hooks, log });
    // After a stall of this thread, the leader's heartbeats are still in the sockets. They must be read first.
    this.#stopWorkChecks = alignedInterval(WORK_CHECK_MS, () => void setImmediate(() => this.#checkWork()));
    this.#subscribe();
  }

  async open(): Promise<void> {
    this.#connect();
    await this.host.raft.open();
    this.#restored = true;
    this.#connect();
    this.options.watch.reset(this.host.state.meta.index);
    this.#openFeed();
    for (const hooks of this.hooks) hooks.start?.();
    this.tasks.run();
  }

  /** Shares an object with routes, metrics and the features that are listed later. */
  provide<K extends keyof MemberServices>(name: K, service: MemberServices[K]): void {
    this.#services[name] = service;
  }

  service<K extends keyof MemberServices>(name: K): MemberServices[K] {
    const service = this.#services[name];
    if (service === undefined)
      throw new Error(`no feature has provided "${name}" yet: check the order of the features`);
    return service as MemberServices[K];
  }

  /** For a service of a feature that is listed later, or that may be missing. */
  optionalService<K extends keyof MemberServices>(name: K): MemberServices[K] | undefined {
    return this.#services[name];
  }

  /** True once the state includes everything that this node knows to be committed. Until then it must not be served. */
  get opened(): boolean {
    return this.feed.opened;
  }

  /** True if the disk had no committed entries, so that the state has to come from the cluster. */
  get blank(): boolean {
    return this.#recoveredCommit === 0;
  }

  /** Describes what the member is waiting for before it opens. */
  get progress(): string {
    if (!this.blank) return 'reading the state';
    const error = storeErrorText(this.host.status().store);
    return (
      this.conditions().quarantine || `has not caught up with the cluster since it started${error ? `; ${error}` : ''}`
    );
  }

  /** Combines the conditions of all features. */
  conditions(): Required<NodeConditions> {
    const all = this.#conditions.map((read) => read());
    return {
      notFound: () => all.flatMap(({ notFound }) => notFound?.() ?? []),
      listenerErrors: all.flatMap(({ listenerErrors }) => listenerErrors ?? []),
      stopping: all.some(({ stopping }) => stopping),
      removed: all.some(({ removed }) => removed),
      quarantine: all.find(({ quarantine }) => quarantine)?.quarantine ?? '',
      drain: all.find(({ drain }) => drain)?.drain ?? null,
    };
  }

  /** Counters of traffic that does not pass through the proxy threads. */
  trafficStats(): ProxyStats[] {
    return this.hooks.flatMap((hooks) => hooks.trafficStats?.() ?? []);
  }

  /** The other members that have announced an API address. */
  peerApis(): { id: string; api: string }[] {
    const { state, nodeId } = this.host;
    return [...state.members.entries()].flatMap(([id, { api }]) => (id === nodeId || api === '' ? [] : [{ id, api }]));
  }

  /** Connects to replicas at addresses that the replicated state does not have yet. */
  learnAddresses(addresses: Iterable<readonly [replica: string, address: HostPort]>): void {
    this.#learnedAddresses = new Map([...this.options.learnedAddresses, ...addresses]);
    this.#connect();
  }

  /** Makes the proxy threads follow the current drain of this node, if there is one. */
  reconcileDrain(): void {
    if (!this.feed.opened) return;
    const { state, nodeId } = this.host;
    this.#drain.follow(this.conditions().drain ?? ownDrain(state, nodeId), state.meta.logTimeMs);
  }

  async close(): Promise<void> {
    for (const hooks of this.hooks) if (hooks.stop !== undefined) await hooks.stop();
    this.#stopWorkChecks();
    this.leaderTasks.close();
    this.tasks.close();
    for (const hooks of this.hooks.toReversed()) hooks.close?.();
    this.peers.close();
    // Without a connected peer there is no node to transfer leadership to.
    await this.host.raft.close({ transfer: this.host.status().linked.length > 0 });
  }

  #subscribe(): void {
    const { raft, machine } = this.host;
    const { watch, onHalt } = this.options;
    machine.onApplied(({ index, changes, restored }) => {
      if (restored) this.#onRestore(index);
      else this.#onChange(index, changes);
    });
    raft.on('applied', () => this.#openFeed());
    raft.on('checkpoint', (checkpoint) => this.host.noteCheckpoint(checkpoint));
    raft.on('applied', () => {
      if (clusterLevel(machine.state) !== this.#connectedLevel) this.#connect();
    });
    raft.on('conf', () => this.#connect());
    raft.on('role', ({ leader, term }) => {
      const id = leader === null ? null : nameOf(leader);
      watch.noticed({ type: 'leader', data: { id, term } }, raft.status().lastIndex);
      if (leader !== null) this.tasks.run();
      this.leaderTasks.run();
    });
    raft.on('halt', (error) => onHalt(error));
  }

  /** A snapshot from another node has replaced the state, so anything may have changed. */
  #onRestore(index: Index): void {
    this.options.watch.reset(index);
    this.options.events.restored(this.host.state);
    this.feed.replaced();
    this.#publishPins();
    this.#connect();
    this.reconcileDrain();
    for (const hooks of this.hooks) hooks.onRestore?.();
  }

  #onChange(index: Index, changes: Changes): void {
    const { watch, events } = this.options;
    events.follow(changes, this.host.state);
    this.feed.changed(changes);
    this.learnerFlush.changed(changes, this.host.state);
    this.#publishPins();
    const ofFeatures = this.hooks.flatMap((hooks) => hooks.watchEvents?.(changes) ?? []);
    watch.applied(index, watchEvents(this.host.state, changes, ofFeatures), this.host.state.meta.logTimeMs);
    if (changes.members.length > 0) {
      this.#connect();
      // Fetch the status of new and replaced members at once.
      void this.peers.refresh(changes.members);
    }
    if (changes.drains.includes(this.host.nodeId)) this.reconcileDrain();
    if (affectsReadiness(changes)) this.tasks.run();
    for (const hooks of this.hooks) hooks.onChange?.(changes);
    // The new configuration may have work for the leader, such as a DNS name to resolve.
    if (changes.revision && changes.config) this.leaderTasks.run();
  }

  #checkWork(): void {
    this.work.update(performance.now());
    if (this.work.condition !== 'working') for (const hooks of this.hooks) hooks.onNotWorking?.();
    if (this.work.candidates.length > 0 && !this.#isProbing) void this.#confirmSuccessors();
  }

  async #confirmSuccessors(): Promise<void> {
    this.#isProbing = true;
    const commits = await probeCommit(this, this.work.candidates, this.options.log);
    this.#isProbing = false;
    if (commits && this.work.confirm()) for (const hooks of this.hooks) hooks.onNotWorking?.();
  }

  #onRound(): void {
    const { nodeId, state } = this.host;
    this.options.events.checkQuorum(this.host.status().quorum, { nodeId, state, nowMs: performance.now() });
    this.#openFeed();
  }

  #openFeed(): void {
    if (this.feed.opened || !this.#isComplete()) return;
    if (this.hooks.some((hooks) => hooks.prepareRouting?.() === false)) return;
    // Pins go first, so that no request of a known session finds an empty table.
    this.options.publisher.setPins(this.host.state.pins.memory);
    this.feed.open();
    this.reconcileDrain();
    this.tasks.run();
  }

  /** A partly replayed state would lack acknowledged changes, and an empty disk says nothing about the cluster. */
  #isComplete(): boolean {
    if (!this.#restored || this.host.state.meta.index < this.#recoveredCommit) return false;
    return !this.blank || this.tasks.caughtUp;
  }

  /** Until the state is complete, the proxy threads keep the pin table that they have. */
  #publishPins(): void {
    if (this.feed.opened) this.options.publisher.setPins(this.host.state.pins.memory);
  }

  #connect(): void {
    const { raft, state } = this.host;
    const { conf } = raft.status();
    const { peers } = this.options.settings;
    this.#connectedLevel = clusterLevel(state);
    const sources = { self: raft.replica, conf, state, learnedAddresses: this.#learnedAddresses, peers };
    raft.setPeers(peerAddresses(sources), { paceLearners: pacesLearners(sources) });
  }
}

/** Whether the changes can affect the readiness of any node. */
export function affectsReadiness({ drains, members, isolated, verdicts }: Changes): boolean {
  return drains.length + members.length + isolated.length + verdicts.length > 0;
}
