/**
 * The Raft core: `createCore(options)` returns `step(event) -> effects` and `status()`. This file holds all top-level
 * control flow: the term rules, the dispatch of events, and the work that follows every step.
 */
import { deliverCommitted, handleApplied } from './applying.ts';
import { assert, InvariantError } from './assert.ts';
import { recordReport } from './digests.ts';
import { handlePersisted, takeWrite } from './durability.ts';
import type { Effect } from './effects.ts';
import {
  campaign,
  checkQuorum,
  forgetLeader,
  handleElectionTimeout,
  handleVoteRequest,
  handleVoteResponse,
  inLease,
  isPromotable,
  learnCommit,
  quorumContactMs,
  repeatVoteRequest,
  suspectLeader,
} from './election.ts';
import type { Event } from './events.ts';
import { handleAppend, handleHeartbeat } from './following.ts';
import { checkDeep, checkState, checkTransition, captureState } from './invariants.ts';
import { announceWaiting, noteWaiting, serveNow, serveWaiting, setPacing, takeTurns } from './learners.ts';
import { stepDownIfRemoved } from './membership.ts';
import type { Busy, Message } from './messages.ts';
import { send } from './outbox.ts';
import type { CoreOptions, CoreStatus, RaftCore } from './port.ts';
import { handleForward, handleForwardConf, handleForwardResponse, propose, proposeConf } from './proposals.ts';
import {
  broadcastHeartbeat,
  expireForwardedReads,
  handleReadIndex,
  handleReadIndexResponse,
  needsRound,
  releaseReads,
  requestRead,
} from './reads.ts';
import { broadcastCommit, handleAppendResponse, handleHeartbeatResponse, sendAppend } from './replication.ts';
import { cancelBusy, handleBusy } from './grace-periods.ts';
import { becomeFollower, resetElectionDeadline } from './roles.ts';
import { handleSnapshotSaved, handleSnapshotSent, installSnapshot } from './snapshotting.ts';
import { createState, type RaftState } from './state.ts';
import { describeStatus } from './status.ts';
import { expireTransfer, finishTransfer, stepDownIfDiskStalled, startTransfer } from './transfer.ts';
import type { ReplicaId, Role, Term } from './types.ts';

export { decodeConfEntry, type ConfEntry } from './conf-change.ts';
export type { CoreOptions, CoreStatus, PeerStatus, RaftCore } from './port.ts';

/** Creates a core. Throws if the options are contradictory or the recovered state is inconsistent. */
export function createCore(options: CoreOptions): RaftCore {
  return new Core(options);
}

class Core implements RaftCore {
  readonly #state: RaftState;
  readonly #deepChecks: boolean;
  #started = false;
  #halted = false;
  /** The values in the last `role` effect. */
  #reportedRole: { role: Role; term: Term; leader: ReplicaId | null } | null = null;
  #wakeAtMs = Infinity;

  constructor(options: CoreOptions) {
    this.#state = createState(options);
    this.#deepChecks = options.deepChecks ?? false;
  }

  status(nowMs?: number): CoreStatus {
    return describeStatus(this.#state, nowMs ?? this.#state.nowMs, this.#halted);
  }

  step(event: Event): readonly Effect[] {
    if (this.#halted) return [];
    const s = this.#state;
    const before = captureState(s);
    s.effects = [];
    try {
      readClocks(s, event);
      // The host's timer has fired. If it fired early, a new wake-up must be requested.
      if (event.type === 'time') this.#wakeAtMs = Infinity;
      if (!this.#started) this.#start(s);
      handle(s, event);
      this.#finish(s);
      checkTransition(before, s);
      if (this.#deepChecks) checkDeep(s);
      else checkState(s);
    } catch (error) {
      this.#halted = true;
      const kind = error instanceof InvariantError ? 'invariant' : 'error';
      return [
        { type: 'halt', reason: `${kind} in ${event.type}: ${error instanceof Error ? error.message : 'unknown'}` },
      ];
    }
    return s.effects;
  }

  /** Runs before the first event: reports the configuration, delivers committed entries and starts the timer. */
  #start(s: RaftState): void {
    this.#started = true;
    s.effects.push({ type: 'conf', index: s.applying, conf: s.conf });
    deliverCommitted(s);
    resetElectionDeadline(s);
    // A sole voter can campaign immediately.
    if (isPromotable(s) && s.conf.voters.length === 1 && s.conf.votersOutgoing.length === 0) {
      s.electionDeadlineMs = s.nowMs;
    }
  }

  /** Runs after every event: delivers entries, releases reads, then emits the write, the role and the next wake-up. */
  #finish(s: RaftState): void {
    deliverCommitted(s);
    if (s.leading !== null) {
      finishTransfer(s, s.leading);
      stepDownIfRemoved(s, s.leading);
    }
    if (s.pacing) announceWaiting(s);
    if (s.waitingLearners.size > 0) serveWaiting(s);
    if (s.leading !== null) {
      releaseReads(s, s.leading);
      if (needsRound(s, s.leading)) {
        broadcastHeartbeat(s, s.leading);
        releaseReads(s, s.leading);
      }
      takeTurns(s, s.leading);
    }
    const write = takeWrite(s);
    // The write goes first, so that it runs in parallel with the sends. Messages that depend on it are in `release`.
    if (write !== null) s.effects.unshift(write);
    this.#emitRole(s);
    this.#emitWakeAt(s);
  }

  #emitRole(s: RaftState): void {
    const { role, term, leader } = s;
    const reported = this.#reportedRole;
    if (reported !== null && reported.role === role && reported.term === term && reported.leader === leader) return;
    this.#reportedRole = { role, term, leader };
    s.effects.push({ type: 'role', role, term, leader });
  }

  /** Requests a wake-up only if it is earlier than the pending one. An early wake-up is cheaper than rescheduling. */
  #emitWakeAt(s: RaftState): void {
    const atMs = nextDeadlineMs(s);
    if (atMs === Infinity || (atMs >= this.#wakeAtMs && this.#wakeAtMs > s.nowMs)) return;
    this.#wakeAtMs = atMs;
    s.effects.push({ type: 'wake-at', atMs });
  }
}

function readClocks(s: RaftState, event: Event): void {
  s.nowMs = Math.max(s.nowMs, event.nowMs);
  if (!('wallMs' in event)) return;
  s.wallMs = event.wallMs;
  s.wallAtMs = s.nowMs;
}

function nextDeadlineMs(s: RaftState): number {
  let atMs = Math.min(s.electionDeadlineMs, s.commitFlushMs);
  if (s.leading !== null) atMs = Math.min(atMs, s.leading.heartbeatDueMs, s.leading.commitDueMs);
  if (s.leading !== null) atMs = Math.min(atMs, s.leading.turnDueMs, s.leading.transfer?.deadlineMs ?? Infinity);
  for (const deadlineMs of s.forwardedReads.values()) return Math.min(atMs, deadlineMs);
  return atMs;
}

function handle(s: RaftState, event: Event): void {
  switch (event.type) {
    case 'time':
      return handleTime(s);
    case 'stall':
      return handleStall(s, event.gapMs);
    case 'receive':
      return receive(s, event.from, event.message);
    case 'propose':
      s.lastRequestMs = s.nowMs;
      return propose(s, event.proposals);
    case 'propose-conf':
      return proposeConf(s, event.seq, event.change);
    case 'read-index':
      s.lastRequestMs = s.nowMs;
      return requestRead(s, event.seq);
    case 'persisted':
      return handlePersisted(s, event.io);
    case 'applied':
      return handleApplied(s, event.index, event.digest);
    case 'snapshot-saved':
      return handleSnapshotSaved(s, event.meta, event.compactTo);
    case 'snapshot-received':
      if (acceptLeader(s, event.from, event.term)) installSnapshot(s, event.from, event.meta);
      return;
    case 'snapshot-sent':
      if (s.leading !== null) handleSnapshotSent(s.leading, event.to, event.index, event.ok);
      return;
    case 'link-down':
      return handleLinkDown(s, event.peer, event.reset);
    case 'heartbeat-lane':
      if (event.isUp) s.heartbeatLanes.add(event.peer);
      else s.heartbeatLanes.delete(event.peer);
      return;
    case 'suspect':
      return suspectLeader(s, event.peer);
    case 'link-up':
      return handleLinkUp(s, event.peer);
    case 'transfer':
      if (s.leading !== null) startTransfer(s, s.leading, event.to);
      return;
    case 'pace':
      return setPacing(s, event.on);
    case 'flush':
      return serveNow(s, event.peer);
    case 'disk':
      return handleDisk(s, event.stalled, event.full);
  }
}

function handleTime(s: RaftState): void {
  expireForwardedReads(s);
  if (s.leading === null) {
    if (s.nowMs < s.electionDeadlineMs) return;
    s.timedOutAtMs = s.nowMs;
    return handleElectionTimeout(s);
  }
  if (s.nowMs >= s.leading.commitDueMs) broadcastCommit(s, s.leading);
  expireTransfer(s, s.leading);
  stepDownIfDiskStalled(s, s.leading);
  if (s.leading === null || s.nowMs < s.leading.heartbeatDueMs) return;
  if (checkQuorum(s, s.leading)) broadcastHeartbeat(s, s.leading);
}

/** Handles a local stall. Timeouts of peers are reset, but a leader may have been replaced meanwhile. */
function handleStall(s: RaftState, gapMs: number): void {
  const contactMs = s.leading === null ? Math.max(s.leaderContactMs, s.leaderBusyAtMs) : quorumContactMs(s, s.leading);
  s.blocked.record(s.nowMs, gapMs);
  const isExcused = s.blocked.excusesLatest(Math.max(contactMs, s.timedOutAtMs));
  if (s.leading === null) {
    if (isExcused) resetElectionDeadline(s);
    return;
  }
  if (isExcused) s.leading.quorumGraceMs = Math.max(s.leading.quorumGraceMs, s.nowMs + s.config.electionMinMs);
  // The heartbeat below postpones the regular check.
  if (!checkQuorum(s, s.leading)) return;
  // The stall was long enough for an election, so confirm leadership before accepting more proposals.
  if (gapMs >= s.config.electionMinMs) {
    s.readSeq += 1;
    s.leading.confirmSeq = s.readSeq;
  }
  broadcastHeartbeat(s, s.leading);
}

function handleLinkDown(s: RaftState, peer: ReplicaId, reset: boolean): void {
  s.down.add(peer);
  const progress = s.leading?.progress.get(peer);
  // In-flight messages are lost. Replication resumes on the next heartbeat response or when the link is back.
  if (progress !== undefined) {
    progress.pendingSnapshot = 0;
    // A probe keeps its position. Restarting it from `match`, which is 0 on a new leader, could trigger a snapshot.
    if (progress.state !== 'probe') progress.becomeProbe();
  }
  cancelBusy(s, peer);
  if (reset && s.leader === peer) forgetLeader(s);
}

function handleLinkUp(s: RaftState, peer: ReplicaId): void {
  s.down.delete(peer);
  repeatVoteRequest(s, peer);
  const progress = s.leading?.progress.get(peer);
  if (progress === undefined) return;
  progress.paused = false;
  sendAppend(s, peer, progress, 'probe');
}

/** A leader with a stalled disk must step down, even though it can still send heartbeats (etcd#13527). */
function handleDisk(s: RaftState, stalled: boolean, full: boolean): void {
  s.diskStalled = stalled;
  s.diskFull = full;
  if (!stalled || s.leading === null) return;
  startTransfer(s, s.leading, null);
  stepDownIfDiskStalled(s, s.leading);
}

/** Applies the term rules of §5.1, then dispatches the message. */
function receive(s: RaftState, from: ReplicaId, message: Message): void {
  if (from === s.self || !Number.isSafeInteger(message.term) || message.term < 1) return;
  if (message.type === 'busy') return handleBusy(s, from, message.forMs);
  if (message.type === 'heartbeat-response' && (s.leading === null || message.term < s.term)) noteWaiting(s, from);
  if (message.term > s.term && !handleHigherTerm(s, from, message)) return;
  if (message.term < s.term && !handleLowerTerm(s, from, message)) return;
  const progress = s.leading?.progress.get(from);
  if (progress !== undefined && message.term === s.term) progress.lastContactMs = s.nowMs;
  dispatch(s, from, message);
}

/** Handles a message with a higher term. Returns false if the message must be ignored. */
function handleHigherTerm(s: RaftState, from: ReplicaId, message: Message): boolean {
  if (message.type === 'vote') {
    if (!message.transfer && inLease(s)) return false;
    // A pre-vote request does not change the term.
    if (message.pre) return true;
    if (!s.mayVote) return false;
  }
  // A granted pre-vote carries the future term that this replica asked about, so do not adopt it.
  if (message.type === 'vote-response' && message.pre && message.granted) return true;
  const isLeader = message.type === 'append' || message.type === 'heartbeat';
  becomeFollower(s, message.term, isLeader ? from : null);
  return true;
}

function handleLowerTerm(s: RaftState, from: ReplicaId, message: Exclude<Message, Busy>): boolean {
  switch (message.type) {
    case 'append':
    case 'heartbeat':
      // Report the higher term, which a lost election left behind. The leader cannot learn it otherwise (etcd#8501).
      send(s, from, {
        type: 'append-response',
        term: s.term,
        rejected: true,
        index: 0,
        hintIndex: 0,
        hintTerm: 0,
        digestIndex: 0,
        digest: '',
      });
      return false;
    case 'vote':
      learnCommit(s, message);
      if (message.pre && s.mayVote) send(s, from, { type: 'vote-response', term: s.term, pre: true, granted: false });
      return false;
    case 'forward':
    case 'forward-conf':
    case 'forward-response':
    case 'read-index':
    case 'read-index-response':
      // Forwarded requests and their responses are handled whatever their term.
      return true;
    case 'vote-response':
    case 'append-response':
    case 'heartbeat-response':
    case 'timeout-now':
      return false;
  }
}

/** Records contact with the leader of `term`. Returns false if that term is stale. */
function acceptLeader(s: RaftState, from: ReplicaId, term: Term): boolean {
  if (term < s.term) return false;
  assert(term > s.term || s.leading === null, 'one leader per term');
  assert(term > s.term || s.leader === null || s.leader === from, 'one leader per term');
  if (term > s.term || s.role !== 'follower' || s.leader !== from) becomeFollower(s, term, from);
  s.leaderContactMs = s.nowMs;
  resetElectionDeadline(s);
  return true;
}

function dispatch(s: RaftState, from: ReplicaId, message: Exclude<Message, Busy>): void {
  switch (message.type) {
    case 'vote':
      return handleVoteRequest(s, from, message);
    case 'vote-response':
      return handleVoteResponse(s, from, message);
    case 'append':
      if (acceptLeader(s, from, message.term)) handleAppend(s, from, message);
      return;
    case 'heartbeat':
      if (acceptLeader(s, from, message.term)) handleHeartbeat(s, from, message);
      return;
    case 'append-response':
      if (s.leading === null) return;
      recordReport(s, s.leading, from, message);
      return handleAppendResponse(s, s.leading, from, message);
    case 'heartbeat-response':
      if (s.leading !== null) handleHeartbeatResponse(s, s.leading, from, message);
      return;
    case 'timeout-now':
      // Skip the pre-vote, since the leader itself requested this election.
      if (s.leading === null && isPromotable(s)) campaign(s, { pre: false, transfer: true });
      return;
    case 'forward':
      return handleForward(s, from, message);
    case 'forward-response':
      return handleForwardResponse(s, message);
    case 'forward-conf':
      return handleForwardConf(s, from, message);
    case 'read-index':
      serveNow(s, from);
      return handleReadIndex(s, from, message);
    case 'read-index-response':
      return handleReadIndexResponse(s, message);
  }
}
