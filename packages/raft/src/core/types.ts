/**
 * Basic Raft data types: ids, log entries, durable state and membership.
 *
 * The vocabulary follows the Raft paper and etcd/raft, so that their scenarios can be compared with ours.
 */

/**
 * Identifies one replica on one disk as `name#incarnation`, such as `n1#9f2c01ab`. The incarnation is generated when
 * the data directory is created and never reused, so a node that lost its disk cannot vote under its old id.
 */
export type ReplicaId = string;

/** Position in the log, from 1. 0 means "before the first entry". Safe integer. */
export type Index = number;

/** Election epoch, from 1. 0 means "no term yet". Safe integer. */
export type Term = number;

/** Kind of an entry: a state machine command, a membership change, or the no-op that starts a leader's term. */
export const EntryKind = { normal: 0, conf: 1, noop: 2 } as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

/** An entry of the replicated log. It is immutable, so `data` is shared and not copied. */
export interface Entry {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  /**
   * Timestamp from the leader that appended the entry, in milliseconds since the epoch. The state machine's time is
   * `max(previous, stampMs)`, which is the only clock that replicated state may read.
   */
  readonly stampMs: number;
  /** The replica whose caller is waiting for the result, or '' if there is no caller, as for a no-op. */
  readonly origin: ReplicaId;
  /**
   * Sequence number of the proposal at its origin. (origin, seq) is unique, as each process starts at a random number.
   */
  readonly seq: number;
  /** The command. A `conf` entry holds a {@link ConfChange} and the resulting configuration; see `decodeConfEntry`. */
  readonly data: Uint8Array;
}

/**
 * Immutable entries that are stored as bytes and decoded on access. A million long-lived objects would block the event
 * loop during garbage collection. Positions start at 0.
 */
export interface PackedEntries extends Iterable<Entry> {
  readonly length: number;
  /** Like `Array.prototype.at`: negative positions count from the end, and out-of-range ones return undefined. */
  at(position: number): Entry | undefined;
  /** Decodes the entries in the range [from, to). Requires 0 <= from <= to <= length. */
  slice(from: number, to: number): Entry[];
  /** Returns the range [from, to) without decoding it. */
  part(from: number, to: number): PackedEntries;
  /** Position of the first membership change in [from, to), or -1 if there is none. Decodes no entries. */
  firstConf(from: number, to: number): number;
}

/** A range of entries with consecutive indexes, either decoded or packed. */
export type EntryRow = readonly Entry[] | PackedEntries;

/** State that must be durable before any message that depends on it is sent ("persistent state" in figure 2). */
export interface HardState {
  readonly term: Term;
  /** Candidate voted for in `term`, or null. */
  readonly vote: ReplicaId | null;
  /** Highest index known committed. Not required for safety; saves work after a restart. */
  readonly commit: Index;
}

/** A cluster configuration. It is joint if `votersOutgoing` is non-empty, and then needs both majorities (§6). */
export interface ConfState {
  readonly voters: readonly ReplicaId[];
  readonly votersOutgoing: readonly ReplicaId[];
  /** Members that receive the log but do not count toward quorums. */
  readonly learners: readonly ReplicaId[];
  /** Outgoing voters that become learners when the joint configuration is left. */
  readonly learnersNext: readonly ReplicaId[];
  /** Whether the leader leaves the joint configuration automatically once it is committed. */
  readonly autoLeave: boolean;
}

/** One step of a membership change. */
export interface ConfStep {
  readonly op: 'add-voter' | 'add-learner' | 'remove';
  readonly id: ReplicaId;
}

/** A membership change. Several steps are applied jointly (§6), and no steps means "leave the joint configuration". */
export interface ConfChange {
  readonly steps: readonly ConfStep[];
  /** Opaque data from the caller, such as addresses. The state machine receives it with the entry. */
  readonly context: Uint8Array;
}

/** Snapshot metadata. The storage and the state machine handle the content. */
export interface SnapshotMeta {
  readonly index: Index;
  readonly term: Term;
  readonly conf: ConfState;
  /** Digest of the state machine at `index`, hex. Checked after restore. */
  readonly digest: string;
  readonly sizeBytes: number;
  /** SHA-256 of the content in hex, verified by the receiver. Absent until a store has written the snapshot. */
  readonly checksum?: string;
}

/** Role of a replica. A `pre-candidate` checks whether it could win before raising its term (§9.6 of the thesis). */
export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/** The only voter of a group whose log is in an external database. All nodes follow it as their leader. */
export const STORE_REPLICA: ReplicaId = 'store#0';

/** The configuration of a replica that does not belong to a cluster yet. */
export const EMPTY_CONF: ConfState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};
