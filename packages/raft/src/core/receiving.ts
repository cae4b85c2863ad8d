/**
 * The entry point for messages from other replicas. The term rules (§5.1) decide whether a message is handled at all,
 * and whether it first makes this replica a follower. It is then passed to the handler for its type.
 */
import { assert } from './assert.ts';
import { recordReport } from './digests.ts';
import { campaign, handleVoteRequest, handleVoteResponse, inLease, isPromotable, learnCommit } from './election.ts';
import { handleAppend, handleHeartbeat } from './following.ts';
import { noteWaiting, serveNow } from './learners.ts';
import type { Busy, Message } from './messages.ts';
import { send } from './outbox.ts';
import { notePeerClock } from './peer-clocks.ts';
import { handleForward, handleForwardConf, handleForwardResponse } from './proposals.ts';
import { handleReadIndex, handleReadIndexResponse } from './reads.ts';
import { handleAppendResponse, handleHeartbeatResponse } from './replication.ts';
import { handleBusy } from './grace-periods.ts';
import { becomeFollower, resetElectionDeadline } from './roles.ts';
import type { RaftState } from './state.ts';
import type { ReplicaId, Term } from './types.ts';

/** Applies the term rules of §5.1, then dispatches the message. */
export function receive(s: RaftState, from: ReplicaId, message: Message): void {
  if (from === s.self || !Number.isSafeInteger(message.term) || message.term < 1) return;
  if (message.type === 'busy') return handleBusy(s, from, message.forMs);
  if (message.type === 'vote-response' || message.type === 'heartbeat-response') notePeerClock(s, from, message);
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

/** Handles a message with a lower term. Returns false if the message must be ignored. */
function handleLowerTerm(s: RaftState, from: ReplicaId, message: Exclude<Message, Busy>): boolean {
  switch (message.type) {
    case 'append':
    case 'heartbeat':
      // A lost election can leave this replica with a higher term than the leader's. Only this response makes the
      // leader learn that term (etcd#8501).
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
export function acceptLeader(s: RaftState, from: ReplicaId, term: Term): boolean {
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
