/** The wall clocks of the other replicas, which they report with their votes and heartbeat responses. */
import { type MajorityClock, wallLeadOf } from './log-time.ts';
import type { HeartbeatResponse, VoteResponse } from './messages.ts';
import { membersOf, quorumValue } from './quorum.ts';
import type { RaftState } from './state.ts';
import type { ReplicaId } from './types.ts';

export function notePeerClock(s: RaftState, from: ReplicaId, { wallMs }: VoteResponse | HeartbeatResponse): void {
  s.peerLeadsMs.set(from, wallMs === undefined ? null : wallMs - s.nowMs);
  if (s.peerLeadsMs.size <= 2 * (s.conf.voters.length + s.conf.learners.length)) return;
  const members = new Set(membersOf(s.conf));
  for (const id of s.peerLeadsMs.keys()) if (!members.has(id)) s.peerLeadsMs.delete(id);
}

/** A replica whose response has no clock is taken to agree with this one. */
export function majorityClock(s: RaftState): MajorityClock {
  const boundWith = (unknownMs: number): number =>
    quorumValue(s.conf, (id) => {
      const leadMs = id === s.self ? null : s.peerLeadsMs.get(id);
      return leadMs === undefined ? unknownMs : (leadMs ?? wallLeadOf(s));
    });
  return {
    lowLeadMs: boundWith(-Infinity),
    highLeadMs: boundWith(Infinity),
    maySlowDown: true,
  };
}
