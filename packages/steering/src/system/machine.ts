/**
 * The network state of a machine as plain data, and the objects that steering adds to it.
 * `rtnetlink.ts` reads and writes them.
 */
import { type Cidr, contains, isLinkLocal } from './ip.ts';

/** The loopback interface has this index in every network namespace. */
export const LOOPBACK_INDEX = 1;

export interface Link {
  readonly index: number;
  readonly name: string;
  /** Empty if the link is not Ethernet, such as a tunnel. */
  readonly mac: string;
  /** Whether the link is enabled and has a carrier. */
  readonly isUp: boolean;
  readonly hasIpv6: boolean;
  /** Whether the link's sysctls turn IPv6 duplicate address detection off. */
  readonly skipsDad?: boolean;
  /** Whether the kernel sets the router flag in its neighbor advertisements on this link. */
  readonly isRouter?: boolean;
}

export interface Address extends Cidr {
  readonly linkIndex: number;
  /**
   * Who added the address. `self`: this node. `node`: another Flotilla process, so it expires by itself. `machine`:
   * any other program.
   */
  readonly owner: 'self' | 'node' | 'machine';
  /** IPv6 duplicate address detection has not finished. */
  readonly isTentative: boolean;
  /** Duplicate address detection has failed, so the kernel lists the address but does not use it. */
  readonly isDuplicate?: boolean;
}

/** `local` delivers packets to this machine; `link` sends them directly on an interface. */
export interface Route extends Cidr {
  readonly type: 'local' | 'link';
  readonly linkIndex: number;
}

export interface Neighbor {
  readonly ip: string;
  readonly mac: string;
  readonly linkIndex: number;
}

/** A routing rule that discards what the machine's own TCP stack sends to other machines from this address and port. */
export interface Blackhole {
  readonly ip: string;
  readonly port: number;
}

/** A network in which the machine has an address of its own, or had one moments ago. */
export interface Network extends Cidr {
  readonly linkName: string;
}

/** What this node has added, apart from addresses. Objects of other programs are never in these lists. */
export interface Routing {
  readonly routes: readonly Route[];
  readonly neighbors: readonly Neighbor[];
  readonly blackholes: readonly Blackhole[];
}

export interface Machine extends Routing {
  readonly links: readonly Link[];
  readonly addresses: readonly Address[];
  readonly networks: readonly Network[];
}

export const NO_ROUTING: Routing = { routes: [], neighbors: [], blackholes: [] };
export const EMPTY_MACHINE: Machine = { links: [], addresses: [], networks: [], ...NO_ROUTING };

export function linkNamed({ links }: Pick<Machine, 'links'>, name: string | undefined): Link | null {
  return links.find((link) => link.name === name) ?? null;
}

/**
 * Returns the link of the most specific network that contains `target.ip`, even if it is down, because a wider network
 * would be the wrong segment. DHCPv6 and some clouds assign host addresses without a network, so a link with an address
 * inside `target` also matches.
 */
export function linkFor(machine: Pick<Machine, 'links' | 'networks'>, target: Cidr): Link | null {
  const matches = machine.networks.flatMap((network) => {
    const prefix = contains(network, target.ip) ? network.prefix : contains(target, network.ip) ? target.prefix : null;
    const link = prefix === null ? null : linkNamed(machine, network.linkName);
    return link === null || prefix === null ? [] : [{ link, prefix }];
  });
  matches.sort(
    (a, b) => b.prefix - a.prefix || Number(b.link.isUp) - Number(a.link.isUp) || a.link.index - b.link.index,
  );
  return matches[0]?.link ?? null;
}

/** The networks of the machine's own addresses. */
export function networksOf({ links, addresses }: Pick<Machine, 'links' | 'addresses'>): Network[] {
  const names = new Map(links.map(({ index, name }) => [index, name]));
  return addresses.flatMap(({ ip, prefix, linkIndex, owner }) => {
    const linkName = names.get(linkIndex);
    const isUsable = owner === 'machine' && linkIndex !== LOOPBACK_INDEX && !isLinkLocal(ip);
    return isUsable && linkName !== undefined ? [{ ip, prefix, linkName }] : [];
  });
}
