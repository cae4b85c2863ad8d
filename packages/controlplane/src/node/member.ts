/**
 * This node as a member of its cluster: from the moment its store is open until it stops. Wires the raft node and the
 * state machine to what follows them: publishing, probes, duties, watchers.
 */
import type { Index } from '@flotilla/raft';
import { errorText, type RemovedNames, type RoutingSnapshot, type StartSteering } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { WatchHub } from '../host/watch-hub.ts';
import { Observer } from '../features/health/observer.ts';
import { Overlay } from '../features/health/overlay.ts';
import type { Prober } from '../features/health/prober.ts';
import { probeTargets } from '../features/health/target.ts';
import { featureLevel, outlierRepeatMs } from '../limits.ts';
import { PinBroker } from '../features/sessions/pin-broker.ts';
import type { ControlSettings, HostPort } from '../ports.ts';
import { Feed } from '../publish/feed.ts';
import type { Publisher } from '../publish/publisher.ts';
import { CertificateOpener } from '../secrets/certificate-opener.ts';
import type { Sealing } from '../secrets/seal-draft.ts';
import { type Changes, clusterLevel, commandLevel } from '../state-machine/index.ts';
import { peerAddresses } from './address-book.ts';
import type { Opened } from './boot.ts';
import type { EventList } from '../views/events.ts';
import { announceChanges } from '../views/watch-events.ts';
import { LocalDns, servedAddresses } from '../features/steering/dns/local.ts';
import { OwnDrain } from '../features/membership/drain.ts';
import { Healing } from '../features/membership/healing.ts';
import { ClusterHost, nameOf } from '../host/cluster-host.ts';
import { LeaderDuties } from './leader-tasks.ts';
import { NodeDuties } from './node-tasks.ts';
import type { MemberCall } from '../rpc/peer-client.ts';
import { parseHostPort } from '../rpc/host-port.ts';
import type { NodeIdentity } from '../rpc/node-identity.ts';
import type { NodeTls } from '../rpc/node-tls.ts';
import { Peers } from '../rpc/peers.ts';
import type { ReadyView, TrafficView } from '../views/readiness.ts';
import { storeFaultText } from '../views/store-error.ts';
import { Removal } from '../features/membership/removal.ts';
import { LeaseWatch } from '../features/locks/expiry-timer.ts';
import { Search } from '../features/membership/cluster-search.ts';
import { Steering } from '../features/steering/steering.ts';

/** What the session asks about the node that it belongs to. */
export interface OwnView {
  ready(): ReadyView;
  /** Whether it should get clients. */
  traffic(): TrafficView;
  /** Open client connections. */
  readonly connections: number;
  readonly nodeTls: NodeTls | null;
  askMember(id: string, call: MemberCall): Promise<unknown>;
}

export interface SessionOptions extends Opened {
  readonly settings: ControlSettings;
  readonly api: string;
  readonly log: Logger;
  readonly publisher: Publisher;
  readonly prober: Prober;
  readonly watch: WatchHub;
  readonly events: EventList;
  readonly own: OwnView;
  readonly sealing: Sealing;
  /** By which this node's calls to others are known. */
  readonly identity: NodeIdentity;
  readonly startSteering: StartSteering | undefined;
  readonly onLongWork: (isActive: boolean) => void;
  readonly onPinsSkipped: (count: number) => void;
  readonly onHalt: (error: unknown) => void;
  /** Ends all threads of this node and starts them again. */
  readonly onRestart: () => void;
}

export class Session {
  readonly host: ClusterHost;
  readonly feed: Feed;
  readonly peers: Peers;
  readonly observer: Observer;
  readonly duties: NodeDuties;
  readonly pins: PinBroker;
  readonly search: Search;
  readonly healing: Healing;
  readonly removal: Removal;
  readonly steering: Steering;
  readonly #leaseWatch: LeaseWatch;
  readonly #options: SessionOptions;
  readonly #leaderDuties: LeaderDuties;
  readonly #overlay: Overlay;
  readonly #ownDrain: OwnDrain;
  readonly #outliers = new Map<string, number>();
  /** By replica: what a join told, or a member that was asked where the others are. */
  #told: ReadonlyMap<string, HostPort>;
  /** What was committed for certain when this node started. */
  readonly #recoveredCommit: Index;
  /** The snapshot on the disk is the state. */
  #restored = false;

  constructor(options: SessionOptions) {
    this.#options = options;
    const { raft, machine, settings, api, raftAddress, log, publisher, prober, own } = options;
    const { hard, snapshot } = options.recovered;
    this.#recoveredCommit = Math.max(hard.commit, snapshot?.index ?? 0);
    this.#told = options.told;
    const host = (this.host = new ClusterHost(raft, machine, settings.nodeId));
    host.onLongWork = options.onLongWork;
    const opener = new CertificateOpener(options.sealing.keyring, (fault) => log.error(fault));
    const onSnapshot = ({ pools }: RoutingSnapshot, removed?: RemovedNames): void => {
      const replaced = removed && [...removed.pools, ...pools.map(({ name }) => name)];
      if (settings.witness !== true) prober.setTargets(probeTargets(pools, opener), replaced);
    };
    this.feed = new Feed({ state: () => machine.state, publisher, opener, onSnapshot });
    this.peers = new Peers(
      () => this.#others(),
      () => own.nodeTls,
    );
    this.#overlay = new Overlay(prober, publisher);
    this.#ownDrain = new OwnDrain(publisher);
    this.observer = new Observer({
      prober,
      propose: (observations) =>
        host.proposeOwn({ type: 'observe', node: settings.nodeId, incarnation: host.incarnation, observations }),
      quiet: () => !this.opened || host.status().leader === null || !host.state.members.has(settings.nodeId),
    });
    this.pins = new PinBroker({
      propose: (items) => host.propose({ type: 'pins.put', items }),
      quiet: () => host.status().leader === null || clusterLevel(host.state) < commandLevel('pins.put'),
      onSkipped: options.onPinsSkipped,
    });
    const ready = () => own.ready();
    const onRound = (): void => this.#look();
    const { version, featureLevel: level = featureLevel } = settings;
    const facts = { raft: raftAddress, api, version, featureLevel: level };
    this.duties = new NodeDuties({
      host,
      facts,
      later: { callKey: options.identity.publicKey, publicAddresses: servedAddresses(settings) },
      ready,
      log,
      onRound,
    });
    const self = () => ({ connections: own.connections, drained: publisher.drained });
    this.#leaderDuties = new LeaderDuties({
      host,
      peers: this.peers,
      self,
      seedConfig: settings.seedConfig,
      sealing: options.sealing,
      forgetAfterMs: settings.forgetAfterMs ?? 0,
      log,
    });
    this.search = new Search({
      contacts: options.contacts,
      isLost: () => !this.duties.caughtUp && host.status().leader === null,
      ownAddress: raftAddress,
      join: settings.join,
      joinToken: settings.joinToken ?? null,
      tls: () => own.nodeTls,
      onFound: (places) => {
        this.#told = new Map([...options.told, ...places]);
        this.#connect();
      },
      log,
    });
    this.healing = new Healing({
      host,
      dataDir: settings.dataDir,
      initialConf: options.recovered.initialConf,
      successor: options.successor,
      membersBy: options.membersBy,
      isOpen: () => this.opened,
      restart: options.onRestart,
      log,
    });
    this.removal = new Removal({
      host,
      contacts: options.contacts,
      membersBy: options.membersBy,
      caughtUp: () => this.duties.caughtUp,
      isBetween: () => this.blank || this.healing.text !== '',
      drained: () => publisher.drained,
      onChange: (accepts) => {
        this.#followOwnDrain();
        this.feed.accept(accepts);
      },
      log,
    });
    this.steering = this.#createSteering();
    this.#leaseWatch = new LeaseWatch(host, log);
    this.#subscribe();
  }

  async open(): Promise<void> {
    const { raft } = this.host;
    this.#connect();
    await raft.open();
    this.#restored = true;
    this.#connect();
    this.#options.watch.reset(this.host.state.meta.index);
    this.#openFeed();
    if (this.#options.settings.witness !== true) this.observer.start();
    this.duties.run();
  }

  /** A proxy thread saw a backend fail again and again; the cluster decides what that means. */
  outlier(pool: string, backend: string): void {
    const key = `${pool}/${backend}`;
    const nowMs = performance.now();
    if (nowMs - (this.#outliers.get(key) ?? -Infinity) < outlierRepeatMs) return;
    this.#outliers.set(key, nowMs);
    const { host } = this;
    host.proposeOwn({ type: 'outlier.propose', pool, backend, node: host.nodeId }).catch((error: unknown) => {
      this.#options.log.debug({ pool, backend, reason: errorText(error) }, 'cannot propose an ejection yet');
    });
  }

  /** The state is as new as this node can know by itself. Before that nobody may see it. */
  get opened(): boolean {
    return this.feed.opened;
  }

  /** The disk holds nothing that was committed: the state comes from the cluster. */
  get blank(): boolean {
    return this.#recoveredCommit === 0;
  }

  /** What it still waits for, for people. */
  get progress(): string {
    if (!this.blank) return 'reading the state';
    const fault = storeFaultText(this.host.status().store);
    return this.healing.text || `has not caught up with the cluster since it started${fault ? `; ${fault}` : ''}`;
  }

  async close(): Promise<void> {
    await this.steering.close();
    this.#leaseWatch.close();
    this.search.close();
    this.healing.close();
    this.removal.close();
    this.#leaderDuties.close();
    this.duties.close();
    this.observer.close();
    this.pins.close();
    this.peers.close();
    // Nobody is there to take over: stop at once.
    await this.host.raft.close({ transfer: this.host.status().linked.length > 0 });
  }

  #createSteering(): Steering {
    const { host } = this;
    const { settings, api, identity, own, watch, startSteering, log } = this.#options;
    return new Steering({
      host,
      start: startSteering,
      listen: { bindAddress: settings.bindAddress, portOffset: settings.portOffset },
      dns: new LocalDns({ host, settings, overlay: this.#overlay, peers: this.peers, ready: () => own.ready() }),
      ready: () => own.traffic().ready,
      isOpen: () => this.opened,
      peers: () => this.#others(),
      askMember: (id, call) => own.askMember(id, call),
      tls: () => own.nodeTls,
      keepAlive: {
        privateKey: identity.privateKey,
        listen: { ...settings.apiListen, port: settings.apiListen.port || (parseHostPort(api)?.port ?? 0) },
        isCaughtUp: () => this.duties.caughtUp,
      },
      onAnswers: (data) => watch.noticed({ type: 'dns', data }, host.state.meta.index),
      log,
    });
  }

  #subscribe(): void {
    const { raft, machine } = this.host;
    const { watch, log, onHalt } = this.#options;
    machine.onApplied(({ index, changes, restored }) => {
      if (restored) this.#replaced(index);
      else this.#changed(index, changes);
    });
    raft.on('applied', () => this.#openFeed());
    raft.on('checkpoint', (checkpoint) => this.host.noteCheckpoint(checkpoint));
    raft.on('conf', () => this.#connect());
    raft.on('role', ({ leader, term }) => {
      const id = leader === null ? null : nameOf(leader);
      watch.noticed({ type: 'leader', data: { id, term } }, raft.status().lastIndex);
      if (leader !== null) this.duties.run();
      this.#leaderDuties.run();
    });
    raft.on('diverged', (divergence) => {
      log.error({ ...divergence }, 'state differs at the same index');
      this.#leaderDuties.diverged(divergence);
    });
    raft.on('halt', (error) => onHalt(error));
  }

  /** Another node's snapshot took the place of the state: nothing that was known before can be relied on. */
  #replaced(index: Index): void {
    this.#options.watch.reset(index);
    this.#options.events.restored(this.host.state);
    this.feed.replaced();
    this.#followPins();
    this.#connect();
    this.#followOwnDrain();
    this.observer.repeatAll();
  }

  #changed(index: Index, changes: Changes): void {
    const { watch, events } = this.#options;
    events.follow(changes.happened);
    this.feed.changed(changes);
    this.#followPins();
    announceChanges(watch, this.host.state, index, changes);
    for (const inspection of changes.inspections) this.#leaderDuties.compare(inspection);
    if (changes.members.length > 0) {
      this.#connect();
      // Whoever is new, or another one than before, is asked at once what it says of itself.
      void this.peers.refresh();
    }
    if (changes.drains.includes(this.host.nodeId)) this.#followOwnDrain();
    const steered = changes.drains.length + changes.members.length + changes.isolated.length;
    if (steered + changes.verdicts.length > 0) this.duties.run();
    if (steered + changes.leases.length + changes.verdicts.length > 0 || changes.config) this.steering.follow();
    // A backend that came back into the configuration starts without observations, and so does a node that was cut off.
    // A pool may have got another name to look up.
    if (changes.revision && changes.config) this.#leaderDuties.run();
    if (changes.forgotten.includes(this.host.nodeId)) this.observer.repeatAll();
    else if (changes.config) this.observer.repeat(changes.backends);
  }

  /** What follows from there being a quorum, or none. */
  #look(): void {
    const { nodeId, state } = this.host;
    const nowMs = performance.now();
    this.#overlay.update(this.#decides(), nowMs);
    this.#options.events.look(this.host.status().quorum, { nodeId, state, nowMs });
    this.#openFeed();
  }

  #openFeed(): void {
    if (this.feed.opened || !this.#isComplete()) return;
    // First, so that no request of a known session finds an empty table.
    this.#options.publisher.setPins(this.host.state.pins.memory);
    this.feed.open();
    this.#followOwnDrain();
    this.duties.run();
  }

  /**
   * Half a state looks like a whole one: whoever saw it would miss what was acknowledged. And a disk without anything says
   * nothing about the cluster.
   */
  #isComplete(): boolean {
    if (!this.#restored || this.host.state.meta.index < this.#recoveredCommit) return false;
    return !this.blank || this.duties.caughtUp;
  }

  /** Not before the table is as full as this node can know: until then the threads read the one they have. */
  #followPins(): void {
    if (this.feed.opened) this.#options.publisher.setPins(this.host.state.pins.memory);
  }

  /** Whether the cluster can judge backends now: a leader without space takes no observations either. */
  #decides(): boolean {
    const { quorum, role, leader, disk } = this.host.status();
    const isFull = role === 'leader' ? disk.full : leader !== null && this.peers.view(nameOf(leader)).diskFull;
    return quorum && !isFull;
  }

  #followOwnDrain(): void {
    const { state, nodeId } = this.host;
    if (this.feed.opened) this.#ownDrain.follow(this.removal.drain ?? state.drains.get(nodeId), state.meta.logTimeMs);
  }

  #others(): { id: string; api: string }[] {
    const { state, nodeId } = this.host;
    return [...state.members.entries()].flatMap(([id, { api }]) => (id === nodeId || api === '' ? [] : [{ id, api }]));
  }

  #connect(): void {
    const { settings } = this.#options;
    const { raft, state } = this.host;
    const { conf } = raft.status();
    raft.setPeers(peerAddresses({ self: raft.replica, conf, state, told: this.#told, peers: settings.peers }));
  }
}
