/**
 * Effects are the actions that the core requests from its host. A single executor performs them in order.
 *
 * The key ordering rule: the effects in `persist.release` may be performed only after that write is durable. Votes,
 * self-votes and append acknowledgements are emitted only there, so they cannot be sent early. Writes are performed one
 * at a time in order of `io`, and the driver may merge queued writes into one synced batch. A `send` outside `release`
 * (the leader's appends, heartbeats, requests) does not depend on the disk and is performed immediately.
 */
import type { Message, ProposalRefusal } from './messages.ts';
import type { ProposalOutcome } from './events.ts';
import type { Entry, EntryRow, HardState, Index, ReplicaId, Role, SnapshotMeta, Term, ConfState } from './types.ts';

/** Control traffic (votes, heartbeats, acknowledgements) has its own lane, so it never queues behind log data. */
export type Lane = 'control' | 'bulk';

export type Effect =
  | {
      readonly type: 'persist';
      /** Sequence number of this write. Increases by one. */
      readonly io: number;
      readonly hard: HardState;
      /** Delete entries from this index on, in the same batch as their replacements. Null if there is no conflict. */
      readonly truncateFrom: Index | null;
      readonly append: readonly Entry[];
      /** A received snapshot to install. Drops the log before it, and also the log after it if that conflicts. */
      readonly installSnapshot: SnapshotMeta | null;
      readonly release: readonly Effect[];
      /**
       * If true, there is nothing to write and `release` only waits for earlier writes. The host must still report
       * `persisted`. An example is the acknowledgement of an append that carried only a commit index.
       */
      readonly barrier?: boolean;
    }
  | { readonly type: 'send'; readonly to: ReplicaId; readonly message: Message; readonly lane: Lane }
  /** Stream the latest snapshot to a peer and report the outcome with `snapshot-sent`. */
  | { readonly type: 'send-snapshot'; readonly to: ReplicaId; readonly term: Term; readonly meta: SnapshotMeta }
  /** Apply these contiguous committed entries. Includes membership changes, which the core has already applied. */
  | { readonly type: 'apply'; readonly entries: EntryRow }
  /** Restore the state machine from the installed snapshot and report `applied`. */
  | { readonly type: 'restore'; readonly meta: SnapshotMeta }
  | { readonly type: 'proposed'; readonly outcomes: readonly ProposalOutcome[] }
  | { readonly type: 'read-ready'; readonly seq: number; readonly index: Index }
  | { readonly type: 'read-failed'; readonly seq: number; readonly refused: ProposalRefusal }
  | { readonly type: 'role'; readonly role: Role; readonly term: Term; readonly leader: ReplicaId | null }
  /** The configuration that is in effect from this index on. */
  | { readonly type: 'conf'; readonly index: Index; readonly conf: ConfState }
  /** A replica's state has diverged at this index. The replica must be fenced. */
  | {
      readonly type: 'diverged';
      readonly replica: ReplicaId;
      readonly index: Index;
      readonly ours: string;
      readonly theirs: string;
    }
  /** Send a `time` event at or after this monotonic time. Replaces any earlier `wake-at`. */
  | { readonly type: 'wake-at'; readonly atMs: number }
  /** An invariant is violated. The host must stop the process. */
  | { readonly type: 'halt'; readonly reason: string };
