/** A node's view of the model's log, in which a write commits at once if the node is connected to a majority. */
import { EventEmitter } from 'node:events';
import {
  type Committed,
  EMPTY_CONF,
  type Entry,
  RaftError,
  type RaftStatus,
  type Recovered,
  type ReplicatedLog,
  type StateMachine,
} from '@flotilla/raft';

/** Longer than an entry needs to reach all nodes. */
const RESPONSE_MS = 10;
const TIMEOUT_MS = 1_000;

interface ReplicaOptions {
  readonly replica: string;
  readonly voters: readonly string[];
  readonly machine: StateMachine;
  /** The entries on the node's disk. */
  readonly entries: readonly Entry[];
  /** Returns null if this node has no quorum. */
  readonly leader: () => string | null;
  readonly append: (data: Uint8Array) => Committed;
}

const unsupported = (): Promise<never> => Promise.reject(new Error('the log of the model cannot do this'));

export class ModelReplica implements ReplicatedLog {
  readonly replica: string;
  readonly clusterId = 'simulated';
  readonly recovered: Recovered;
  readonly changeMembership = unsupported;
  readonly transferLeadership = unsupported;
  readonly saveSnapshot = unsupported;
  readonly close = unsupported;
  readonly #options: ReplicaOptions;
  readonly #events = new EventEmitter();
  #index = 0;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.replica = options.replica;
    this.apply(options.entries);
    this.recovered = {
      identity: null,
      reserved: null,
      hard: { term: 1, vote: null, commit: this.#index },
      snapshot: null,
      entries: options.entries,
      firstIndex: 1,
      initialConf: { ...EMPTY_CONF, voters: options.voters },
      faults: [],
    };
  }

  apply(entries: readonly Entry[]): void {
    this.#index += entries.length;
    this.#options.machine.apply(entries);
    this.#events.emit('applied', this.#index);
  }

  readonly on: ReplicatedLog['on'] = (name, listener) => {
    this.#events.on(name, listener);
    return () => void this.#events.off(name, listener);
  };

  open(): Promise<void> {
    return Promise.resolve();
  }

  propose(data: Uint8Array): Promise<Committed> {
    return this.#withQuorum(() => this.#options.append(data));
  }

  readIndex(): Promise<number> {
    return this.#withQuorum(() => this.#index);
  }

  status(): RaftStatus {
    const leader = this.#options.leader();
    const index = this.#index;
    const staleMs = leader === null ? Infinity : 0;
    return {
      self: this.replica,
      clusterId: this.clusterId,
      role: leader === this.replica ? 'leader' : 'follower',
      term: 1,
      vote: null,
      leader,
      quorum: leader !== null,
      leaderSilentMs: staleMs,
      staleMs,
      firstIndex: 1,
      lastIndex: index,
      durableIndex: index,
      commit: index,
      applying: index,
      applied: index,
      snapshotIndex: 0,
      conf: this.recovered.initialConf,
      confPending: false,
      mayVote: true,
      transferringTo: null,
      uncommittedBytes: 0,
      pendingReads: 0,
      pendingProposals: 0,
      peers: [],
      linked: [],
      halted: false,
      disk: { stalled: false, full: false },
    };
  }

  announceBusy(): () => void {
    return () => undefined;
  }

  blockedMs(): number {
    return 0;
  }

  suspect(): void {}

  setPeers(): void {}

  flushLearners(): void {}

  #withQuorum<T>(run: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#options.leader() === null)
        return void setTimeout(() => reject(new RaftError('NO_QUORUM', 'no quorum')), TIMEOUT_MS);
      const result = run();
      setTimeout(() => resolve(result), RESPONSE_MS);
    });
  }
}
