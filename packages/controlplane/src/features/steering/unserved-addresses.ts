/**
 * Finds the virtual addresses on which nothing on this node accepts connections, so that it neither holds nor announces them. Pure.
 * It depends on the configuration and the node's `bindAddress`, not on the health of backends.
 */
import {
  bindCovers,
  canonicalIp,
  isWildcard,
  type SteeredAddress,
  type SteeringReport,
  type StoredListener,
  type VirtualAddress,
} from '@flotilla/shared';
import { listenerIps, transportOf, virtualAddressesOf, virtualIp } from '@flotilla/shared/schema';
import { type ReadonlyState, steeringOf } from '../../state-machine/index.ts';
import { kernelServices } from './kernel-services.ts';

/** By name of the address: why it is not served and what to set. */
export type Unserved = ReadonlyMap<string, string>;

export function unservedAddresses(state: ReadonlyState, givenBindAddress: string): Unserved {
  const { addresses, dns } = steeringOf(state);
  const bindAddress = canonicalIp(givenBindAddress) ?? givenBindAddress;
  const listeners = [...state.listeners.entries()].map(([, one]) => one);
  // Such a cluster only moves addresses for other programs on its machines, like keepalived. It announces no anycast addresses,
  // because its nodes are not ready.
  if (listeners.length === 0 && dns === null) return new Map();
  const listed = new Set(listeners.filter(isProxied).flatMap((one) => listenerIps(one, addresses)));
  const gateways = new Set(listeners.map(({ gateway }) => gateway));
  const hasFallback = fallbackTest(listeners, addresses);
  const candidates = addresses.filter((one) => {
    const ip = virtualIp(one);
    if (listed.has(ip) || gateways.has(one.name) || (dns !== null && bindCovers(bindAddress, ip))) return false;
    // With a wildcard, listeners without addresses also accept on virtual addresses of the other IP family.
    return !(hasFallback(ip) && (isWildcard(bindAddress) || bindAddress === ip));
  });
  if (candidates.length === 0) return new Map();

  const inKernel = new Set(
    kernelServices(state).flatMap((one) => one.addresses.map((address) => virtualIp({ address }))),
  );
  const forKernel = new Set(
    listeners.flatMap((one) => (isProxied(one) ? [] : virtualAddressesOf(one, listeners, addresses))),
  );
  const remedy = (one: VirtualAddress, ip: string): string => {
    const [wildcard, family] = ip.includes(':') ? ['::', 'IPv6'] : ['0.0.0.0', 'IPv4'];
    const list = `add ${one.name} to the addresses of a listener`;
    if (hasFallback(ip) || dns !== null)
      return `Set bindAddress to ${wildcard} instead of ${givenBindAddress}, or ${list}`;
    if (forKernel.has(one)) return `Give its kernel listener an ${family} backend, or use engine auto`;
    return `Remove it from steering.addresses, or ${list}`;
  };
  const reasons = new Map<string, string>();
  for (const one of candidates) {
    const ip = virtualIp(one);
    if (!inKernel.has(ip))
      reasons.set(
        one.name,
        `address ${one.name} is not held: nothing accepts connections on ${ip}. ${remedy(one, ip)}`,
      );
  }
  return reasons;
}

const isProxied = ({ engine }: StoredListener): boolean => engine !== 'kernel';

/** Returns a test of whether an IP address is left to some listener without addresses that the proxy serves. */
function fallbackTest(
  listeners: readonly StoredListener[],
  addresses: readonly VirtualAddress[],
): (ip: string) => boolean {
  const portOf = ({ protocol, port }: StoredListener): string => `${transportOf(protocol)}/${port}`;
  const ports = new Set(listeners.filter((one) => isProxied(one) && (one.addresses?.length ?? 0) === 0).map(portOf));
  const claims = listeners.filter((one) => ports.has(portOf(one))).flatMap((one) => listenerIps(one, addresses));
  const byIp = Map.groupBy(claims, (ip) => ip);
  return (ip) => (byIp.get(ip)?.length ?? 0) < ports.size;
}

/**
 * The addresses for the steering process. One that has a lease or connections here is yielded instead of left out: the process has
 * to report it as released before another node can take it.
 */
export function withoutUnserved(addresses: readonly SteeredAddress[], unserved: Unserved): SteeredAddress[] {
  return addresses.flatMap((one) => {
    if (!unserved.has(one.name)) return [one];
    return one.mode === 'anycast' || one.isOrphan || one.task === 'none' ? [] : [{ ...one, task: 'yield' as const }];
  });
}

/** The report of the steering process, with each unserved address as one that this node cannot hold. */
export function reportUnserved<T extends Pick<SteeringReport, 'addresses' | 'faults'>>(
  report: T,
  unserved: Unserved,
): T {
  const addresses = report.addresses.map((one) => (unserved.has(one.name) ? { ...one, interface: null } : one));
  return { ...report, addresses, faults: [...report.faults, ...unserved.values()] };
}
