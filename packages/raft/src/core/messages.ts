/**
 * Messages between replicas. Every message carries the sender's term, which is never 0 on the wire. Snapshots are
 * streamed separately and reach the core as one `snapshot-received` event.
 */
import type { ConfChange, Entry, Index, Term } from './types.ts';

/** Requests a vote (§5.2). With `pre`, it only asks whether a vote would be granted, which is not binding. */
export interface VoteRequest {
  readonly type: 'vote';
  readonly term: Term;
  readonly pre: boolean;
  readonly lastIndex: Index;
  readonly lastTerm: Term;
  /** Set for a leadership transfer: the voter must respond even if it has recently heard from a leader. */
  readonly transfer: boolean;
  /**
   * The last entry that the sender knows to be committed. A receiver that has this entry commits it too. Otherwise a
   * membership change could be known only to replicas that cannot be elected, and no election could succeed.
   */
  readonly commit?: Index;
  readonly commitTerm?: Term;
}

export interface VoteResponse {
  readonly type: 'vote-response';
  readonly term: Term;
  readonly pre: boolean;
  readonly granted: boolean;
  /** As in {@link VoteRequest}. */
  readonly commit?: Index;
  readonly commitTerm?: Term;
  /** The sender's wall clock, which its driver adds. */
  readonly wallMs?: number | undefined;
}

/** Replicates log entries (§5.3). An append without entries is a probe. */
export interface AppendRequest {
  readonly type: 'append';
  readonly term: Term;
  readonly prevIndex: Index;
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
  readonly commit: Index;
}

export interface AppendResponse {
  readonly type: 'append-response';
  readonly term: Term;
  readonly rejected: boolean;
  /** If accepted, the last index known to match the leader's log. If rejected, the `prevIndex` of the request. */
  readonly index: Index;
  /** If rejected, the last index at which the logs may match and the sender's term there (fast backtracking). */
  readonly hintIndex: Index;
  readonly hintTerm: Term;
  /** Index and digest of the sender's latest checkpoint, for divergence detection. `digest` is '' if there is none. */
  readonly digestIndex: Index;
  readonly digest: string;
}

/** The leader's heartbeat. It uses the control lane, so it never queues behind log data. */
export interface Heartbeat {
  readonly type: 'heartbeat';
  readonly term: Term;
  /** min(follower's match, commit): a follower must not commit beyond the entries that it is known to have. */
  readonly commit: Index;
  /** Highest read sequence number to confirm. It only increases and is never reused by a leader. */
  readonly readSeq: number;
}

/** Announces that the sender may be unresponsive for `forMs`; 0 cancels this. Unknown to versions before 0.3.0. */
export interface Busy {
  readonly type: 'busy';
  readonly term: Term;
  readonly forMs: number;
}

export interface HeartbeatResponse {
  readonly type: 'heartbeat-response';
  readonly term: Term;
  readonly readSeq: number;
  /** As in {@link VoteResponse}. */
  readonly wallMs?: number | undefined;
}

/** Tells the target of a leadership transfer to start an election immediately (§3.10 of the thesis). */
export interface TimeoutNow {
  readonly type: 'timeout-now';
  readonly term: Term;
}

/** Proposals that a follower forwards to the leader. They are never forwarded again: a non-leader rejects them. */
export interface ForwardedProposals {
  readonly type: 'forward';
  readonly term: Term;
  readonly proposals: readonly { readonly seq: number; readonly data: Uint8Array }[];
}

export interface ForwardResponse {
  readonly type: 'forward-response';
  readonly term: Term;
  readonly results: readonly {
    readonly seq: number;
    /** Index of the appended entry, or 0 if rejected. The origin learns the result when this index is applied. */
    readonly index: Index;
    readonly entryTerm: Term;
    readonly refused: ProposalRefusal | null;
  }[];
}

/** A membership change that a follower forwards to the leader. */
export interface ForwardedConf {
  readonly type: 'forward-conf';
  readonly term: Term;
  readonly seq: number;
  readonly change: ConfChange;
}

/** A follower's request for a read index (§6.4 of the thesis). `seq` is unique on the requesting replica. */
export interface ReadIndexRequest {
  readonly type: 'read-index';
  readonly term: Term;
  readonly seq: number;
}

export interface ReadIndexResponse {
  readonly type: 'read-index-response';
  readonly term: Term;
  readonly seq: number;
  readonly index: Index;
  readonly refused: ProposalRefusal | null;
}

/** Why the core rejected a proposal, membership change or read. The request had no effect and is safe to retry. */
export type ProposalRefusal =
  | 'not-leader'
  | 'no-leader'
  | 'overloaded'
  | 'transferring'
  | 'no-quorum'
  | 'conf-pending'
  | 'conf-invalid'
  | 'disk-full'
  | 'stopped';

export type Message =
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | TimeoutNow
  | Busy
  | ForwardedProposals
  | ForwardResponse
  | ForwardedConf
  | ReadIndexRequest
  | ReadIndexResponse;
