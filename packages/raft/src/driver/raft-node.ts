/**
 * The public API of one member of a Raft group. Callers propose commands and get the results of applying them, and the
 * runtime does the work. A node never exits the process itself: it emits `halt` when its owner must do so.
 */
import type { ConfChange, Index, ReplicaId, Term } from '../core/types.ts';
import { BusyNotice } from './busy.ts';
import { RaftError } from './errors.ts';
import {
  TRANSFER_POLL_MS,
  PROPOSAL_MAX_BYTES,
  PROPOSAL_TIMEOUT_MS,
  READ_TIMEOUT_MS,
  SETTLE_MS,
  TRANSFER_TIMEOUT_MS,
} from './limits.ts';
import type { RaftNodeEvents, RaftNodeOptions, RaftStatus } from './options.ts';
import { raftError } from './pending.ts';
import type { Committed } from './proposals.ts';
import type { PeerAddress } from './ports.ts';
import { Runtime } from './runtime.ts';

export interface TimeoutOption {
  readonly timeoutMs?: number;
}

export interface ProposeOptions extends TimeoutOption {
  /**
   * Called when an external store has committed the command, even if this node cannot apply it. The built-in log never
   * calls it, and a lost response skips it. Each such proposal needs its own `data` object.
   */
  readonly onStored?: (() => void) | undefined;
  /** The command is appended in this term or never. It fails with NO_LEADER instead of being retried. */
  readonly onlyInTerm?: Term;
}

const NO_BYTES = new Uint8Array(0);

/** The interface of a replicated log, whether Raft or an external database stores it. */
export type ReplicatedLog = Pick<RaftNode, keyof RaftNode>;

export class RaftNode {
  readonly replica: ReplicaId;
  readonly clusterId: string;
  readonly #options: RaftNodeOptions;
  readonly #runtime: Runtime;
  readonly #busy: BusyNotice;
  readonly #listeners: { [K in keyof RaftNodeEvents]: Set<(value: RaftNodeEvents[K]) => void> } = {
    role: new Set(),
    applied: new Set(),
    checkpoint: new Set(),
    conf: new Set(),
    diverged: new Set(),
    snapshot: new Set(),
    halt: new Set(),
  };
  #state: 'new' | 'open' | 'closing' | 'closed' = 'new';
  #pacesLearners = false;
  #opened: Promise<void> | null = null;
  #closed: Promise<void> | null = null;

  /** Throws DAMAGED if the store is damaged or does not belong to a cluster yet (see `formCluster`). */
  constructor(options: RaftNodeOptions) {
    const { identity, faults } = options.recovered;
    if (faults.length > 0) throw new RaftError('DAMAGED', `the store is damaged: ${faults.join('; ')}`);
    if (identity === null) throw new RaftError('DAMAGED', 'the store does not belong to a cluster yet');
    this.replica = identity.replica;
    this.clusterId = identity.clusterId;
    this.#options = options;
    this.#runtime = new Runtime(options, identity.replica, (name, value) => this.#emit(name, value));
    this.#busy = new BusyNotice(this.#runtime, options.transport);
    this.on('role', () => this.#busy.roleChanged());
  }

  /** Subscribes to an event and returns a function that unsubscribes. Subscribe before `open` to get all events. */
  on<K extends keyof RaftNodeEvents>(name: K, listener: (value: RaftNodeEvents[K]) => void): () => void {
    const listeners = this.#listeners[name];
    listeners.add(listener);
    return () => void listeners.delete(listener);
  }

  /**
   * Restores the state machine from the latest snapshot, then joins the cluster. Requests made meanwhile wait. Rejects
   * with STOPPED if the node is closed before it has opened.
   */
  open(): Promise<void> {
    if (this.#state !== 'new') {
      return Promise.reject(new RaftError('STOPPED', `cannot open: the node is ${this.#state}`));
    }
    this.#state = 'open';
    this.#opened = this.#runtime.start().catch((error: unknown) => {
      // Fail the requests that are waiting for the node to open.
      this.#runtime.stop();
      throw error;
    });
    return this.#opened;
  }

  /**
   * Proposes a command on any node. Resolves when it is committed and applied locally. Rejects with NO_LEADER,
   * NO_QUORUM, OVERLOADED, DISK_FULL or STOPPED if it had no effect, and with UNKNOWN_OUTCOME if it may have been
   * committed.
   */
  propose(data: Uint8Array, options: ProposeOptions = {}): Promise<Committed> {
    if (data.length > PROPOSAL_MAX_BYTES) {
      return Promise.reject(new RaftError('TOO_LARGE', `a command must not exceed ${PROPOSAL_MAX_BYTES} bytes`));
    }
    return this.#submit(data, null, options);
  }

  /**
   * Changes the membership. Resolves when the change is applied locally. Set `once` if the change is based on the
   * current membership: it then fails instead of being retried if the leader changes before appending it.
   */
  changeMembership(change: ConfChange, options: TimeoutOption & { readonly once?: boolean } = {}): Promise<Committed> {
    return this.#submit(NO_BYTES, change, options);
  }

  /** Linearizable read barrier. Once it resolves, the local state includes every write acknowledged before the call. */
  readIndex(options: TimeoutOption = {}): Promise<Index> {
    return new Promise((resolve, reject) => {
      if (this.#state !== 'open' || this.#runtime.stopped) return reject(raftError('STOPPED', null));
      const deadlineMs = this.#runtime.clock.nowMs() + (options.timeoutMs ?? READ_TIMEOUT_MS);
      this.#runtime.reads.submit({ resolve, reject, deadlineMs });
      this.#runtime.schedule();
    });
  }

  /** Transfers leadership to `to`, or by default to the most up-to-date voter. Resolves with the new leader. */
  async transferLeadership(to: ReplicaId | null = null, options: TimeoutOption = {}): Promise<ReplicaId> {
    const runtime = this.#runtime;
    if (this.#state === 'closed' || runtime.stopped) throw raftError('STOPPED', null);
    const { role, leader } = runtime.role;
    if (role !== 'leader') throw new RaftError('NOT_LEADER', 'only the leader can transfer leadership', { leader });
    if (to === this.replica) return to;
    const nowMs = runtime.clock.nowMs();
    const changed = this.#nextLeader(nowMs + (options.timeoutMs ?? TRANSFER_TIMEOUT_MS));
    runtime.enqueue({ type: 'transfer', nowMs, wallMs: runtime.clock.wallMs(), to });
    return changed;
  }

  /**
   * Call this before work that blocks the event loop for longer than an election timeout, and call the returned
   * function afterwards. Peers then wait up to 20 s for this process, unless its connections are reset.
   */
  announceBusy(): () => void {
    return this.#busy.begin();
  }

  /** How much of the last `withinMs` must not count against a peer, because this thread was blocked. */
  blockedMs(withinMs: number): number {
    const nowMs = this.#runtime.clock.nowMs();
    return this.#runtime.ticker.blocked.excusedMs(nowMs - withinMs, nowMs);
  }

  /**
   * Reports that a member is unresponsive. If it is the leader, this replica does not wait for the election timeout. The
   * leader is replaced only if a majority suspects it.
   */
  suspect(peer: ReplicaId): void {
    const runtime = this.#runtime;
    if (runtime.started) runtime.enqueue({ type: 'suspect', nowMs: runtime.clock.nowMs(), peer });
  }

  /**
   * Sets the addresses of the other members. Connections to replicas that are no longer listed are closed. Pass
   * `paceLearners` on all members if the cluster has many permanent learners: they then receive entries in delayed
   * batches, and connect only to voters.
   */
  setPeers(peers: readonly PeerAddress[], { paceLearners = false }: { readonly paceLearners?: boolean } = {}): void {
    const runtime = this.#runtime;
    if (paceLearners !== this.#pacesLearners)
      runtime.enqueue({ type: 'pace', nowMs: runtime.clock.nowMs(), on: paceLearners });
    this.#pacesLearners = paceLearners;
    const paced = new Set(paceLearners ? runtime.conf.learners : []);
    const others = peers
      .filter((peer) => peer.replica !== this.replica)
      .map((peer): PeerAddress => {
        const pacedEnds = [this.replica, peer.replica].filter((id) => paced.has(id)).length;
        return pacedEnds === 0 ? peer : { ...peer, link: pacedEnds === 1 ? 'quiet' : 'standby' };
      });
    runtime.links.setPaced(others.filter(({ link }) => link !== undefined).map(({ replica }) => replica));
    this.#options.transport.setPeers(others, runtime.confIndex);
  }

  /** On the leader, sends the committed entries to these paced learners now. Other replicas are ignored. */
  flushLearners(replicas: readonly ReplicaId[] = this.#runtime.conf.learners): void {
    const runtime = this.#runtime;
    if (runtime.role.role !== 'leader') return;
    for (const peer of replicas) runtime.enqueue({ type: 'flush', nowMs: runtime.clock.nowMs(), peer });
  }

  /** Takes a snapshot now and compacts the log. */
  async saveSnapshot(): Promise<void> {
    if (!this.#runtime.started) await this.#opened;
    return this.#runtime.saveSnapshot();
  }

  status(): RaftStatus {
    const runtime = this.#runtime;
    const core = runtime.core.status(runtime.clock.nowMs());
    // A leader loses its quorum as soon as the connections to its peers are gone, without waiting for a timeout.
    const quorum = !runtime.stopped && core.quorum && (core.role !== 'leader' || runtime.view.quorumReachable);
    // Periodic tasks and API requests all call this. Spreading `core` into a new object would take most of its time.
    return Object.assign(core, {
      // A stopped node reports itself as a follower, whatever its last role was.
      role: runtime.stopped ? ('follower' as const) : core.role,
      leader: runtime.stopped ? null : core.leader,
      quorum,
      applied: runtime.applier.index,
      clusterId: this.clusterId,
      disk: runtime.disk.state,
      isDiskHung: runtime.disk.isHung,
      linked: runtime.links.list(),
      pendingProposals: runtime.proposals.count,
      staleMs: core.role === 'leader' && quorum ? 0 : core.leaderSilentMs,
    });
  }

  /**
   * Stops the node. With `transfer` (the default), a leader first completes pending proposals and transfers leadership,
   * so that no write fails and no election timeout is needed. Idempotent.
   */
  close(options: { readonly transfer?: boolean } = {}): Promise<void> {
    this.#closed ??= this.#close(options.transfer ?? true);
    return this.#closed;
  }

  async #close(transfer: boolean): Promise<void> {
    const runtime = this.#runtime;
    const wasOpen = this.#state === 'open' && runtime.started;
    this.#state = 'closing';
    if (wasOpen && transfer && !runtime.stopped) {
      await this.#settle();
      await this.#transferBeforeStop();
    }
    const wasRunning = wasOpen && !runtime.stopped;
    runtime.stop();
    this.#busy.stop();
    await runtime.snapshots.stop();
    // The caller of `open` gets any error. Here it only needs to have finished.
    await this.#opened?.catch(() => undefined);
    await this.#options.transport.close();
    await runtime.persister.idle();
    if (wasRunning) await this.#persistCommit();
    await this.#options.storage.close();
    this.#state = 'closed';
  }

  /** Transfers leadership. Gives up as soon as no other voter is connected, as when all nodes stop together. */
  async #transferBeforeStop(): Promise<void> {
    const { clock, links, conf, core } = this.#runtime;
    const leads = (): boolean => this.#runtime.role.role === 'leader' && !this.#runtime.stopped;
    const successors = conf.voters.filter((voter) => voter !== this.replica);
    const deadlineMs = clock.nowMs() + TRANSFER_TIMEOUT_MS;
    while (leads() && successors.some((successor) => links.has(successor)) && clock.nowMs() < deadlineMs) {
      const { transferringTo } = core.status();
      if (transferringTo === null || !links.has(transferringTo)) {
        const nowMs = clock.nowMs();
        this.#runtime.enqueue({ type: 'transfer', nowMs, wallMs: clock.wallMs(), to: null });
      }
      await new Promise<void>((resolve) => clock.setTimer(clock.nowMs() + TRANSFER_POLL_MS, resolve));
    }
    if (successors.length > 0 && leads()) this.#options.logger?.info({}, 'stopping without a successor');
  }

  /** Persists the latest commit index, so that after a restart this node can apply its log without any peers. */
  async #persistCommit(): Promise<void> {
    const { core, persister } = this.#runtime;
    const { term, vote, commit, lastIndex } = core.status();
    if (persister.failed || term === 0) return;
    const hard = { term, vote, commit: Math.min(commit, lastIndex) };
    await this.#options.storage
      .persist({ hard, truncateFrom: null, append: [], installSnapshot: null })
      .catch((error: unknown) => {
        this.#options.logger?.warn({ reason: String(error) }, 'the last commit index could not be written');
      });
  }

  /** Waits up to SETTLE_MS for the pending proposals to complete. */
  async #settle(): Promise<void> {
    const { clock, proposals } = this.#runtime;
    const deadlineMs = clock.nowMs() + SETTLE_MS;
    while (proposals.count > 0 && clock.nowMs() < deadlineMs) {
      await new Promise<void>((resolve) => clock.setTimer(clock.nowMs() + 1, resolve));
    }
  }

  #nextLeader(deadlineMs: number): Promise<ReplicaId> {
    const { clock } = this.#runtime;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(deadlineMs, () => {
        stop();
        reject(new RaftError('TIMEOUT', 'the leadership transfer timed out', { leader: this.#runtime.role.leader }));
      });
      const stop = this.on('role', ({ leader }) => {
        if (leader === null || leader === this.replica) return;
        stop();
        timer.cancel();
        resolve(leader);
      });
    });
  }

  #emit<K extends keyof RaftNodeEvents>(name: K, value: RaftNodeEvents[K]): void {
    for (const listener of this.#listeners[name]) listener(value);
  }

  #submit(
    data: Uint8Array,
    change: ConfChange | null,
    { timeoutMs = PROPOSAL_TIMEOUT_MS, once = false, onlyInTerm }: ProposeOptions & { readonly once?: boolean },
  ): Promise<Committed> {
    const runtime = this.#runtime;
    return new Promise((resolve, reject) => {
      if (this.#state !== 'open' || runtime.stopped) return reject(raftError('STOPPED', null));
      const nowMs = runtime.clock.nowMs();
      runtime.proposals.submit({
        data,
        change,
        once: once || onlyInTerm !== undefined,
        onlyInTerm,
        startedMs: nowMs,
        deadlineMs: nowMs + timeoutMs,
        resolve,
        reject,
      });
      runtime.schedule();
    });
  }
}
