/**
 * Events are the only input of the core, which is a function of (state, event).
 *
 * `nowMs` is monotonic time in milliseconds and may be fractional. `wallMs` is wall-clock time, used only to timestamp
 * entries.
 */
import type { Message, ProposalRefusal } from './messages.ts';
import type { ConfChange, Index, ReplicaId, SnapshotMeta, Term } from './types.ts';

export interface Proposal {
  readonly seq: number;
  readonly data: Uint8Array;
}

export type Event =
  /** Timer event. The driver sends it at or after the time of the latest `wake-at`. */
  | { readonly type: 'time'; readonly nowMs: number; readonly wallMs: number }
  /** The host's event loop stalled for `gapMs`. Timeouts that expired meanwhile do not indicate a failed leader. */
  | { readonly type: 'stall'; readonly nowMs: number; readonly gapMs: number }
  /** While `isUp`, the peer sends heartbeats even if it is blocked, so heavy entries extend no timeout for it. */
  | { readonly type: 'heartbeat-lane'; readonly nowMs: number; readonly peer: ReplicaId; readonly isUp: boolean }
  | {
      readonly type: 'receive';
      readonly nowMs: number;
      readonly wallMs: number;
      readonly from: ReplicaId;
      readonly message: Message;
    }
  | {
      readonly type: 'propose';
      readonly nowMs: number;
      readonly wallMs: number;
      readonly proposals: readonly Proposal[];
    }
  | {
      readonly type: 'propose-conf';
      readonly nowMs: number;
      readonly wallMs: number;
      readonly seq: number;
      readonly change: ConfChange;
    }
  /** Requests a linearizable read. `seq` increases and is never reused on this replica, not even for a retry. */
  | { readonly type: 'read-index'; readonly nowMs: number; readonly seq: number }
  /** The persist effect with this number is durable. Must be reported in order. */
  | { readonly type: 'persisted'; readonly nowMs: number; readonly io: number }
  /** The state machine has applied all entries up to `index`. `digest` is '' unless `index` is a checkpoint. */
  | {
      readonly type: 'applied';
      readonly nowMs: number;
      readonly wallMs: number;
      readonly index: Index;
      readonly digest: string;
    }
  /** This replica has saved a local snapshot, so the log before it can be compacted. */
  | { readonly type: 'snapshot-saved'; readonly nowMs: number; readonly meta: SnapshotMeta; readonly compactTo: Index }
  /** A snapshot from the leader has been received and verified, but not yet installed. */
  | {
      readonly type: 'snapshot-received';
      readonly nowMs: number;
      readonly from: ReplicaId;
      readonly term: Term;
      readonly meta: SnapshotMeta;
    }
  | {
      readonly type: 'snapshot-sent';
      readonly nowMs: number;
      readonly to: ReplicaId;
      readonly index: Index;
      readonly ok: boolean;
    }
  /** The connection to a peer was lost. `reset` means that the peer's kernel reset it, so its process is gone. */
  | { readonly type: 'link-down'; readonly nowMs: number; readonly peer: ReplicaId; readonly reset: boolean }
  /** The application has found the peer unresponsive by its own, faster means. */
  | { readonly type: 'suspect'; readonly nowMs: number; readonly peer: ReplicaId }
  | { readonly type: 'link-up'; readonly nowMs: number; readonly peer: ReplicaId }
  /** Transfers leadership to `to`, or to the most up-to-date voter if `to` is null. */
  | { readonly type: 'transfer'; readonly nowMs: number; readonly wallMs: number; readonly to: ReplicaId | null }
  /** Turns the pacing of learners on or off; see learners.ts. It is off at the start. */
  | { readonly type: 'pace'; readonly nowMs: number; readonly on: boolean }
  /** On the leader, sends the committed entries to this peer now if it is a paced learner. */
  | { readonly type: 'flush'; readonly nowMs: number; readonly peer: ReplicaId }
  /** The disk state changed: a write is taking too long (`stalled`) or the disk is nearly full (`full`). */
  | { readonly type: 'disk'; readonly nowMs: number; readonly stalled: boolean; readonly full: boolean };

/** Whether a proposal was appended, and at which index. Its result is known only when that entry is applied. */
export type ProposalOutcome =
  | { readonly seq: number; readonly accepted: true; readonly index: Index; readonly term: Term }
  | { readonly seq: number; readonly accepted: false; readonly refused: ProposalRefusal };
