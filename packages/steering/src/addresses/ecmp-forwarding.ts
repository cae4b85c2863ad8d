/**
 * Keeps anycast connections alive when ECMP paths change. A router that gains or loses a next hop sends some packets of
 * open connections to a different node. A node without a socket for a packet forwards it to the next node in a ring. If
 * no node has the connection, the packet returns to the first node, which resets it.
 *
 * Routers hash an ICMP "packet too big" by its own header, so it rarely reaches the node with the connection (RFC
 * 7690). It is therefore copied to all nodes of the ring.
 */
import { canonicalIp, type PortSpan, type SteeringView } from '@flotilla/shared';
import { forPorts } from '../ports/port-rules.ts';
import { hostCidr, isV6, parseCidr } from '../system/ip.ts';
import { type Link, linkFor, type Machine, type Neighbor } from '../system/machine.ts';
import { baseChain, chain, familyOf } from '../system/nft-syntax.ts';
import type { NftRules } from '../system/nft-table.ts';
import { ECMP_BURST_COUNT, ECMP_LAST_S, ECMP_MAX_PER_SECOND, ICMP_MAX_PER_SECOND } from './limits.ts';
import { nextHopFor } from './next-hop.ts';

export interface Ring {
  readonly size: number;
  /** The API address of the next node, which is on a directly connected network. */
  readonly next: string;
  readonly link: Link;
}

/** The forwarding settings for one address family. */
interface FamilyForwarding {
  readonly ips: readonly string[];
  readonly nextHop: string;
  /** A placeholder neighbor entry, needed if the next node's API address is in the other address family. */
  readonly neighbor: Neighbor | null;
  readonly size: number;
  readonly link: Pick<Link, 'name' | 'index'>;
}

export interface EcmpForwarding {
  readonly families: readonly FamilyForwarding[];
  /** TCP ports that the proxy serves without a listening socket on them. */
  readonly diverted: readonly PortSpan[];
  /** TCP ports that another program forwards with DNAT. No node has a socket for their connections. */
  readonly forwarded: readonly PortSpan[];
  /** Whether the process is exiting, so that the rules must expire by themselves. */
  readonly isLast: boolean;
}

/** Builds the ring, ordered by node name. Returns null if no peer is on a directly connected network. */
export function ringOf(
  { node, peers }: Pick<SteeringView, 'node' | 'peers'>,
  machine: Pick<Machine, 'links' | 'networks'>,
): Ring | null {
  const onLink = peers.flatMap(({ id, url }) => {
    const next = canonicalIp(new URL(url).hostname.replace(/^\[|\]$/g, ''));
    const link = next === null ? null : linkFor(machine, hostCidr(next));
    return next === null || link?.isUp !== true ? [] : [{ id, next, link }];
  });
  onLink.sort((a, b) => (a.id < b.id ? -1 : 1));
  const after = onLink.find(({ id }) => id > node) ?? onLink[0];
  return after === undefined ? null : { size: onLink.length + 1, next: after.next, link: after.link };
}

export function anycastIps({ addresses }: Pick<SteeringView, 'addresses'>): string[] {
  return addresses.flatMap(({ mode, address }) => (mode === 'anycast' ? [parseCidr(address).ip] : []));
}

/** `macOfNext` is called only if it is needed, and returns null while the MAC address is unknown. */
export function forwardingOf(all: readonly string[], ring: Ring, macOfNext: () => string | null): FamilyForwarding[] {
  const { size, next, link } = ring;
  return [false, true].flatMap((wantsV6): FamilyForwarding[] => {
    const ips = all.filter((ip) => isV6(ip) === wantsV6);
    const common = { ips, size, link: { name: link.name, index: link.index } };
    if (ips.length === 0 || (wantsV6 && !link.hasIpv6)) return [];
    if (wantsV6 === isV6(next)) return [{ ...common, nextHop: next, neighbor: null }];
    const mac = macOfNext();
    const neighbor = mac === null ? null : nextHopFor(mac, link.index, wantsV6);
    return neighbor === null ? [] : [{ ...common, nextHop: neighbor.ip, neighbor }];
  });
}

const SYNTAX = {
  ip: { type: 'ipv4_addr', ttl: 'ip ttl', tooBig: 'icmp type destination-unreachable icmp code frag-needed' },
  ip6: { type: 'ipv6_addr', ttl: 'ip6 hoplimit', tooBig: 'icmpv6 type packet-too-big' },
} as const;

function rulesOf(
  family: 'ip' | 'ip6',
  { ips, nextHop, size, link }: FamilyForwarding,
  { diverted, forwarded, isLast }: EcmpForwarding,
): string[] {
  const { type, ttl, tooBig } = SYNTAX[family];
  const copy = `${ttl} > 1 dup to ${nextHop} device "${link.name}"`;
  const limit = `limit rate ${ECMP_MAX_PER_SECOND}/second burst ${ECMP_BURST_COUNT} packets`;
  const toAnycast = `${family} daddr ${isLast ? '@expiring' : `{ ${ips.join(', ')} }`}`;
  const accept = (spans: readonly PortSpan[], condition: string): string[] =>
    ips.flatMap((ip) => {
      const own = spans.filter((span) => span.ip === ip);
      return forPorts(own, `${family} daddr ${ip} ${condition}accept`);
    });
  return [
    ...(isLast ? [`set expiring { type ${type}; timeout ${ECMP_LAST_S}s; elements = { ${ips.join(', ')} }; }`] : []),
    // Each node decrements the TTL, which ends the trip around the ring.
    ...chain('pass', [`${ttl} > ${size + 1} ${ttl} set ${size + 1}`, `${copy} drop`]),
    ...chain('share', [`${ttl} > ${size} ${ttl} set ${size}`, copy]),
    ...chain('classify', [
      ...accept(forwarded, ''),
      // Only a listener matches: this machine has no such connection.
      `tcp flags & syn == 0 socket wildcard 1 ${limit} jump pass`,
      'socket transparent 0 accept',
      'socket transparent 1 accept',
      ...accept(diverted, 'tcp flags & syn != 0 '),
      // Nothing listens: this node no longer serves the address, or never did.
      `${limit} jump pass`,
    ]),
    ...baseChain('anycast', 'prerouting', 'raw', [
      `${toAnycast} meta l4proto tcp jump classify`,
      `${tooBig} ${toAnycast} limit rate ${ICMP_MAX_PER_SECOND}/second burst ${ICMP_MAX_PER_SECOND} packets jump share`,
    ]),
  ];
}

export function ecmpRules(all: EcmpForwarding): NftRules {
  const rules: NftRules = {};
  for (const forwarding of all.families) {
    const family = familyOf(forwarding.nextHop);
    rules[family] = rulesOf(family, forwarding, all);
  }
  return rules;
}
