/**
 * Replaces a fenced replica with its announced successor in a single change. The successor of a voter is a voter
 * from the start, so losing another node while it starts does not cost the quorum permanently.
 *
 * Until the successor has the log, the group is as weak as during a node restart. Voters are therefore replaced one
 * at a time, only if the quorum does not depend on a node that is down, stopping or draining, and only if a majority agrees on
 * the state that the successor will receive.
 */
import type { ConfState } from '@flotilla/raft';
import { majorityOf, spareObstacle } from '@flotilla/shared/spare';
import { type ClusterHost, nameOf, replicasOf } from '../../host/cluster-host.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { leasesFollowVoters } from '../locks/state/index.ts';
import { changeMembers } from './membership.ts';
import { isCurrent } from './state/autopilot.ts';
import { readFence } from './state/fence.ts';
import { currentReplicas, voterFacts } from './voter-facts.ts';

/** Leader task that replaces at most one fenced replica. Returns its node id, or null. */
export async function replaceFenced(host: ClusterHost): Promise<string | null> {
  const status = host.status();
  const { conf, confPending, peers, self } = status;
  if (confPending) return null;
  const present = currentReplicas(status);
  for (const id of host.state.drains.keys()) {
    const fence = readFence(host.state, id);
    if (fence?.successor === undefined || fence.replica === self || !replicasOf(conf).includes(fence.replica)) continue;
    // The fenced node must be running, so that it can restart as the successor.
    if (!present.has(fence.replica)) continue;
    const voters = voterFacts(host.state, conf, (voter) => ({
      alive: present.has(voter),
      reasons: host.state.members.get(nameOf(voter))?.reasons ?? [],
    }));
    if (spareObstacle('replace', fence.replica, voters) !== null) continue;
    const agreeing = new Set([self, ...peers.filter(({ agreed }) => agreed >= fence.index).map((peer) => peer.id)]);
    if (!isMajority(conf, (voter) => agreeing.has(voter))) continue;
    // The autopilot may have changed the voters just before.
    if (conf.learners.length > 0 && !leasesFollowVoters(host.state, conf.voters)) continue;
    const steps = [
      { op: 'remove', id: fence.replica },
      { op: conf.voters.includes(fence.replica) ? 'add-voter' : 'add-learner', id: fence.successor },
    ] as const;
    // Do not retry under another leader: different nodes may be down by then.
    await changeMembers(host, steps, true);
    return id;
  }
  return null;
}

/** Returns the nodes whose absence blocks the replacement of `replica`, according to the replicated state. */
export function awaitedNodes(state: ReadonlyState, conf: ConfState, replica: string): string[] {
  const observe = (voter: string) => {
    const row = state.members.get(nameOf(voter));
    return row?.replica === voter ? row : { alive: false, reasons: [] };
  };
  const obstacle = spareObstacle('replace', replica, voterFacts(state, conf, observe));
  return obstacle?.kind === 'quorum' ? obstacle.missing.map(nameOf).sort() : [];
}

/** Whether the unfenced voters are no majority, so that it is impossible to tell which state is correct. */
export function isUndecided(state: ReadonlyState, conf: ConfState): boolean {
  return !isMajority(conf, (voter) => readFence(state, nameOf(voter))?.replica !== voter);
}

/** Returns the unfenced voters that could take over leadership immediately, longest log first. */
export function leaderCandidates(host: ClusterHost): string[] {
  const { state } = host;
  const { conf, peers, lastIndex, linked } = host.status();
  const isUnfencedVoter = (id: string) => conf.voters.includes(id) && readFence(state, nameOf(id))?.replica !== id;
  const current = peers.filter(
    (peer) => isUnfencedVoter(peer.id) && linked.includes(peer.id) && isCurrent(peer, lastIndex),
  );
  return current.sort((a, b) => b.match - a.match).map(({ id }) => id);
}

function isMajority({ voters }: ConfState, predicate: (voter: string) => boolean): boolean {
  return voters.filter(predicate).length >= majorityOf(voters.length);
}
