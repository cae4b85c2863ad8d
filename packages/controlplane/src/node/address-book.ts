/**
 * Determines the addresses of the other replicas. In order of preference: the announced address, the one learned when
 * forming or joining the cluster, and the one in the settings. The fallbacks matter if a node has moved since its last
 * announcement. A replica without a known address is omitted; it announces itself when it connects.
 */
import type { ConfState, PeerAddress, Place } from '@flotilla/raft';
import { formatHostPort, type HostPort, parseHostPort } from '@flotilla/shared';
import { nameOf, replicasOf } from '../host/cluster-host.ts';
import { isFullMesh } from '../state/full-mesh.ts';
import type { ReadonlyState } from '../state-machine/index.ts';

export interface AddressSources {
  /** The replica ID of this node. */
  readonly self: string;
  readonly conf: ConfState;
  readonly state: ReadonlyState;
  /** Addresses by replica, as learned when forming or joining the cluster. */
  readonly learnedAddresses: ReadonlyMap<string, HostPort>;
  readonly peers: readonly { readonly id: string; readonly host: string; readonly port: number }[];
}

export function peerAddresses({ self, conf, state, learnedAddresses, peers }: AddressSources): PeerAddress[] {
  const members = replicasOf(conf);
  // A node that has just joined knows only the initial members. The current leader may not be one of them, and could
  // never send the current membership if it were rejected as an unknown peer.
  const known = members.includes(self) ? members : [...new Set([...members, ...learnedAddresses.keys()])];
  return known.flatMap((replica) => {
    const name = nameOf(replica);
    // Skip earlier or later replicas of this node, since their address is our own.
    if (name === nameOf(self) && replica !== self) return [];
    const member = state.members.get(name) ?? state.absentMembers.get(name);
    // The successor of a fenced replica runs in the same process, so it has the same address.
    const isKnown = member?.replica === replica || state.drains.get(name)?.fence?.successor === replica;
    const announced = isKnown && member !== undefined ? parseHostPort(member.raft) : null;
    const addresses = [announced, learnedAddresses.get(replica), peers.find((peer) => peer.id === name)];
    const [first, ...others] = distinct(addresses.filter((address) => address !== null && address !== undefined));
    if (first === undefined) return [];
    return [{ replica, ...first, ...(others.length === 0 ? {} : { others }) }];
  });
}

/** Whether Raft paces the learners. */
export function pacesLearners({ self, conf, state }: Pick<AddressSources, 'self' | 'conf' | 'state'>): boolean {
  const members = replicasOf(conf);
  // A joining node does not know the size of the cluster, and may have to wait for its snapshot.
  if (state.meta.index === 0) return !members.includes(self);
  return !isFullMesh(state, members.length);
}

function distinct(addresses: readonly Place[]): Place[] {
  return [...new Map(addresses.map(({ host, port }) => [formatHostPort({ host, port }), { host, port }])).values()];
}
