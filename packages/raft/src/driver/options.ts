/** Options, events and status of a Raft node. Types only. */
import type { CoreConfig } from '../core/config.ts';
import type { CoreStatus } from '../core/port.ts';
import type { ConfState, Index, ReplicaId, Role, SnapshotMeta, Term } from '../core/types.ts';
import type { DiskState } from './disk-watch.ts';
import type { RaftError } from './errors.ts';
import type { SnapshotPolicy } from './snapshots.ts';
import type { Clock, Random, RaftLogger, RaftMetrics, Recovered, StateMachine, Storage, Transport } from './ports.ts';

export interface RaftNodeOptions {
  readonly storage: Storage;
  /** The result of `storage.open()` or `formCluster`. */
  readonly recovered: Recovered;
  readonly transport: Transport;
  readonly stateMachine: StateMachine;
  readonly logger?: RaftLogger;
  readonly metrics?: RaftMetrics;
  readonly clock?: Clock;
  readonly random?: Random;
  /** Overrides for the timeouts and limits of the core. */
  readonly core?: Partial<CoreConfig>;
  readonly snapshots?: Partial<SnapshotPolicy>;
  /** State digests are compared across replicas at every multiple of this index, and twice per second of log time. */
  readonly digestEvery?: number;
  /**
   * A leader steps down if a write takes longer than this. Defaults to the maximum election timeout, since shared disks
   * occasionally delay a sync by a few hundred milliseconds and a leader change costs as much.
   */
  readonly diskStallMs?: number;
  /** With less free disk space than this, a leader accepts only membership changes and essential commands. */
  readonly minFreeBytes?: number;
}

export interface RoleChange {
  readonly role: Role;
  readonly term: Term;
  readonly leader: ReplicaId | null;
}

export interface ConfInForce {
  readonly index: Index;
  readonly conf: ConfState;
}

export interface Divergence {
  readonly replica: ReplicaId;
  readonly index: Index;
  readonly ours: string;
  readonly theirs: string;
}

/** Events emitted by a node. Subscribe before calling `open`. */
export interface RaftNodeEvents {
  readonly role: RoleChange;
  readonly applied: Index;
  /**
   * A digest of the state machine was taken. All replicas take equal digests at the same indexes, except that a replica
   * skips them during a long backlog.
   */
  readonly checkpoint: { readonly index: Index; readonly digest: string };
  readonly conf: ConfInForce;
  readonly diverged: Divergence;
  /** A snapshot was saved locally. `storage.readSnapshot` can read it until the next one is saved. */
  readonly snapshot: SnapshotMeta;
  /** The node has stopped permanently after a disk error (`DISK`, exit 74) or an invariant violation (exit 70). */
  readonly halt: RaftError;
}

export interface RaftStatus extends CoreStatus {
  readonly clusterId: string;
  readonly disk: DiskState;
  /** The disk has finished no write for seconds, so this replica applies nothing, although it still responds. */
  readonly isDiskHung?: boolean;
  /** Peers with an established control connection. */
  readonly linked: readonly ReplicaId[];
  readonly pendingProposals: number;
  /** Time since the last contact with the leader: 0 on a leader with a quorum, Infinity if there was never any. */
  readonly staleMs: number;
  /**
   * Name and current error of the external database that holds the log. Absent if the nodes store the log themselves.
   */
  readonly store?: {
    readonly name: string;
    readonly fault: string | null;
    readonly warning?: string | null;
    /** True on a leader that has not recorded its cluster secret in the database yet. */
    readonly hasOldSecret?: boolean;
  };
}
