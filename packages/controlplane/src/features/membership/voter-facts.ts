/** Describes the voters of the Raft configuration for the rule that decides whether one of them can be spared. */
import type { ConfState, RaftStatus } from '@flotilla/raft';
import { conditionOf, type EncodedMember } from '@flotilla/shared';
import type { ClusterFacts, MemberFacts } from '@flotilla/shared/spare';
import { nameOf } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { isCurrent } from './state/autopilot.ts';

/** The leader itself, and the peers that are connected to it and have nearly all of its log. */
export function currentReplicas({ self, peers, linked, lastIndex }: RaftStatus): Set<string> {
  const current = peers.filter((peer) => linked.includes(peer.id) && isCurrent(peer, lastIndex));
  return new Set([self, ...current.map(({ id }) => id)]);
}

/** Whether an operator has drained the node and may therefore stop it. The drain of a fence alone stops nothing. */
function isDrained(state: ReadonlyState, id: string): boolean {
  const drain = state.drains.get(id);
  return drain !== undefined && (drain.fence === undefined || drain.fence.drainedFor !== undefined);
}

/** What the caller knows about a replica, which may be newer than the log. */
type Observation = Pick<EncodedMember, 'alive' | 'reasons'>;

/** The IDs in the result are replicas. Readiness does not matter for votes, so it is left out. */
export function voterFacts(
  state: ReadonlyState,
  { voters }: ConfState,
  observe: (replica: string) => Observation,
): ClusterFacts {
  const members = voters.map(
    (replica): MemberFacts => ({
      id: replica,
      voter: true,
      condition: conditionOf({ ...observe(replica), ready: false, drain: state.drains.get(nameOf(replica)) }),
      drain: isDrained(state, nameOf(replica)) ? 'finished' : 'none',
    }),
  );
  return { members };
}
