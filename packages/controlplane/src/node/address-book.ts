/**
 * Where to reach the other replicas: what they announced, then what formation or joining told, then the settings. The
 * later ones matter when nodes moved: what they announced is where they were. A replica that cannot be placed is left
 * out; it will announce itself when it reaches us.
 */
import type { ConfState, PeerAddress, Place } from '@flotilla/raft';
import { formatHostPort, type HostPort, parseHostPort } from '@flotilla/shared';
import { nameOf, replicasOf } from '../host/cluster-host.ts';
import { readFence, type ReadonlyState } from '../state-machine/index.ts';

export interface AddressSources {
  /** This node. */
  readonly self: string;
  readonly conf: ConfState;
  readonly state: ReadonlyState;
  /** By replica: from formation or the answer to a join. */
  readonly told: ReadonlyMap<string, HostPort>;
  readonly peers: readonly { readonly id: string; readonly host: string; readonly port: number }[];
}

export function peerAddresses({ self, conf, state, told, peers }: AddressSources): PeerAddress[] {
  const members = replicasOf(conf);
  // A node that has just joined knows the first members only. Whoever leads now may not be one of them, and is the only one
  // who can tell: refused as a stranger, it never could.
  const known = members.includes(self) ? members : [...new Set([...members, ...told.keys()])];
  return known.flatMap((replica) => {
    const name = nameOf(replica);
    // Of another disk, before or after this one: nobody else answers there.
    if (name === nameOf(self) && replica !== self) return [];
    const member = state.members.get(name);
    // The successor of a fenced replica is the same process.
    const isKnown = member?.replica === replica || readFence(state, name)?.successor === replica;
    const announced = isKnown && member !== undefined ? parseHostPort(member.raft) : null;
    const places = [announced, told.get(replica), peers.find((peer) => peer.id === name)];
    const [first, ...others] = distinct(places.filter((place) => place !== null && place !== undefined));
    if (first === undefined) return [];
    return [{ replica, ...first, ...(others.length === 0 ? {} : { others }) }];
  });
}

function distinct(places: readonly Place[]): Place[] {
  return [...new Map(places.map(({ host, port }) => [formatHostPort({ host, port }), { host, port }])).values()];
}
