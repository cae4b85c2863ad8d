/**
 * Decides which members vote. The others are Raft learners, and full members in every other way.
 *
 * Each change adds or removes one vote, because the voters of a lease may be at most one change behind: see
 * steering/keep-alive/README.md. A replacement is a promotion, after which there is a surplus and the worst voter is demoted. That
 * needs no memory, so a new leader completes it.
 *
 * Only a member that has the log gains a vote, and such a member loses its vote only if all voters have the log. So no
 * change lowers the number of tolerated failures, except to that of the wanted number of voters. The leader always
 * keeps its vote, so no change causes an election.
 */
import type { ConfStep } from '@flotilla/raft';
import { majorityOf } from '@flotilla/shared/spare';

/** A voter is replaced after it has failed for this long, which is longer than an ordinary restart. */
export const FAILED_AFTER_MS = 10_000;
/** A member must be stable for this long before it votes instead of another, as in HashiCorp's autopilot. */
export const STABLE_AFTER_MS = 5_000;
/** The same if the other member is healthy. A zone that keeps failing and returning must not attract votes. */
export const REBALANCE_AFTER_MS = 30_000;

/** What the leader knows about a member. */
export interface VoterFacts {
  readonly replica: string;
  readonly isVoter: boolean;
  readonly isLeader: boolean;
  readonly isWitness: boolean;
  /** Members without a zone share the zone ''. */
  readonly zone: string;
  /** The member responds, and has nearly all of the log. */
  readonly isCurrent: boolean;
  /** The member is drained or fenced, so it may stop at any moment. */
  readonly isDrained: boolean;
  /** How long the member has been responding, in service and with free disk space. Null if it is not. */
  readonly stableMs: number | null;
  /** How long the member has been behind, unresponsive or out of disk space. */
  readonly failedMs: number;
}

export interface VoterChange {
  readonly reason: 'too few voters' | 'too many voters' | 'voter failed' | 'voter drained' | 'better placement';
  readonly step: ConfStep;
}

type Members = readonly VoterFacts[];

/** Returns the next change towards `wantedCount` healthy voters, or null if none is both needed and safe. */
export function planVoters(members: Members, wantedCount: number): VoterChange | null {
  const voters = members.filter(({ isVoter }) => isVoter);
  const learners = members.filter(({ isVoter, isCurrent }) => !isVoter && isCurrent);
  if (voters.filter(({ isCurrent }) => isCurrent).length < majorityOf(voters.length)) return null;
  if (voters.length > wantedCount) return shrink(voters);
  if (voters.length === wantedCount) return replace(voters, learners) ?? rebalance(voters, learners);
  const candidates = members.length <= wantedCount ? learners : stableFor(0, learners);
  return promote(bestAddition(candidates, voters), 'too few voters') ?? dropFailed(voters, wantedCount);
}

/**
 * In a cluster with too few voters, a replacement is promoted without creating a surplus. An even number of voters needs
 * one vote more than the odd number below it, so without its failed voter the cluster tolerates one more failure. Every
 * previous quorum remains one, and the member is promoted again when it returns. With an odd number, a demotion gains
 * nothing, and would keep the member from restoring a lost quorum.
 */
function dropFailed(voters: Members, wantedCount: number): VoterChange | null {
  if (wantedCount === Infinity || voters.length % 2 === 1) return null;
  // A voter that only lacks disk space has the log, so it would be promoted again at once.
  const failed = voters.find((voter) => !voter.isLeader && !voter.isCurrent && hasFailed(voter));
  return failed === undefined ? null : { reason: 'voter failed', step: { op: 'add-learner', id: failed.replica } };
}

function shrink(voters: Members): VoterChange | null {
  const followers = voters.filter(({ isLeader }) => !isLeader).sort((a, b) => b.failedMs - a.failedMs);
  const absent = followers.find(({ isCurrent }) => !isCurrent);
  // The members of a new cluster need a moment to announce their zones.
  const mayChoose = stableFor(STABLE_AFTER_MS, followers).length > 0;
  const unfit = absent ?? followers.find(({ stableMs }) => stableMs === null);
  const demoted = unfit ?? (mayChoose ? worstFirst(voters)[0] : undefined);
  return demoted === undefined ? null : { reason: 'too many voters', step: { op: 'add-learner', id: demoted.replica } };
}

function replace(voters: Members, learners: Members): VoterChange | null {
  const unfit = voters.filter((voter) => !voter.isLeader && (hasFailed(voter) || voter.isDrained));
  if (unfit.length === 0) return null;
  const staying = voters.filter((voter) => !unfit.includes(voter));
  const added = bestAddition(stableFor(STABLE_AFTER_MS, learners), staying);
  return promote(added, unfit.some(hasFailed) ? 'voter failed' : 'voter drained');
}

/** Moves a vote to a witness, or to a zone with at least two votes less. Each move is a strict gain, so they end. */
function rebalance(voters: Members, learners: Members): VoterChange | null {
  if (!voters.every((voter) => voter.isLeader || isStableFor(STABLE_AFTER_MS, voter))) return null;
  const candidates = stableFor(REBALANCE_AFTER_MS, learners);
  for (const leaving of worstFirst(voters)) {
    const staying = voters.filter((voter) => voter !== leaving);
    const added = bestAddition(candidates, staying);
    if (added !== undefined && comparePlacement(added, leaving, staying) < 0) return promote(added, 'better placement');
  }
  return null;
}

function worstFirst(voters: Members): Members {
  return ranked(voters, voters)
    .filter(({ isLeader }) => !isLeader)
    .reverse();
}

function bestAddition(candidates: Members, voters: Members): VoterFacts | undefined {
  return ranked(candidates, voters)[0];
}

function ranked(candidates: Members, voters: Members): Members {
  return candidates.toSorted((a, b) => comparePlacement(a, b, voters) || (b.stableMs ?? 0) - (a.stableMs ?? 0));
}

/** Prefers the zones with the fewest voters, and then witnesses. The reverse order could give one zone a majority. */
function comparePlacement(a: VoterFacts, b: VoterFacts, voters: Members): number {
  const votesIn = (zone: string) => voters.filter((voter) => voter.zone === zone).length;
  return votesIn(a.zone) - votesIn(b.zone) || Number(b.isWitness) - Number(a.isWitness);
}

function hasFailed({ failedMs }: VoterFacts): boolean {
  return failedMs >= FAILED_AFTER_MS;
}

function isStableFor(minMs: number, { isCurrent, stableMs }: VoterFacts): boolean {
  return isCurrent && stableMs !== null && stableMs >= minMs;
}

function stableFor(minMs: number, members: Members): Members {
  return members.filter((member) => isStableFor(minMs, member));
}

function promote(member: VoterFacts | undefined, reason: VoterChange['reason']): VoterChange | null {
  return member === undefined ? null : { reason, step: { op: 'add-voter', id: member.replica } };
}
