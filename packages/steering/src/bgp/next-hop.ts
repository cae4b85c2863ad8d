/** Chooses the next hops of a session: the addresses, one per family, by which the router reaches this machine. */
import { isIPv4, isIPv6 } from 'node:net';
import { isLinkLocal } from '../system/ip.ts';
import type { Family } from './open.ts';

export type NextHops = Readonly<Record<Family, string | null>>;

export const NO_NEXT_HOPS: NextHops = { ipv4: null, ipv6: null };

/** The result of `os.networkInterfaces()`, which omits interfaces that are down. */
export type Interfaces = Readonly<NodeJS.Dict<readonly { readonly address: string }[]>>;

/** The name of the interface that has this address. */
export function interfaceWith(ip: string, interfaces: Interfaces): string | null {
  const label = Object.keys(interfaces).find((name) => interfaces[name]?.some(({ address }) => address === ip));
  return label === undefined ? null : withoutLabel(label);
}

export function addressesOn(name: string | null, interfaces: Interfaces): string[] {
  return Object.entries(interfaces).flatMap(([label, list = []]) =>
    withoutLabel(label) === name ? list.map(({ address }) => address) : [],
  );
}

/** Node.js lists an address with a label (`eth0:1`) as an interface of its own. */
function withoutLabel(label: string): string {
  return label.split(':')[0] ?? label;
}

/** A session can start from a routed address on `lo`, whose built-in addresses a router cannot reach. */
function isLoopback(ip: string): boolean {
  return ip === '::1' || ip.startsWith('127.');
}

/**
 * Chooses a next hop per family. `local` serves its own family. The other family uses one of `candidates`, the
 * machine's addresses on that interface. A `previous` choice is kept while it exists,
 * so that adding an address changes no routes.
 */
export function nextHops(local: string, candidates: readonly string[], previous: NextHops): NextHops {
  const choose = (isOfFamily: (ip: string) => boolean, before: string | null): string | null => {
    if (isOfFamily(local)) return local;
    const usable = candidates.filter((ip) => isOfFamily(ip) && !isLinkLocal(ip) && !isLoopback(ip));
    return usable.find((ip) => ip === before) ?? usable[0] ?? null;
  };
  return { ipv4: choose(isIPv4, previous.ipv4), ipv6: choose(isIPv6, previous.ipv6) };
}

/**
 * Whether another address has replaced `local`. An address that is only missing may return, as after a network restart.
 */
export function isReplaced(local: string, candidates: readonly string[]): boolean {
  const sameKind = candidates.filter((ip) => isIPv6(ip) === isIPv6(local) && isLinkLocal(ip) === isLinkLocal(local));
  return sameKind.some((ip) => !isLoopback(ip)) && !sameKind.includes(local);
}
