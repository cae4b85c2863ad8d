/** How the states of nodes and backends are named, so that all pages agree with each other. */
import type { BackendHealth, ClusterCondition, MemberStatus, TopologyBackend } from '@flotilla/shared/api';
import { compareNames } from '../ui/format.ts';
import type { Tone } from '../ui/labels.tsx';

export interface State {
  readonly tone: Tone;
  readonly word: string;
}

export const backendKey = (pool: string, backend: string): string => `${pool}/${backend}`;

export const isDown = (health: Pick<BackendHealth, 'verdict' | 'avoidedHere' | 'usedHere'>): boolean =>
  health.avoidedHere || (health.verdict !== 'up' && health.verdict !== 'unknown' && health.usedHere !== true);

export const isInService = ({ state, weight }: Pick<TopologyBackend, 'state' | 'weight'>): boolean =>
  state === 'enabled' && weight > 0;

/** Returns the state of a backend. `health` is undefined if the backend was added after the last poll. */
export function backendState(health: BackendHealth | undefined, condition?: ClusterCondition): State {
  if (health === undefined) return { tone: 'quiet', word: 'unknown' };
  if (health.state === 'maintenance') return { tone: 'quiet', word: 'maintenance' };
  if (isDown(health)) return { tone: 'bad', word: health.avoidedHere ? 'avoided' : health.verdict };
  if (health.state === 'draining') return { tone: 'warn', word: 'draining' };
  if (condition !== undefined) return { tone: 'warn', word: condition.state };
  if (health.usedHere) return { tone: 'warn', word: 'used' };
  return health.verdict === 'up' ? { tone: 'good', word: 'up' } : { tone: 'quiet', word: 'unknown' };
}

/** What the state of a backend in an adaptive pool means for its requests. */
export const CONDITION_EFFECTS: Readonly<Record<ClusterCondition['state'], string>> = {
  avoided: 'It gets only trial requests until it serves well again.',
  overloaded:
    'It has no free worker. Above the limit of a node, requests wait in its queue, those of heavy users longest.',
};

/** Returns the state of a node. Without a quorum, nodes still carry traffic, but none is presented as healthy. */
export function nodeState({ alive, drain, witness, ready, operational }: MemberStatus, hasQuorum: boolean): State {
  if (!alive) return { tone: 'bad', word: hasQuorum ? 'down' : 'unreachable' };
  if (drain?.fence) return { tone: 'warn', word: drain.fence.healing ? 'healing' : 'fenced' };
  if (drain !== null) return { tone: 'warn', word: drain.phase === 'drained' ? 'drained' : 'draining' };
  if (!hasQuorum) return { tone: 'warn', word: 'no quorum' };
  if (witness) return { tone: 'good', word: 'witness' };
  // A new cluster is not ready until it has a listener, but nothing is wrong with its nodes.
  if (operational && !ready) return { tone: 'quiet', word: 'operational' };
  return ready ? { tone: 'good', word: 'ready' } : { tone: 'warn', word: 'not ready' };
}

/** Up to this many nodes fit on a screen, so they keep their places when their states change. */
export const FEW_NODES_COUNT = 8;

const WORST_FIRST: readonly Tone[] = ['bad', 'warn', 'quiet', 'good'];

/** Returns a number that sorts the worst state first. */
export const severityRank = ({ tone }: Pick<State, 'tone'>): number => WORST_FIRST.indexOf(tone);

/** Sorts nodes by name, and in a large cluster puts those that need attention first. */
export function orderNodes(members: readonly MemberStatus[], hasQuorum: boolean): MemberStatus[] {
  const rank = (member: MemberStatus) =>
    members.length > FEW_NODES_COUNT ? severityRank(nodeState(member, hasQuorum)) : 0;
  return members.toSorted((a, b) => rank(a) - rank(b) || compareNames(a.id, b.id));
}
