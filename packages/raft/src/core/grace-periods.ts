/**
 * Grace periods for heavy entries. A replica is unresponsive while it applies an entry of several megabytes, and its
 * peers can predict this because they have the same entry. Followers therefore wait longer for the leader, and the
 * leader for its followers, in proportion to the size. Only timeouts are extended: a connection reset still triggers a
 * fast failover, and safety does not depend on timing. A peer can also announce other blocking work, see
 * `driver/busy.ts`. Neither extends the timeouts for a peer whose heartbeat thread is connected.
 */
import { entryBytes } from './log.ts';
import { isVoter } from './quorum.ts';
import { resetElectionDeadline } from './roles.ts';
import type { Leadership, RaftState } from './state.ts';
import type { Entry, ReplicaId } from './types.ts';

/** Whether applying this entry takes long enough to extend timeouts. */
export function isHeavy(s: RaftState, entry: Entry): boolean {
  return entryBytes(entry) >= s.config.heavyEntryBytes;
}

function neededMs(s: RaftState, entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) if (isHeavy(s, entry)) bytes += entryBytes(entry);
  return Math.min((bytes / s.config.heavyEntryBytes) * s.config.heavyEntryMs, s.config.heavyMaxMs);
}

/** Extends a follower's election deadline by the time needed to apply `entries`. */
export function extendElectionDeadline(s: RaftState, entries: readonly Entry[]): void {
  const neededUntilMs = s.nowMs + neededMs(s, entries);
  if (neededUntilMs === s.nowMs || (s.leader !== null && s.heartbeatLanes.has(s.leader))) return;
  s.leaderGraceUntilMs = Math.max(s.leaderGraceUntilMs, neededUntilMs);
  s.electionDeadlineMs = Math.max(s.electionDeadlineMs, s.leaderGraceUntilMs);
}

/** Extends the leader's CheckQuorum deadline by the time needed to apply `entries`. */
export function extendQuorumDeadline(s: RaftState, leading: Leadership, entries: readonly Entry[]): void {
  const neededUntilMs = s.nowMs + neededMs(s, entries);
  if (neededUntilMs === s.nowMs) return;
  const needsGrace = (id: ReplicaId): boolean => isVoter(s.conf, id) && !s.heartbeatLanes.has(id);
  if (leading.progress.keys().some(needsGrace)) leading.quorumGraceMs = Math.max(leading.quorumGraceMs, neededUntilMs);
}

/** Whether the leader has just reported that it is busy. An announcement alone does not show that it is still alive. */
export function isLeaderBusy(s: RaftState, nowMs: number): boolean {
  return nowMs - s.leaderBusyAtMs < s.config.electionMinMs;
}

/**
 * Restores the normal timeouts for a peer whose link is down. A crash during long work is not reported as a reset,
 * because the connection was idle before it. A peer that is still alive repeats its announcement.
 */
export function cancelBusy(s: RaftState, peer: ReplicaId): void {
  const progress = s.leading?.progress.get(peer);
  if (progress !== undefined) {
    progress.busyUntilMs = 0;
  } else if (s.leader === peer && s.leaderBusyUntilMs > s.nowMs) {
    s.leaderBusyUntilMs = 0;
    resetElectionDeadline(s);
  }
}

export function handleBusy(s: RaftState, from: ReplicaId, forMs: number): void {
  const progress = s.leading?.progress.get(from);
  if (progress !== undefined) {
    progress.lastContactMs = s.nowMs;
    progress.busyUntilMs = s.nowMs + forMs;
  } else if (s.leader === from) {
    s.leaderBusyAtMs = s.nowMs;
    s.leaderBusyUntilMs = s.nowMs + forMs;
    resetElectionDeadline(s);
  }
}
