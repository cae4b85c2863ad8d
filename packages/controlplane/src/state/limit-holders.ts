/**
 * Decides which members hold a share of the cluster-wide rate limits and connection limits. The share of a holder is
 * reserved while it is out of contact. A member without a share still serves, and uses the limits of the holders.
 *
 * | member                             | strict rule | takeover |
 * |------------------------------------|-------------|----------|
 * | witness, drained, stopping/stopped | no          | no       |
 * | dead or cut off from the leader    | yes         | no       |
 * | any other                          | yes         | yes      |
 *
 * A takeover also frees the permits of connections that a backend may still hold. No node can learn when the backend
 * drops them, and withholding them would lock out all clients if the dead node had the virtual address.
 */
import { hasAnnouncedStop, isRunning, isWitness, LEVEL_OF } from '@flotilla/shared';
import { clusterLevel, isSettingOn } from './feature-level.ts';
import { memberCondition } from './members.ts';
import type { ReadonlyState } from './state.ts';

export interface LimitHolders {
  /** The nodes that can carry traffic, sorted by name. */
  readonly members: readonly string[];
  /** Those of them that hold a share. If none qualifies, all do. */
  readonly holders: readonly string[];
  /** The holders that are dead. */
  readonly lost: readonly string[];
}

/**
 * `replicaNames` are the nodes in the log's membership. They count even before they have announced themselves, so that
 * the first node of a new cluster is not alone.
 */
export function limitHolders(state: ReadonlyState, replicaNames: readonly string[] = []): LimitHolders {
  const isDead = (id: string) => state.members.has(id) && !isRunning(memberCondition(state, id));
  const takesOver = isSettingOn(state, 'limitTakeover');
  const holds = (id: string) =>
    state.drains.get(id)?.phase !== 'drained' && !hasAnnouncedStop(state.members.get(id)) && !(takesOver && isDead(id));
  const ids = new Set([...replicaNames, ...state.members.keys()]);
  const members = [...ids].filter((id) => !isWitness(state.members.get(id))).sort();
  // Older versions reserve a share for every member, and all nodes must divide the limits alike.
  const holders =
    clusterLevel(state) >= LEVEL_OF.limitTakeover && members.some(holds) ? members.filter(holds) : members;
  return { members, holders, lost: holders.filter(isDead) };
}
