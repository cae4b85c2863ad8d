/**
 * The state of a replica, without behavior. Each field names the files in this folder that write it. If none is named,
 * the field is set once at creation. invariants.ts checks the invariants.
 */
import type { LogClock } from './log-time.ts';
import { BlockedTime } from './blocked-time.ts';
import { resolveConfig, type CoreConfig } from './config.ts';
import type { Effect } from './effects.ts';
import { assert } from './assert.ts';
import { RaftLog } from './log.ts';
import type { CoreOptions } from './port.ts';
import type { Progress } from './progress.ts';
import { Random } from './random.ts';
import type { ConfState, Entry, HardState, Index, ReplicaId, Role, SnapshotMeta, Term } from './types.ts';

/** A linearizable read that is waiting at the leader for a round of heartbeats. */
export interface PendingRead {
  /** Sequence number of the read on the requesting replica. */
  readonly seq: number;
  /** The requesting replica: the leader itself, or the follower that forwarded the read. */
  readonly from: ReplicaId;
  /** Commit index at the time of the request, or -1 until the first commit of the term. Written once by reads.ts. */
  index: Index;
  /** The read is confirmed once a quorum has acknowledged a heartbeat with this or a later sequence number. */
  readonly confirmSeq: number;
}

/** A leadership transfer in progress. The leader rejects proposals meanwhile. */
export interface Transfer {
  /** The target, which is a voter other than the leader. */
  readonly to: ReplicaId;
  /** Monotonic time at which the transfer is aborted. */
  readonly deadlineMs: number;
  /** Whether the target has caught up and TimeoutNow has been sent. Set by transfer.ts and never cleared. */
  timeoutNowSent: boolean;
}

/** Leader-only state. It is dropped as a whole on stepping down, so nothing leaks into another term. */
export interface Leadership {
  /**
   * Progress of each other member, sorted by id. Updated by replication.ts, reads.ts and raft.ts. membership.ts adds
   * and removes members.
   */
  readonly progress: Map<ReplicaId, Progress>;
  /** The part of `progress` that receives broadcasts. Written by learners.ts. */
  readonly unpaced: Map<ReplicaId, Progress>;
  /** The rest of `progress`: the paced learners, in the order of their next turns. Written by learners.ts. */
  turns: (readonly [ReplicaId, Progress])[];
  /** Time of the next turn, or Infinity without paced learners. Written by learners.ts and replication.ts. */
  turnDueMs: number;
  /** How many learners this new leader has yet to contact at a faster pace. Written by learners.ts and replication.ts. */
  fastTurns: number;
  /**
   * Index of the no-op that started the term. Only entries from here on are committed by counting replicas (§5.4.2).
   */
  readonly termStart: Index;
  /**
   * Membership changes are rejected until this index has been delivered, which allows one change at a time and none
   * before the no-op. Only increases. Written by membership.ts.
   */
  pendingConfIndex: Index;
  /** Size of the uncommitted entries appended in this term. Never negative. Written by replication.ts. */
  uncommittedBytes: number;
  /**
   * If the leader was removed or demoted, it steps down once this index is committed; otherwise 0. Written once by
   * membership.ts.
   */
  stepDownIndex: Index;
  /** Monotonic time of the next heartbeat. Written by reads.ts, which sends the heartbeats. */
  heartbeatDueMs: number;
  /**
   * When to send the commit index to followers that have not received it with an append, or Infinity if none is
   * pending. Written by replication.ts.
   */
  commitDueMs: number;
  /**
   * CheckQuorum is suspended until this time, because responses may still be unread after a stall or the followers may
   * be applying a heavy entry. Written by raft.ts and grace-periods.ts.
   */
  quorumGraceMs: number;
  /**
   * Proposals are rejected until a quorum has confirmed this read sequence, or 0 if no confirmation is needed. Written
   * by raft.ts.
   */
  confirmSeq: number;
  /** Pending reads in order of `confirmSeq`, at most `maxPendingReads`. Written by reads.ts. */
  reads: PendingRead[];
  /** Highest read sequence sent in a heartbeat of this term. Never above `readSeq`. Written by reads.ts. */
  readSeqSent: number;
  /** The transfer in progress. Written by transfer.ts. membership.ts aborts it if the target is no longer a voter. */
  transfer: Transfer | null;
  /** Digests reported by followers, by index. Written and bounded by digests.ts. */
  readonly reports: Map<Index, Map<ReplicaId, string>>;
  /** Replicas already reported as diverged, so that each is reported once per term. Written by digests.ts. */
  readonly diverged: Set<ReplicaId>;
}

/** A persist effect that the host has not confirmed yet. */
export interface PendingWrite {
  readonly io: number;
  /**
   * The log is durable up to this index once the write completes. following.ts and snapshotting.ts lower it if the
   * entries are truncated meanwhile (the ABA problem of asynchronous writes). Never increases.
   */
  durableTo: Index;
  /** Term of the self-vote that this write persists, or 0 if there is none. */
  readonly selfVoteTerm: Term;
  /** The snapshot that takes effect when this write completes. */
  readonly install: SnapshotMeta | null;
}

/** The writes collected during one step. durability.ts turns them into one persist effect. */
export interface Draft {
  /** Delete the log from this index on in the same batch, or null if there is no conflict. Written by following.ts. */
  truncateFrom: Index | null;
  /** Entries to append after any truncation. Written by following.ts and replication.ts. */
  append: Entry[];
  /** A received snapshot to install. Written by snapshotting.ts. */
  install: SnapshotMeta | null;
  /** Whether the hard state contains a self-vote, which counts once it is durable. Written by roles.ts. */
  selfVote: boolean;
  /** Votes and acknowledgements that must wait until the write is durable. Written only by outbox.ts. */
  release: Effect[];
}

export interface RaftState extends LogClock {
  /** The id of this replica. It never changes for a data directory. */
  readonly self: ReplicaId;
  readonly config: CoreConfig;
  /** Random generator, used only for election timeouts. */
  readonly random: Random;
  /** False if the disk may have lost votes or acknowledged entries. The replica then never votes or campaigns. */
  readonly mayVote: boolean;
  /** Selects the proposals that a leader accepts despite `diskFull`. */
  readonly isEssential: CoreOptions['isEssential'];
  /** The leads of the peers' wall clocks, or null if a response had none. Written by peer-clocks.ts. */
  readonly peerLeadsMs: Map<ReplicaId, number | null>;

  /** Latest term seen. Never decreases, and is persisted before dependent messages are sent. Written by roles.ts. */
  term: Term;
  /**
   * The candidate that this replica voted for in `term`. Set at most once per term. Written by election.ts. roles.ts
   * clears it in a new term and sets the self-vote.
   */
  vote: ReplicaId | null;
  /** A candidate or leader has voted for itself and has `mayVote` set. Written by roles.ts (figure 4). */
  role: Role;
  /** The leader of `term`, if known. Equals `self` exactly when the role is leader. Written by roles.ts. */
  leader: ReplicaId | null;
  /**
   * The log is contiguous and its terms never decrease. following.ts and replication.ts append to it, following.ts
   * truncates it, and snapshotting.ts compacts or resets it.
   */
  readonly log: RaftLog;
  /**
   * Highest index known to be committed. Never decreases, and commit <= log.lastIndex. Written by replication.ts on the
   * leader, and otherwise by following.ts, election.ts and snapshotting.ts.
   */
  commit: Index;
  /**
   * Highest index on the local disk, and durable <= log.lastIndex. Raised by durability.ts. Lowered by following.ts and
   * snapshotting.ts when the log is truncated.
   */
  durable: Index;
  /**
   * Highest index delivered to the host. Never decreases, and applied <= applying <= min(commit, durable). Written by
   * applying.ts and snapshotting.ts.
   */
  applying: Index;
  /** Highest index that the host reported as applied. Never decreases. Written by applying.ts. */
  applied: Index;
  /** Latest snapshot on the local disk. The log starts at or before its index + 1. Written by snapshotting.ts. */
  snapshot: SnapshotMeta | null;
  /** The configuration in effect at `applying`. Written by membership.ts and snapshotting.ts. */
  conf: ConfState;
  /** A received snapshot is being written, so nothing is applied. Written by snapshotting.ts and durability.ts. */
  installing: boolean;
  /**
   * On a follower, the highest index at which an append of this term proved that the log matches the leader's, or 0.
   * The leader's commit index is adopted only up to here. Raised by following.ts and snapshotting.ts, and cleared by
   * roles.ts in a new term.
   */
  matched: Index;

  /** Votes in the current campaign. Each voter's first response counts. Written by election.ts, cleared by roles.ts. */
  votes: Map<ReplicaId, boolean>;
  /** Whether the current campaign is part of a leadership transfer. Written by election.ts. */
  campaignTransfer: boolean;
  /** When the election timer expires, or Infinity on the leader. Written by roles.ts, election.ts and raft.ts. */
  electionDeadlineMs: number;
  /**
   * No campaign starts before this time, because the leader is applying a heavy entry. Reset when the leader changes.
   * Written by grace-periods.ts and roles.ts.
   */
  leaderGraceUntilMs: number;
  /** No campaign starts before this time, because the leader has announced that it is busy. */
  leaderBusyUntilMs: number;
  /** Time of the current leader's latest `busy` message. Written by grace-periods.ts and roles.ts. */
  leaderBusyAtMs: number;
  /** The peers that send heartbeats even while they are blocked. Written by raft.ts. */
  readonly heartbeatLanes: Set<ReplicaId>;
  /** The stalls that the host has reported. Written by raft.ts. */
  readonly blocked: BlockedTime;
  /** Time of the latest election timeout. Written by raft.ts. */
  timedOutAtMs: number;
  /** Time of the last contact with the leader, or -Infinity if there was none. Written by raft.ts. */
  leaderContactMs: number;
  /** Leader-only state. Non-null exactly when the role is leader. Written by roles.ts. */
  leading: Leadership | null;
  /**
   * Sequence number of the latest read round. It only increases during the life of the process, so an old response can
   * never confirm a new read. Written by reads.ts and raft.ts.
   */
  readSeq: number;
  /**
   * Deadlines of the reads forwarded to the leader, by sequence number and oldest first. At most `maxPendingReads`.
   * Written by reads.ts.
   */
  readonly forwardedReads: Map<number, number>;
  /** Peers whose link is known to be down. Written by raft.ts. */
  readonly down: Set<ReplicaId>;
  /**
   * The disk state that the host last reported. A replica with a stalled disk neither leads nor campaigns, and a leader
   * with a full disk accepts only essential proposals. Both are written by raft.ts.
   */
  diskStalled: boolean;
  diskFull: boolean;
  /** Whether learners are paced. Written by learners.ts. */
  pacing: boolean;
  /** Time of the latest local proposal or read. Written by raft.ts. */
  lastRequestMs: number;
  /** Whether this learner has told the voters that it waits for a leader. Written by learners.ts. */
  hasAnnouncedWaiting: boolean;
  /** The learners that wait for a leader, each with the time at which it said so. Written by learners.ts. */
  readonly waitingLearners: Map<ReplicaId, number>;
  /** Local state digests by index, oldest first. At most `maxCheckpoints`. Written by digests.ts. */
  readonly checkpoints: Map<Index, string>;
  /** The latest checkpoint, which is sent in every append response. Written by digests.ts. */
  lastCheckpoint: { readonly index: Index; readonly digest: string };

  /** Sequence number of the last persist effect. Written by durability.ts. */
  io: number;
  /** Hard state in the last persist effect. Written by durability.ts. */
  hardWritten: HardState;
  /** Incomplete writes, oldest first. They complete in this order. Written by durability.ts. */
  readonly writes: PendingWrite[];
  /** When to flush an unpersisted commit index, or Infinity if there is none. Written by durability.ts. */
  commitFlushMs: number;
  /** The writes of the current step. */
  draft: Draft;
  /** The effects of the current step, in execution order. raft.ts resets the list, and all files add to it. */
  effects: Effect[];
}

export function emptyDraft(): Draft {
  return { truncateFrom: null, append: [], install: null, selfVote: false, release: [] };
}

export function createState(options: CoreOptions): RaftState {
  const { recovered, nowMs } = options;
  const { hard, snapshot } = recovered;
  const snapshotIndex = snapshot?.index ?? 0;
  const baseIndex = recovered.firstIndex - 1;
  assert(baseIndex <= snapshotIndex, 'no gap between snapshot and log');
  const baseTerm = baseIndex === 0 ? 0 : baseIndex === snapshotIndex ? snapshot?.term : undefined;
  const log = new RaftLog(recovered.entries, recovered.firstIndex, baseTerm);
  assert(log.lastIndex >= snapshotIndex, 'the log must reach the snapshot');
  // A disk that lost its tail may violate the next two checks. Such a replica does not vote, so it may start anyway.
  assert(!options.mayVote || hard.commit <= log.lastIndex, 'the commit index must not be beyond the log');
  assert(!options.mayVote || hard.term >= log.lastTerm, 'no entry may have a term above the current term');
  return {
    self: options.self,
    config: resolveConfig(options.config ?? {}),
    random: new Random(options.seed),
    mayVote: options.mayVote,
    isEssential: options.isEssential,
    nowMs,
    wallMs: options.wallMs,
    wallAtMs: nowMs,
    logLeadMs: null,
    stampedAtMs: nowMs,
    unconfirmedLeadMs: undefined,
    aheadSinceMs: undefined,
    peerLeadsMs: new Map(),
    term: Math.max(hard.term, log.lastTerm),
    vote: hard.term < log.lastTerm ? null : hard.vote,
    role: 'follower',
    leader: null,
    log,
    commit: Math.max(Math.min(hard.commit, log.lastIndex), snapshotIndex),
    durable: log.lastIndex,
    applying: snapshotIndex,
    applied: snapshotIndex,
    snapshot,
    conf: snapshot?.conf ?? recovered.conf,
    installing: false,
    matched: 0,
    votes: new Map(),
    campaignTransfer: false,
    electionDeadlineMs: Infinity,
    leaderGraceUntilMs: 0,
    leaderBusyUntilMs: 0,
    leaderBusyAtMs: -Infinity,
    heartbeatLanes: new Set(),
    blocked: new BlockedTime(),
    timedOutAtMs: -Infinity,
    leaderContactMs: -Infinity,
    leading: null,
    readSeq: 0,
    forwardedReads: new Map(),
    down: new Set(),
    diskStalled: false,
    diskFull: false,
    pacing: false,
    lastRequestMs: -Infinity,
    hasAnnouncedWaiting: false,
    waitingLearners: new Map(),
    checkpoints: new Map(),
    lastCheckpoint: { index: 0, digest: '' },
    io: 0,
    hardWritten: hard,
    writes: [],
    commitFlushMs: Infinity,
    draft: emptyDraft(),
    effects: [],
  };
}
