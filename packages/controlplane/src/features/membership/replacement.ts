/**
 * Exchanges a fenced replica for the one that it announced as its successor, in one change of the group: both old and new
 * majority agree to it, so the successor votes from its first moment, and who dies while it starts costs no quorum for good.
 * Until it has the log the group is as if one node restarted. So it is done only while the group could bear that: one at a
 * time, never where a majority would hang on whoever is away or about to leave, and only where a majority has the state that
 * the successor would get.
 */
import type { ConfState } from '@flotilla/raft';
import { type ReadonlyState, readFence } from '../../state-machine/index.ts';
import { type ClusterHost, nameOf } from '../../host/cluster-host.ts';
import { changeMembers, isCurrent } from './membership.ts';

/** Leader's duty. Answers the node whose replica was exchanged; null where none was. */
export async function replaceFenced(host: ClusterHost): Promise<string | null> {
  const { conf, confPending, peers, lastIndex, linked, self } = host.status();
  if (confPending) return null;
  const current = peers.filter((peer) => linked.includes(peer.id) && isCurrent(peer, lastIndex));
  const present = new Set([self, ...current.map(({ id }) => id)]);
  for (const id of host.state.drains.keys()) {
    const fence = readFence(host.state, id);
    if (fence?.successor === undefined || fence.replica === self || !conf.voters.includes(fence.replica)) continue;
    // Somebody must be there who becomes the successor.
    if (!present.has(fence.replica)) continue;
    const isThere = (voter: string) => present.has(voter) && !isLeaving(host.state, nameOf(voter));
    const agreeing = new Set([self, ...peers.filter(({ agreed }) => agreed >= fence.index).map((peer) => peer.id)]);
    if (!canSpare(conf, fence.replica, isThere) || !isMajority(conf, (voter) => agreeing.has(voter))) continue;
    const steps = [
      { op: 'remove', id: fence.replica },
      { op: 'add-voter', id: fence.successor },
    ] as const;
    // Under another leader others may be away.
    await changeMembers(host, steps, true);
    return id;
  }
  return null;
}

/** Whether everybody else is there, or so many that another one may die. */
export function canSpare(conf: ConfState, replica: string, isThere: (voter: string) => boolean): boolean {
  const others = conf.voters.filter((voter) => voter !== replica);
  const there = others.filter(isThere).length;
  return there === others.length || there > Math.floor(others.length / 2) + 1;
}

/** Nodes for which the exchange of this replica waits, as far as the log tells. */
export function awaitedNodes(state: ReadonlyState, conf: ConfState, replica: string): string[] {
  const isThere = (voter: string) => {
    const row = state.members.get(nameOf(voter));
    return row?.replica === voter && row.alive && !isLeaving(state, row.id);
  };
  if (canSpare(conf, replica, isThere)) return [];
  const missing = conf.voters.filter((voter) => voter !== replica && !isThere(voter));
  return missing.map(nameOf).sort();
}

/** Whether, as far as the log tells, so many differ that no majority has one state: nobody can say which of them is right. */
export function isUndecided(state: ReadonlyState, conf: ConfState): boolean {
  return !isMajority(conf, (voter) => readFence(state, nameOf(voter))?.replica !== voter);
}

/** To whom a leader hands over whose own state is wrong: the voter with most of the log whose state is not. */
export function healthySuccessor(host: ClusterHost): string | null {
  return heirs(host)[0] ?? null;
}

/** Voters that can lead at once and whose state is right; first the one with most of the log. */
export function heirs(host: ClusterHost): string[] {
  const { state } = host;
  const { conf, peers, lastIndex, linked } = host.status();
  const isSound = (id: string) => conf.voters.includes(id) && readFence(state, nameOf(id))?.replica !== id;
  const current = peers.filter((peer) => isSound(peer.id) && linked.includes(peer.id) && isCurrent(peer, lastIndex));
  return current.sort((one, other) => other.match - one.match).map(({ id }) => id);
}

function isMajority({ voters }: ConfState, holds: (voter: string) => boolean): boolean {
  return voters.filter(holds).length * 2 > voters.length;
}

/** Drained by somebody, who may stop it at any moment. */
function isLeaving(state: ReadonlyState, id: string): boolean {
  const drain = state.drains.get(id);
  return drain !== undefined && (drain.fence === undefined || drain.fence.drainedFor !== undefined);
}
