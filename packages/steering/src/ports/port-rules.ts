/**
 * Renders the nftables rules that divert the clients of virtual addresses to the proxy's hidden ports, and that keep
 * them away from other programs on the machine. Firewalls and connection tracking see only the declared ports.
 *
 * - TCP: `tproxy` gives the SYN to a transparent socket. Later packets find their connection without a rule.
 * - UDP: a reply has the port of its socket, so ports are rewritten after the firewall's input chains, and back before
 *   its output chains. That needs no state.
 *
 * Only anonymous sets are used, because flushing a table keeps the elements of named ones.
 */
import { canonicalIp, type DivertedPorts, isWildcard, type PortSpan, type PortsView } from '@flotilla/shared';
import { isV6 } from '../system/ip.ts';
import { baseChain, chain, chainName, SYN } from '../system/nft-syntax.ts';
import type { NftRules } from '../system/nft-table.ts';

type Family = 'ip' | 'ip6';

const LOOPBACK = { ip: '127.0.0.1', ip6: '::1' } as const;
const RESET = 'reject with tcp reset';
/** Ends connections that another program accepted while a firewall reload had removed the rules. */
const RESET_INTRUDERS = `tcp flags & syn == 0 socket transparent 0 socket wildcard 0 ${RESET}`;
const PRIORITY = {
  /** After connection tracking, and before DNAT, which would expose the node ports of Kubernetes on every address. */
  filter: -140,
  /** After DNAT, and before firewalls. */
  targets: -90,
  /** After DNAT and firewalls. */
  last: 1_000,
  /** Before the raw table and connection tracking. */
  first: -350,
} as const;

/** Returns one rule for each transport in `spans`, which applies `action` to packets for their ports. */
export function forPorts(spans: readonly PortSpan[], action: string): string[] {
  return Array.from(
    Map.groupBy(spans, ({ transport }) => transport),
    ([transport, own]) => {
      const ports = new Set(own.map(({ port, lastPort }) => (port === lastPort ? port : `${port}-${lastPort}`)));
      return `${transport} dport { ${[...ports].join(', ')} } ${action}`;
    },
  );
}

export function forwardedSpans(forwarded: PortsView['forwarded'] = []): PortSpan[] {
  return forwarded.flatMap((ports) =>
    (['tcp', 'udp'] as const).flatMap((transport) =>
      ports[transport].map((port) => ({ transport, ip: ports.ip, port, lastPort: port })),
    ),
  );
}

/** nft rejects most IPv6 addresses that end in the notation of IPv4, and with them the whole table. */
const canonicalNetwork = (network: string): string => network.replace(/^[^/]+/, (ip) => canonicalIp(ip) ?? ip);

/** Lets the allowed clients of forwarded ports pass on to DNAT. */
function admissionRules(family: Family, forwarded: PortsView['forwarded'] = []): string[] {
  return forwarded.flatMap((ports) => {
    const { allow } = ports;
    const spans = forwardedSpans([ports]);
    if (allow?.length === 0) return forPorts(spans, 'drop');
    const actions = [
      ...(allow === undefined ? [] : [`${family} saddr != { ${allow.map(canonicalNetwork).join(', ')} } drop`]),
      ...(ports.isIdle === true ? ['ct state new goto undeclared'] : []),
      'accept',
    ];
    return actions.flatMap((action) => forPorts(spans, action));
  });
}

/** A host port matches every local address, so its DNAT rule gets the clients if the intended one is late. */
function targetRules(family: Family, forwarded: PortsView['forwarded'] = []): string[] {
  const rules = forwarded.flatMap(({ ip, targets, ...ports }) =>
    (['tcp', 'udp'] as const).flatMap((transport) => {
      if (targets === undefined || ports[transport].length === 0) return [];
      const original = `ct original ${family} daddr ${ip} ct original proto-dst { ${ports[transport].join(', ')} }`;
      return `meta l4proto ${transport} ${original} ${family} daddr != { ${targets.map(canonicalNetwork).join(', ')} } drop`;
    }),
  );
  if (rules.length === 0) return [];
  return [
    ...chain('redirected', rules),
    ...baseChain('targets', 'prerouting', PRIORITY.targets, ['ct state new ct status dnat goto redirected']),
  ];
}

/** Returns a chain for each address, and the rule that selects among them. */
function byAddress(
  family: Family,
  prefix: string,
  ips: Iterable<string>,
  rulesOf: (ip: string) => readonly string[],
): { readonly chains: string[]; readonly dispatch: string[] } {
  const all = [...new Set(ips)];
  const targets = all.map((ip) => `${ip} : goto ${chainName(prefix, ip)}`);
  return {
    chains: all.flatMap((ip) => chain(chainName(prefix, ip), rulesOf(ip))),
    dispatch: all.length === 0 ? [] : [`${family} daddr vmap { ${targets.join(', ')} }`],
  };
}

/** Matches the clients of one thread. The seed is fixed, so that a UDP client keeps its thread when rules are reloaded. */
function shareOf(family: Family, at: number, count: number): string {
  return count === 1 ? '' : `jhash ${family} saddr . th sport mod ${count} seed 0x1 == ${at} `;
}

function filterRules(family: Family, { allocated, declared, forwarded = [] }: PortsView): string[] {
  if (allocated.length === 0) return [];
  const spans = Map.groupBy(declared, ({ ip }) => ip);
  const { chains, dispatch } = byAddress(family, 'guard', allocated, (ip) => [
    ...admissionRules(
      family,
      forwarded.filter((ports) => ports.ip === ip),
    ),
    ...forPorts(spans.get(ip) ?? [], 'accept'),
    'goto undeclared',
  ]);
  return [
    ...chain('undeclared', [
      // A machine that does not have the address may route packets to its holder.
      'fib daddr type != local accept',
      // These names are keywords of nft. Others, such as ipv6-icmp, need /etc/protocols, which slim images lack.
      `meta l4proto ${family === 'ip' ? 'icmp' : 'icmpv6'} accept`,
      // A program that connects to an address of its own machine uses it as the source, too.
      'ct direction reply accept',
      `${SYN} ${RESET}`,
      // Another program accepted this connection while a firewall reload had removed the rules.
      `meta l4proto tcp ct direction original socket transparent 0 ${RESET}`,
      // The connections of a removed listener may finish.
      'meta l4proto tcp accept',
      'reject',
    ]),
    ...chains,
    ...baseChain('guard', 'prerouting', PRIORITY.filter, dispatch),
  ];
}

function tcpRules(family: Family, diverted: readonly DivertedPorts[]): string[] {
  if (diverted.length === 0) return [];
  const hiddenPorts = [...new Set(diverted.flatMap((span) => span.hiddenPorts))];
  const assign = (port: number): string =>
    `tproxy to ${family === 'ip' ? LOOPBACK.ip : `[${LOOPBACK.ip6}]`}:${port} accept`;
  const spans = Map.groupBy(diverted, ({ ip }) => ip);
  const { chains, dispatch } = byAddress(family, 'divert', spans.keys(), (ip) =>
    forPorts(spans.get(ip) ?? [], 'fib daddr type local goto assign'),
  );
  const again = `dup to ${LOOPBACK[family]} device "lo"`;
  return [
    ...chain('assign', [
      ...hiddenPorts.map((port, at) => `meta l4proto tcp ${shareOf(family, at, hiddenPorts.length)}${assign(port)}`),
      // The chosen thread has crashed.
      ...(hiddenPorts.length === 1 ? [] : hiddenPorts.map((port) => `meta l4proto tcp ${assign(port)}`)),
    ]),
    ...chains,
    ...baseChain('divert', 'prerouting', PRIORITY.last, [`${SYN} ${dispatch[0]}`, `iif lo ${dispatch[0]}`]),
    // With br_netfilter, as for pods on a bridge, a packet loses its socket after the prerouting hook. A copy on the
    // loopback interface passes that hook again.
    ...chain('opening', [
      // `socket wildcard` matches neither a half-open connection nor one in TIME_WAIT. The kernel would pass a SYN for
      // the latter on to the program that listens on the declared port.
      'socket transparent 1 socket wildcard 0 accept',
      'iif lo socket transparent 1 drop',
      `iif lo meta l4proto tcp ${RESET}`,
      // Dropping the original would discard its entry in connection tracking, so it goes to a port without a socket.
      `${again} tcp dport set 0 accept`,
      'drop',
    ]),
    ...baseChain('silence', 'output', PRIORITY.first, [
      `tcp sport 0 ${family} saddr { ${[...spans.keys()].join(', ')} } drop`,
    ]),
    ...chain('diverted', [
      `${SYN} goto opening`,
      'socket transparent 1 accept',
      // Connections that the wildcard socket of a listener without addresses has accepted stay open.
      'socket wildcard 0 accept',
      // The last packet of a handshake with a SYN cookie needs the listening socket, too.
      `iif != lo ${again} drop`,
    ]),
  ];
}

function udpRewrites(family: Family, { port, hiddenPorts }: DivertedPorts): string[] {
  return hiddenPorts.flatMap((hiddenPort, at) => {
    const match = `udp dport ${port} ${shareOf(family, at, hiddenPorts.length)}`;
    // nft before 1.1.1 also updates the checksum 0, which means that there is none.
    const unchecked = `${match}udp checksum 0 udp dport set ${hiddenPort} udp checksum set 0 accept`;
    return [...(family === 'ip' ? [unchecked] : []), `${match}udp dport set ${hiddenPort} accept`];
  });
}

function udpReplies(family: Family, diverted: readonly DivertedPorts[]): string[] {
  // A key can occur twice if a thread has not yet reported that it closed a socket, and nft would reject that.
  const byKey = new Map(
    diverted.flatMap(({ ip, port, hiddenPorts }) => hiddenPorts.map((own) => [`${ip} . ${own}`, port] as const)),
  );
  const ports = Array.from(byKey, ([key, port]) => `${key} : ${port}`);
  const rule = `udp sport set ${family} saddr . udp sport map { ${ports.join(', ')} }`;
  return baseChain('replies', 'output', PRIORITY.first, ports.length === 0 ? [] : [rule]);
}

function familyRules(family: Family, view: PortsView): string[] {
  const { allocated, declared, bound, diverted } = view;
  const forwarded = forwardedSpans(view.forwarded);
  const tcp = diverted.filter(({ transport }) => transport === 'tcp');
  const udp = diverted.filter(({ transport }) => transport === 'udp');
  const { chains, dispatch } = byAddress(
    family,
    'ports',
    [...declared, ...diverted, ...forwarded].map(({ ip }) => ip),
    (ip) => {
      const own = <T extends PortSpan>(spans: readonly T[]): T[] =>
        spans.filter((span) => span.ip === ip || isWildcard(span.ip));
      const hiddenPorts = own(udp).flatMap((span) => span.hiddenPorts);
      return [
        ...(allocated.includes(ip) ? forPorts(own(tcp), RESET_INTRUDERS) : []),
        ...forPorts(own(forwarded), 'goto unforwarded'),
        ...forPorts(own(tcp), 'goto diverted'),
        ...own(udp).flatMap((span) => udpRewrites(family, span)),
        ...(hiddenPorts.length === 0 ? [] : [`udp dport { ${hiddenPorts.join(', ')} } reject`]),
        ...forPorts(own(bound), 'accept'),
        ...forPorts(own(declared), 'goto unserved'),
      ];
    },
  );
  const unserved = chain('unserved', [`${SYN} ${RESET}`, 'meta l4proto udp reject']);
  // DNAT has not redirected these packets, so its rules are not there yet. A client that gets no reply tries again.
  // The connections of a listener that had the port before may finish.
  const unforwarded = chain('unforwarded', [RESET_INTRUDERS, 'tcp flags & syn == 0 accept', 'drop']);
  return [
    ...filterRules(family, view),
    ...targetRules(family, view.forwarded),
    ...tcpRules(family, tcp),
    ...udpReplies(family, udp),
    ...(dispatch.length === 0 ? [] : [...unserved, ...unforwarded, ...chains]),
    ...baseChain('deliver', 'input', PRIORITY.last, dispatch),
  ];
}

/** Returns the part of a view whose addresses satisfy `keeps`. */
export function filterPorts(view: PortsView, keeps: (ip: string) => boolean): PortsView {
  return {
    allocated: view.allocated.filter(keeps),
    declared: view.declared.filter(({ ip }) => keeps(ip)),
    bound: view.bound.filter(({ ip }) => keeps(ip)),
    diverted: view.diverted.filter(({ ip }) => keeps(ip)),
    forwarded: view.forwarded?.filter(({ ip }) => keeps(ip)) ?? [],
  };
}

export function portRules(view: PortsView): NftRules {
  return {
    ip: familyRules(
      'ip',
      filterPorts(view, (ip) => !isV6(ip)),
    ),
    ip6: familyRules('ip6', filterPorts(view, isV6)),
  };
}
