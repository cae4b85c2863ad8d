/**
 * A `ReplicatedLog` backed by an external store. It wraps a Raft node that follows the store as its leader. Information
 * that a Raft leader would have, such as which peers are alive or have diverged, comes from heartbeats in the store.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ConfChange,
  type ConfState,
  type Index,
  type ProposeOptions,
  type RaftLogger,
  RaftError,
  RaftNode,
  type RaftNodeEvents,
  type RaftNodeOptions,
  type RaftStatus,
  type ReplicatedLog,
  type ReplicaId,
  type TimeoutOption,
} from '@flotilla/raft';
import { errorText } from '@flotilla/shared';
import { logFailure } from '@flotilla/shared/runtime';
import type { Store } from '../port.ts';
import { DivergenceDetector } from './divergence.ts';
import * as limits from './limits.ts';
import { LeaderElection } from './leader-election.ts';
import type { Ownership } from './ownership.ts';
import { Heartbeats } from './heartbeats.ts';
import type { Head } from './records.ts';
import type { Seed } from './snapshots.ts';
import { StoreLeader } from './store-leader.ts';
import { Maintenance } from './maintenance.ts';
import { WrongStore } from './wrong-store.ts';

export interface StoreNodeOptions extends Omit<RaftNodeOptions, 'transport' | 'core' | 'clock' | 'random'> {
  readonly store: Store;
  readonly clusterName: string;
  readonly seed: Seed | null;
  readonly ownership: Ownership;
  /** Whether the membership on disk dates from the embedded log, and must therefore not be treated as current. */
  readonly wasEmbedded: boolean;
  readonly logger: RaftLogger;
}

type Committed = Awaited<ReturnType<RaftNode['propose']>>;

/** The node never holds elections here, so these only control how long proposals wait for the store. */
const CORE = { electionMinMs: 1_000, electionMaxMs: 4_000 } as const;
const DISK_STALL_MS = 800;
const LEADER_POLL_MS = 20;
const UNAVAILABLE_HINT =
  'Try again when the database is available. Traffic and reads with ?consistency=local still work.';
const FULL_HINT = 'Give the database more space. Traffic and reads still work.';

export class StoreNode implements ReplicatedLog {
  readonly replica: ReplicaId;
  readonly clusterId: string;
  readonly #options: StoreNodeOptions;
  readonly #raft: RaftNode;
  readonly #leader: StoreLeader;
  readonly #heartbeats: Heartbeats;
  readonly #election: LeaderElection;
  readonly #divergence: DivergenceDetector;
  readonly #onRole = new Set<(value: RaftNodeEvents['role']) => void>();
  readonly #onDiverged = new Set<(value: RaftNodeEvents['diverged']) => void>();
  #role: RaftNodeEvents['role'] = { role: 'follower', term: 0, leader: null };
  readonly #maintenance: Maintenance;
  #proposedMs = -Infinity;
  #closed: Promise<void> | null = null;

  constructor(options: StoreNodeOptions) {
    const { store, recovered, clusterName, seed, logger } = options;
    const { identity } = recovered;
    if (identity === null) throw new RaftError('DAMAGED', 'the store belongs to no cluster yet');
    this.#options = options;
    const replica = (this.replica = identity.replica);
    const clusterId = (this.clusterId = identity.clusterId);
    this.#divergence = new DivergenceDetector(replica);
    this.#maintenance = new Maintenance({ ...options, clusterId });
    this.#heartbeats = new Heartbeats({
      mayWrite: () => this.#leader.health.acceptsLog,
      onResult: (error) => this.#leader.health.wrote(error),
      store,
      replica,
      status: () => ({
        appliedIndex: this.#raft.status().applied,
        logTimeMs: this.#leader.time.nowMs,
        ...(this.#leader.time.nowMs === null && { wallMs: Date.now() }),
        checkpoints: this.#divergence.recent,
        ...(this.#leader.contention.isStarved && { isStarved: true as const }),
      }),
      onlyPeer: () => this.#onlyPeer(),
      onResponse: (sentMs) => {
        this.#leader.recordResponse(sentMs);
        this.#leader.contention.notePeers(this.#heartbeats.peers, sentMs);
      },
      onError: () => this.#leader.check(),
      onPoll: () => this.#tick(),
    });
    this.#election = new LeaderElection(replica, this.#heartbeats, (leader, term) =>
      this.#leader.appoint(leader, term),
    );
    const onHead = (head: Head): void => {
      this.#election.observe(head);
      if (head.leader === replica) this.#heartbeats.completePoll();
      this.#tick();
    };
    const onChange = (): void => {
      this.#heartbeats.beatIfDue();
      this.#emitRole();
    };
    this.#leader = new StoreLeader({
      store,
      replica,
      clusterId,
      clusterName,
      recovered,
      logger,
      seed,
      retention: this.#maintenance.retention,
      onHead,
      onChange,
    });
    this.#raft = new RaftNode({ ...options, transport: this.#leader, core: CORE, diskStallMs: DISK_STALL_MS });
    this.#raft.on('role', () => this.#emitRole());
    this.#raft.on('checkpoint', ({ index, digest }) => this.#divergence.record(index, digest));
    this.#raft.on('snapshot', (meta) => {
      // This needs no lease, which can lapse while the snapshot is taken. The log would then never be compacted.
      if (this.#leader.head?.leader === replica && this.#leader.health.acceptsLog) this.#maintenance.save(meta);
    });
    if (options.wasEmbedded) this.#snapshotAfterMigration(recovered.snapshot?.index ?? 0);
  }

  on<K extends keyof RaftNodeEvents>(name: K, listener: (value: RaftNodeEvents[K]) => void): () => void {
    if (name === 'role') return subscribe(this.#onRole, listener as (value: RaftNodeEvents['role']) => void);
    if (name === 'diverged')
      return subscribe(this.#onDiverged, listener as (value: RaftNodeEvents['diverged']) => void);
    if (name !== 'conf') return this.#raft.on(name, listener);
    const onConf = listener as (value: RaftNodeEvents['conf']) => void;
    return this.#raft.on('conf', ({ index, conf }) => onConf({ index, conf: nodesOf(conf) }));
  }

  async open(): Promise<void> {
    await this.#raft.open();
    this.#heartbeats.start();
  }

  propose(data: Uint8Array, options: ProposeOptions = {}): Promise<Committed> {
    if (options.onStored !== undefined) this.#leader.onStored.set(data, options.onStored);
    this.#proposedMs = performance.now();
    return this.#withStoreErrors(this.#raft.propose(data, options));
  }

  /** Changes the membership. Only the store votes, so every node is added as a learner. */
  async changeMembership(
    { steps, context }: ConfChange,
    options: TimeoutOption & { readonly once?: boolean } = {},
  ): Promise<Committed> {
    if (steps.some(({ op, id }) => op !== 'remove' && id === this.replica)) await this.#assertMayRejoin();
    const members = steps.map(({ op, id }) => ({ op: op === 'remove' ? op : ('add-learner' as const), id }));
    return this.#withStoreErrors(this.#raft.changeMembership({ steps: members, context }, options));
  }

  /** A node that has missed a rotation must stay out: as the leader, it would make its retired secret valid again. */
  async #assertMayRejoin(): Promise<void> {
    const { ownership, store } = this.#options;
    await ownership.check(this.clusterId).catch((error: unknown) => {
      const code = error instanceof WrongStore ? 'NOT_MEMBER' : 'NO_QUORUM';
      throw new RaftError(code, `${store.name} cannot be used: ${errorText(error)}`);
    });
  }

  readIndex(options: TimeoutOption = {}): Promise<Index> {
    return this.#withStoreErrors(this.#raft.readIndex(options));
  }

  async transferLeadership(to: ReplicaId | null = null, options: TimeoutOption = {}): Promise<ReplicaId> {
    if (!this.#election.isLeader)
      throw new RaftError('NOT_LEADER', 'only the leader can transfer leadership', { leader: this.#election.leader });
    const successor = to ?? this.#election.successor();
    if (successor === this.replica) return successor;
    const deadlineMs = performance.now() + (options.timeoutMs ?? 2 * this.#leaseMs);
    const pause = async (): Promise<void> => {
      if (successor === '' || performance.now() > deadlineMs)
        throw new RaftError('TIMEOUT', 'the leadership transfer timed out', { leader: this.#election.leader });
      await sleep(LEADER_POLL_MS);
    };
    // The log would name a dead node as well, and the cluster would have no leader until the next takeover.
    while (!this.#election.canLead(successor)) await pause();
    this.#election.transferTo(successor);
    while (this.#election.leader === this.replica || this.#election.leader === null) await pause();
    return this.#election.leader;
  }

  get #leaseMs(): number {
    return limits.LEASE_BEATS * this.#options.store.beatMs;
  }

  announceBusy(): () => void {
    return this.#heartbeats.beginLongWork(this.#election.isLeader);
  }

  /** Does nothing, because proposals do not need a leader. */
  suspect(): void {}

  /** Does nothing, because nodes find each other through the store. */
  setPeers(): void {}

  flushLearners(): void {}

  blockedMs(withinMs: number): number {
    return this.#raft.blockedMs(withinMs);
  }

  saveSnapshot(): Promise<void> {
    return this.#raft.saveSnapshot();
  }

  status(): RaftStatus {
    const status = this.#raft.status();
    const { role, leader } = this.#roleNow();
    const nowMs = performance.now();
    const peers = [...this.#heartbeats.peers].map(([id, peer]) => ({
      id,
      voter: true,
      state: 'replicate' as const,
      match: peer.appliedIndex,
      next: peer.appliedIndex + 1,
      inflightMessages: 0,
      inflightBytes: 0,
      agreed: this.#divergence.agreed(peer),
      silentMs: Math.max(0, nowMs - this.#heartbeats.aliveMs(peer)),
    }));
    return {
      ...status,
      role,
      leader,
      conf: nodesOf(status.conf),
      peers: role === 'leader' ? peers : [],
      linked: peers.filter(({ silentMs }) => silentMs < this.#leaseMs).map(({ id }) => id),
      store: {
        name: this.#options.store.name,
        fault: this.#leader.health.text,
        warning: this.#maintenance.warning,
        hasOldSecret: this.#election.isLeader && !this.#options.ownership.isUpToDate,
      },
    };
  }

  close(options: { readonly transfer?: boolean } = {}): Promise<void> {
    this.#closed ??= this.#close(options.transfer ?? true);
    return this.#closed;
  }

  async #close(transfer: boolean): Promise<void> {
    const { store, logger } = this.#options;
    if (transfer && this.#election.isLeader) {
      this.#election.resign();
      const deadlineMs = performance.now() + limits.CLOSE_MAX_MS;
      while (this.#leader.head?.leader === this.replica && performance.now() < deadlineMs) await sleep(LEADER_POLL_MS);
    }
    const deregistered = this.#heartbeats.close().catch((error: unknown) => {
      logFailure(logger, error, 'cannot delete the heartbeat of this node');
    });
    await Promise.race([deregistered, sleep(limits.CLOSE_MAX_MS)]);
    await this.#raft.close({ transfer: false });
    await store.close();
  }

  /** A node that writes needs all heartbeats, because it must pause for a starved peer. */
  #onlyPeer(): ReplicaId | null {
    const { leader } = this.#election;
    const isLarge = (this.#leader.head?.members.length ?? 0) > limits.FULL_POLL_MAX_COUNT;
    const isIdle = performance.now() - this.#proposedMs > this.#heartbeats.beatMs;
    return isLarge && isIdle && leader !== this.replica ? leader : null;
  }

  #tick(): void {
    if (this.#heartbeats.isSettled) {
      this.#leader.time.observePeers(this.#heartbeats.peers.values());
      this.#leader.enableWrites();
    }
    // A node with a stalled disk still sends heartbeats, but applies nothing, so it cannot do the tasks of a leader.
    const { disk, applied } = this.#raft.status();
    if (disk.stalled) this.#election.yieldToPeerAhead(applied);
    else this.#election.campaign();
    if (!this.#election.isLeader) this.#options.ownership.invalidate();
    this.#emitRole();
    if (this.#leader.health.text === null) this.#maintenance.runIfDue(this.#election.isLeader);
    if (!this.#election.isLeader) return;
    this.#heartbeats.removeStale(this.#leader.head?.members ?? []);
    for (const divergence of this.#divergence.compare(this.#heartbeats.followers()))
      for (const listener of this.#onDiverged) listener(divergence);
  }

  #roleNow(): RaftNodeEvents['role'] {
    const { term, leader } = this.#raft.status();
    // Without a connection to the store, the last known leader may no longer be valid.
    if (leader === null) return { role: 'follower', term, leader: null };
    return { role: this.#election.isLeader ? 'leader' : 'follower', term, leader: this.#election.leader };
  }

  #emitRole(): void {
    const before = this.#role;
    const now = (this.#role = this.#roleNow());
    if (now.role === before.role && now.term === before.term && now.leader === before.leader) return;
    for (const listener of this.#onRole) listener(now);
  }

  /** Takes a snapshot after the first entry from the store, to persist the new membership. */
  #snapshotAfterMigration(lastEmbeddedIndex: Index): void {
    const stop = this.#raft.on('applied', (index) => {
      if (index <= lastEmbeddedIndex) return;
      stop();
      void this.#raft.saveSnapshot();
    });
  }

  /** Rewords quorum and disk errors to refer to the store. */
  async #withStoreErrors<T>(request: Promise<T>): Promise<T> {
    try {
      return await request;
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      const { store } = this.#options;
      const reason = this.#leader.health.text ?? 'no response';
      const isUnavailable = error.code === 'NO_LEADER' || error.code === 'NO_QUORUM';
      const text = `${store.name} cannot be used: ${reason}. Nothing was changed`;
      if (isUnavailable) throw new RaftError('NO_QUORUM', text, { hint: UNAVAILABLE_HINT });
      if (error.code === 'DISK_FULL') throw new RaftError('DISK_FULL', text, { hint: FULL_HINT });
      throw error;
    }
  }
}

function subscribe<T>(listeners: Set<(value: T) => void>, listener: (value: T) => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Presents the nodes to callers as voters. Internally they are learners, because only the store votes. */
function nodesOf(conf: ConfState): ConfState {
  return { ...conf, voters: conf.learners, learners: [] };
}
