/**
 * Renders the nftables rules that let TCP connections survive a planned move of their address.
 *
 * The previous holder replaces the address with a local route, so it still serves packets that reach it. It neither
 * answers ARP for the address nor uses it in its own ARP requests. The new holder forwards the packets for which it has
 * no socket. It does not track established connections, so none is lost when the firewall is reloaded or a set is full.
 * It keeps forwarding if the address moves on, so that packets pass along all previous holders that have connections.
 */
import { isV6 } from '../system/ip.ts';
import type { Neighbor } from '../system/machine.ts';
import { baseChain, chainName, familyOf, SYN } from '../system/nft-syntax.ts';
import type { NftRules } from '../system/nft-table.ts';
import { CLOSING_S, HANDSHAKE_S, HANDSHAKES_MAX_COUNT, ICMP_MAX_PER_SECOND } from './limits.ts';

interface MovedAddress {
  readonly ip: string;
  /** The TCP ports that another program forwards with DNAT. Their connections have no sockets. */
  readonly forwardedPorts: readonly number[];
}

/** An address that this node has given back, and whose connections it still serves. */
export interface Released extends MovedAddress {
  /** The address to use instead of `ip` as the sender of ARP requests. */
  readonly arpSource: string;
  /**
   * Whether this node has just stopped forwarding to an earlier holder. Clients of that node still send here until the
   * next announcement. They must not be reset, because the address may be returning to it.
   */
  readonly wasForwarding: boolean;
}

/** An address whose previous holder still has connections. */
export interface Adopted extends MovedAddress {
  readonly linkName: string;
  readonly previous: Neighbor;
  /** Whether this node is a previous holder itself. */
  readonly isRelay: boolean;
}

export interface Handovers {
  readonly released: readonly Released[];
  readonly adopted: readonly Adopted[];
  /** Whether the listeners are about to close. Late clients must then retry at the new holder, not be refused. */
  readonly isClosing: boolean;
  /**
   * Whether an early takeover is in progress. Packets of the holder's connections must not be reset: it may come back.
   */
  readonly isTakingOverEarly: boolean;
}

/**
 * The kernel's response to a packet of an unknown connection. A reset from a socket also has ACK. That one must get
 * through, because it is sent only once, and a client that only receives would wait forever.
 */
const NO_SOCKET_RESET = 'tcp flags & (rst | ack) == rst';
/** The priority of a chain that runs after the port filter, and before DNAT. */
const BEFORE_DNAT = -130;

function forwardingChains(family: string, address: Adopted): string[] {
  const { ip } = address;
  const copy = copyToPrevious(address);
  const flow = `${family} saddr . tcp sport . ${family} daddr . tcp dport`;
  const icmpErrors = isV6(ip) ? 'icmpv6 type packet-too-big' : 'icmp type destination-unreachable';
  return [
    `chain ${chainName('for', ip)} {`,
    `${icmpErrors} limit rate ${ICMP_MAX_PER_SECOND}/second burst ${ICMP_MAX_PER_SECOND} packets ${copy}`,
    'meta l4proto != tcp return',
    `${SYN} update @handshakes { ${flow} } return`,
    // The set is full. New connections take priority, so forwarding stops until there is room again.
    `${SYN} update @flooded { ${family} daddr }`,
    `${SYN} return`,
    // This matches neither a listener nor a socket in TIME_WAIT,
    // whose port a client may since have used with the previous holder.
    'socket wildcard 0 return',
    `${flow} @handshakes return`,
    `${flow} @closing return`,
    `${family} daddr @flooded return`,
    copy,
    'drop',
    '}',
  ];
}

/** DNAT would treat a connection of another node as a new one, and its new target would reset it. */
function untrackedRules({ ip, forwardedPorts }: MovedAddress, action: string): string[] {
  if (forwardedPorts.length === 0) return [];
  const isUnknown = `tcp dport { ${forwardedPorts.join(', ')} } tcp flags & syn == 0 ct state new`;
  return [`iif != lo ${familyOf(ip)} daddr ${ip} ${isUnknown} ${action}`];
}

/** A relay with an outdated view may forward to the holder. The hop limit ends that loop, but `dup` ignores it. */
function copyToPrevious({ ip, linkName, previous, isRelay }: Adopted): string {
  const hasHopsLeft = isV6(ip) ? 'ip6 hoplimit > 1' : 'ip ttl > 1';
  return `${isRelay ? `${hasHopsLeft} ` : ''}dup to ${previous.ip} device "${linkName}"`;
}

function forwarding(family: 'ip' | 'ip6', all: readonly Adopted[]): string[] {
  const adopted = all.filter(({ ip }) => familyOf(ip) === family);
  if (adopted.length === 0) return [];
  const type = family === 'ip' ? 'ipv4_addr' : 'ipv6_addr';
  const options = (seconds: number): string =>
    `flags dynamic, timeout; timeout ${seconds}s; size ${HANDSHAKES_MAX_COUNT};`;
  const sent = `${family} saddr { ${adopted.map(({ ip }) => ip).join(', ')} } tcp flags`;
  // A client can use one source port for several connections, as long as their destinations differ.
  const flowType = `${type} . inet_service . ${type} . inet_service`;
  const client = `{ ${family} daddr . tcp dport . ${family} saddr . tcp sport }`;
  const targets = adopted.map(({ ip }) => `${ip} : goto ${chainName('for', ip)}`).join(', ');
  const untracked = adopted.flatMap((address) =>
    [copyToPrevious(address), 'drop'].flatMap((action) => untrackedRules(address, action)),
  );
  return [
    `set handshakes { type ${flowType}; ${options(HANDSHAKE_S)} }`,
    `set closing { type ${flowType}; ${options(CLOSING_S)} }`,
    `set flooded { type ${type}; ${options(HANDSHAKE_S)} }`,
    ...adopted.flatMap((address) => forwardingChains(family, address)),
    ...baseChain('sent', 'output', 0, [
      `${sent} syn update @handshakes ${client}`,
      `${sent} fin update @closing ${client}`,
    ]),
    ...baseChain('untracked', 'prerouting', BEFORE_DNAT, untracked),
    // Runs after DNAT, which may redirect the packet, and before firewalls, which drop packets of unknown connections.
    ...baseChain('handover', 'input', -300, [`iif != lo ${family} daddr vmap { ${targets} }`]),
  ];
}

export function handoverRules({ released, adopted, isClosing, isTakingOverEarly }: Handovers): NftRules {
  const v4 = released.filter(({ ip }) => !isV6(ip));
  const closing = released.map(({ ip }) => `${familyOf(ip)} daddr ${ip} ${SYN} drop`);
  const quiet = released.filter(({ wasForwarding }) => wasForwarding || isTakingOverEarly);
  // During an early takeover, new clients must not be refused either, and a refusal has ACK.
  const reset = isTakingOverEarly ? 'tcp flags & rst != 0' : NO_SOCKET_RESET;
  const resets = quiet.map(({ ip }) => `${familyOf(ip)} saddr ${ip} ${reset} drop`);
  const untracked = quiet.flatMap((address) => untrackedRules(address, 'drop'));
  const replies = v4.map(({ ip }) => `arp daddr ip ${ip} drop`);
  const requests = v4.map(({ ip, arpSource }) => `arp saddr ip ${ip} arp saddr ip set ${arpSource}`);
  return {
    arp: [...baseChain('replies', 'input', 0, replies), ...baseChain('requests', 'output', 0, requests)],
    inet: [
      ...baseChain('closing', 'input', 0, isClosing ? closing : []),
      ...baseChain('standing_in', 'output', 0, resets),
      ...baseChain('untracked', 'prerouting', BEFORE_DNAT, untracked),
    ],
    ip: forwarding('ip', adopted),
    ip6: forwarding('ip6', adopted),
  };
}
