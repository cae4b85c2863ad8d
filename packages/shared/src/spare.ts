/**
 * The one rule for whether a cluster can spare a node. The state machine, the API, the CLI, the Helm hooks and the
 * dashboard differ only in what they know about the members, and in how they word a refusal.
 *
 * The state machine stores the result for `drain`, so that row can change only with a feature level.
 */
import { conditionOf, type EncodedMember, isStaying, type MemberCondition } from './member-condition.ts';

export interface MemberFacts {
  readonly id: string;
  readonly voter: boolean;
  readonly condition: MemberCondition;
  readonly drain: 'none' | 'running' | 'finished';
}

export interface ClusterFacts {
  readonly members: readonly MemberFacts[];
  /** A log in a database needs no votes. */
  readonly hasExternalLog?: boolean;
  /** Voters that are missing in `members`. They count as down. */
  readonly unlistedVotersCount?: number;
}

/**
 * - stop: the process ends now, and the node stays a member.
 * - drain: the node gives up its traffic, and may be stopped at any time afterwards.
 * - remove: the node gives up its vote.
 * - replace: a new replica with an empty log takes over the vote.
 */
export type SpareAction = 'stop' | 'drain' | 'remove' | 'replace';

interface Rule {
  /** The quorum is a majority of the other voters, and no longer of all. */
  readonly shrinksGroup: boolean;
  /** A drained voter may be stopped at any time, so only an action that ends at once can rely on it. */
  readonly countsDrained: boolean;
  /** Votes beyond the quorum that must remain, as far as the group has that many. */
  readonly reserveCount: number;
  /** Another node must be ready for the traffic, and drains must not overlap. */
  readonly movesTraffic: boolean;
}

/** No action relies on a member that is down or stalled, or has announced that it stops or leaves. */
const RULES: Readonly<Record<SpareAction, Rule>> = {
  stop: { shrinksGroup: false, countsDrained: true, reserveCount: 0, movesTraffic: false },
  drain: { shrinksGroup: false, countsDrained: false, reserveCount: 0, movesTraffic: true },
  remove: { shrinksGroup: true, countsDrained: true, reserveCount: 0, movesTraffic: false },
  replace: { shrinksGroup: true, countsDrained: false, reserveCount: 1, movesTraffic: false },
};

export interface Votes {
  /** The size of the group after the action. */
  readonly totalCount: number;
  /** The votes on which the action can rely. */
  readonly leftCount: number;
  /** How many more of them could fail. Negative if the action is not safe. */
  readonly spareCount: number;
  /** The other voters, on which the action cannot rely. */
  readonly missing: readonly string[];
}

export type SpareObstacle =
  | { readonly kind: 'none-ready' }
  | { readonly kind: 'other-drain'; readonly id: string }
  | ({ readonly kind: 'quorum' } & Votes);

export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

const isReliable = ({ condition, drain }: MemberFacts, { countsDrained }: Rule): boolean =>
  isStaying(condition) && (countsDrained || drain === 'none');

/** Counts the votes after an action on all of `ids` at once. With no IDs, it counts the current votes. */
export function countVotes(action: SpareAction, ids: readonly string[], cluster: ClusterFacts): Votes {
  const rule = RULES[action];
  const voters = cluster.members.filter(({ voter }) => voter);
  const others = voters.filter(({ id }) => !ids.includes(id));
  const missing = others.filter((member) => !isReliable(member, rule)).map(({ id }) => id);
  const totalCount = (rule.shrinksGroup ? others : voters).length + (cluster.unlistedVotersCount ?? 0);
  const leftCount = others.length - missing.length;
  const quorumCount = majorityOf(totalCount);
  const neededCount = rule.reserveCount === 0 ? quorumCount : Math.min(quorumCount + rule.reserveCount, totalCount);
  return { totalCount, leftCount, spareCount: leftCount - neededCount, missing };
}

/** Returns why the cluster cannot spare the node for this action, or null if it can. */
export function spareObstacle(action: SpareAction, id: string, cluster: ClusterFacts): SpareObstacle | null {
  const { members, hasExternalLog = false } = cluster;
  const rule = RULES[action];
  const isVoter = members.some((member) => member.id === id && member.voter);
  if (rule.movesTraffic) {
    const others = members.filter((member) => member.id !== id);
    const remaining = others.filter((member) => isReliable(member, rule));
    if (!remaining.some(({ condition }) => condition === 'ready')) return { kind: 'none-ready' };
    // Non-voters may drain together, but must not move most of the traffic at once.
    const isMostLeft = remaining.length >= majorityOf(members.length);
    const awaited = others.find(({ drain, voter }) => drain === 'running' && (!isMostLeft || (isVoter && voter)));
    if (awaited !== undefined) return { kind: 'other-drain', id: awaited.id };
  }
  if (hasExternalLog || !isVoter) return null;
  const votes = countVotes(action, [id], cluster);
  return votes.spareCount >= 0 ? null : { kind: 'quorum', ...votes };
}

export function drainFacts(drain: { readonly phase: string } | null | undefined): MemberFacts['drain'] {
  if (drain === null || drain === undefined) return 'none';
  return drain.phase === 'drained' ? 'finished' : 'running';
}

/** A member as the API of any release lists it. */
export interface ListedMember extends EncodedMember {
  readonly id: string;
  readonly voter: boolean;
  readonly drain?: (NonNullable<EncodedMember['drain']> & { readonly phase: string }) | null;
}

/** Decodes the API's list of members. */
export function clusterFacts(listed: readonly ListedMember[], hasExternalLog = false): ClusterFacts {
  const members = listed.map((member) => ({
    id: member.id,
    voter: member.voter,
    condition: conditionOf(member),
    drain: drainFacts(member.drain),
  }));
  return { members, hasExternalLog };
}
