/**
 * One member of a group whose log is in a store outside: the same to callers as a raft node. Inside is one, which follows the store as
 * its leader; what only a leader of nodes can tell (who lives, whose state differs) comes from their signs of life.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ConfChange,
  type ConfState,
  type Index,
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
import type { Store } from '../port.ts';
import { Agreement } from './agreement.ts';
import * as limits from './limits.ts';
import { Office } from './office.ts';
import type { Ownership } from './ownership.ts';
import { Presence } from './presence.ts';
import type { Head } from './records.ts';
import type { Seed } from './snapshots.ts';
import { StoreLeader } from './store-leader.ts';
import { Upkeep } from './upkeep.ts';

export interface StoreNodeOptions extends Omit<RaftNodeOptions, 'transport' | 'core' | 'clock' | 'random'> {
  readonly store: Store;
  readonly clusterName: string;
  readonly seed: Seed | null;
  readonly ownership: Ownership;
  /** The disk has a membership of the time when the nodes kept the log. It must not be taken for one that still holds. */
  readonly isFormer: boolean;
  readonly logger: RaftLogger;
}

type Committed = Awaited<ReturnType<RaftNode['propose']>>;

/** Proposals wait for the store rather than for an election, and a disk is slow at the same time as before. */
const CORE = { electionMinMs: 1_000, electionMaxMs: 4_000 } as const;
const DISK_STALL_MS = 800;
const OFFICE_LOOK_MS = 20;
const AWAY = 'Try again when the database answers. Traffic and reads with ?consistency=local still work.';
const FULL = 'Give the database more space. Traffic and reads still work.';

export class StoreNode implements ReplicatedLog {
  readonly replica: ReplicaId;
  readonly clusterId: string;
  readonly #options: StoreNodeOptions;
  readonly #raft: RaftNode;
  readonly #leader: StoreLeader;
  readonly #presence: Presence;
  readonly #office: Office;
  readonly #agreement: Agreement;
  readonly #onRole = new Set<(value: RaftNodeEvents['role']) => void>();
  readonly #onDiverged = new Set<(value: RaftNodeEvents['diverged']) => void>();
  #role: RaftNodeEvents['role'] = { role: 'follower', term: 0, leader: null };
  readonly #upkeep: Upkeep;
  #closed: Promise<void> | null = null;

  constructor(options: StoreNodeOptions) {
    const { store, recovered, clusterName, seed, logger } = options;
    const { identity } = recovered;
    if (identity === null) throw new RaftError('DAMAGED', 'the store belongs to no cluster yet');
    this.#options = options;
    const replica = (this.replica = identity.replica);
    const clusterId = (this.clusterId = identity.clusterId);
    this.#agreement = new Agreement(replica);
    this.#upkeep = new Upkeep({ ...options, clusterId });
    this.#presence = new Presence({
      mayWrite: () => this.#leader.health.acceptsLog,
      onWrite: (error) => this.#leader.health.wrote(error),
      store,
      replica,
      tell: () => ({
        appliedIndex: this.#raft.status().applied,
        logTimeMs: this.#leader.time.nowMs,
        checkpoints: this.#agreement.recent,
      }),
      onAnswer: (sentMs) => this.#leader.answered(sentMs),
      onFault: () => this.#leader.check(),
      onLook: () => this.#look(),
    });
    this.#office = new Office(replica, this.#presence, (leader, term) => this.#leader.appoint(leader, term));
    const onHead = (head: Head): void => {
      this.#office.follow(head);
      this.#look();
    };
    const onChange = (): void => {
      this.#presence.beatIfDue();
      this.#tellRole();
    };
    this.#leader = new StoreLeader({
      store,
      replica,
      clusterId,
      clusterName,
      recovered,
      logger,
      seed,
      retention: this.#upkeep.retention,
      onHead,
      onChange,
    });
    this.#raft = new RaftNode({ ...options, transport: this.#leader, core: CORE, diskStallMs: DISK_STALL_MS });
    this.#raft.on('role', () => this.#tellRole());
    this.#raft.on('checkpoint', ({ index, digest }) => this.#agreement.note(index, digest));
    this.#raft.on('snapshot', (meta) => (this.#office.leads ? this.#upkeep.save(meta) : undefined));
    if (options.isFormer) this.#leaveFormer(recovered.snapshot?.index ?? 0);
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
    this.#presence.start();
  }

  propose(data: Uint8Array, options: TimeoutOption = {}): Promise<Committed> {
    return this.#explained(this.#raft.propose(data, options));
  }

  /** Nodes have no vote here, and follow alike: a voter is whoever is a member. */
  changeMembership(
    { steps, context }: ConfChange,
    options: TimeoutOption & { readonly once?: boolean } = {},
  ): Promise<Committed> {
    const members = steps.map(({ op, id }) => ({ op: op === 'remove' ? op : ('add-learner' as const), id }));
    return this.#explained(this.#raft.changeMembership({ steps: members, context }, options));
  }

  readIndex(options: TimeoutOption = {}): Promise<Index> {
    return this.#explained(this.#raft.readIndex(options));
  }

  async transferLeadership(to: ReplicaId | null = null, options: TimeoutOption = {}): Promise<ReplicaId> {
    if (!this.#office.leads)
      throw new RaftError('NOT_LEADER', 'only the leader hands leadership over', { leader: this.#office.leader });
    const heir = to ?? this.#office.heir();
    if (heir === this.replica) return heir;
    if (heir !== '') this.#office.give(heir);
    const deadlineMs = performance.now() + (options.timeoutMs ?? this.#leaseMs);
    while (this.#office.leader === this.replica || this.#office.leader === null) {
      if (heir === '' || performance.now() > deadlineMs)
        throw new RaftError('TIMEOUT', 'leadership was not taken over in time', { leader: this.#office.leader });
      await sleep(OFFICE_LOOK_MS);
    }
    return this.#office.leader;
  }

  get #leaseMs(): number {
    return limits.LEASE_BEATS * this.#options.store.beatMs;
  }

  announceBusy(): () => void {
    return this.#presence.beginLongWork(this.#office.leads);
  }

  /** The store knows who is there. */
  setPeers(): void {}

  saveSnapshot(): Promise<void> {
    return this.#raft.saveSnapshot();
  }

  status(): RaftStatus {
    const status = this.#raft.status();
    const { role, leader } = this.#roleNow();
    const nowMs = performance.now();
    const peers = [...this.#presence.peers].map(([id, peer]) => ({
      id,
      voter: true,
      state: 'replicate' as const,
      match: peer.appliedIndex,
      next: peer.appliedIndex + 1,
      inflightMessages: 0,
      inflightBytes: 0,
      agreed: this.#agreement.agreed(peer),
      silentMs: Math.max(0, nowMs - this.#presence.aliveMs(peer)),
    }));
    return {
      ...status,
      role,
      leader,
      conf: nodesOf(status.conf),
      peers: role === 'leader' ? peers : [],
      linked: peers.filter(({ silentMs }) => silentMs < this.#leaseMs).map(({ id }) => id),
      store: { name: this.#options.store.name, fault: this.#leader.health.text, warning: this.#upkeep.warning },
    };
  }

  close(options: { readonly transfer?: boolean } = {}): Promise<void> {
    this.#closed ??= this.#close(options.transfer ?? true);
    return this.#closed;
  }

  async #close(transfer: boolean): Promise<void> {
    const { store, logger } = this.#options;
    if (transfer && this.#office.leads) {
      this.#office.leave();
      const deadlineMs = performance.now() + limits.CLOSE_MAX_MS;
      while (this.#leader.head?.leader === this.replica && performance.now() < deadlineMs) await sleep(OFFICE_LOOK_MS);
    }
    const farewell = this.#presence.close().catch((error: unknown) => {
      logger.debug({ reason: errorText(error) }, 'cannot say goodbye to the other nodes');
    });
    await Promise.race([farewell, sleep(limits.CLOSE_MAX_MS)]);
    await this.#raft.close({ transfer: false });
    await store.close();
  }

  #look(): void {
    if (this.#presence.isSettled) {
      for (const { logTimeMs, heardMs } of this.#presence.peers.values())
        if (logTimeMs !== null && heardMs > -Infinity)
          this.#leader.time.note(logTimeMs + (performance.now() - heardMs));
      this.#leader.onTime();
    }
    this.#office.look();
    this.#tellRole();
    if (this.#leader.health.text === null) this.#upkeep.look(this.#office.leads);
    if (!this.#office.leads) return;
    this.#presence.clear(this.#leader.head?.members ?? []);
    for (const divergence of this.#agreement.compare(this.#presence.followers()))
      for (const listener of this.#onDiverged) listener(divergence);
  }

  #roleNow(): RaftNodeEvents['role'] {
    const { term, leader } = this.#raft.status();
    // Without the store nobody is in office, whatever was the last that this node knew.
    if (leader === null) return { role: 'follower', term, leader: null };
    return { role: this.#office.leads ? 'leader' : 'follower', term, leader: this.#office.leader };
  }

  #tellRole(): void {
    const before = this.#role;
    const now = (this.#role = this.#roleNow());
    if (now.role === before.role && now.term === before.term && now.leader === before.leader) return;
    for (const listener of this.#onRole) listener(now);
  }

  /** With the first entry from the store a snapshot is due that has the new membership. */
  #leaveFormer(former: Index): void {
    const stop = this.#raft.on('applied', (index) => {
      if (index <= former) return;
      stop();
      void this.#raft.saveSnapshot();
    });
  }

  /** The same errors, which speak of the store rather than of a majority of nodes. */
  async #explained<T>(asked: Promise<T>): Promise<T> {
    try {
      return await asked;
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      const { store } = this.#options;
      const reason = this.#leader.health.text ?? 'no response';
      const isAway = error.code === 'NO_LEADER' || error.code === 'NO_QUORUM';
      const text = `${store.name} cannot be used: ${reason}. Nothing was changed`;
      if (isAway) throw new RaftError('NO_QUORUM', text, { hint: AWAY });
      if (error.code === 'DISK_FULL') throw new RaftError('DISK_FULL', text, { hint: FULL });
      throw error;
    }
  }
}

function subscribe<T>(listeners: Set<(value: T) => void>, listener: (value: T) => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** The store decides alone, so that no member is needed for a majority; whoever asks sees the nodes as voters. */
function nodesOf(conf: ConfState): ConfState {
  return { ...conf, voters: conf.learners, learners: [] };
}
