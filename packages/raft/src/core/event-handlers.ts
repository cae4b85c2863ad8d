/**
 * Passes each event to its handler, and handles the local events that concern several parts of the algorithm: timers,
 * stalls, and changes of a link or the disk. Messages from other replicas go to `receiving.ts`.
 */
import { handleApplied } from './applying.ts';
import { handlePersisted } from './durability.ts';
import {
  checkQuorum,
  forgetLeader,
  handleElectionTimeout,
  quorumContactMs,
  repeatVoteRequest,
  suspectLeader,
} from './election.ts';
import type { Event } from './events.ts';
import { serveNow, setPacing } from './learners.ts';
import { propose, proposeConf } from './proposals.ts';
import { broadcastHeartbeat, expireForwardedReads, requestRead } from './reads.ts';
import { acceptLeader, receive } from './receiving.ts';
import { broadcastCommit, sendAppend } from './replication.ts';
import { cancelBusy } from './grace-periods.ts';
import { resetElectionDeadline } from './roles.ts';
import { handleSnapshotSaved, handleSnapshotSent, installSnapshot } from './snapshotting.ts';
import type { RaftState } from './state.ts';
import { expireTransfer, stepDownIfDiskStalled, startTransfer } from './transfer.ts';
import type { ReplicaId } from './types.ts';

export function handleEvent(s: RaftState, event: Event): void {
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
