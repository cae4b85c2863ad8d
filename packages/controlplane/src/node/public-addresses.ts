/** The addresses at which clients reach this node. */
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { canonicalIp, isSharedZone, siteTargets, virtualIp } from '@flotilla/shared/schema';
import { activeSteering, steeringOf } from '../features/configuration/state/index.ts';
import type { ControlSettings } from '../ports.ts';
import type { ReadonlyState } from '../state-machine/index.ts';

type Settings = Pick<ControlSettings, 'bindAddress' | 'publicAddresses'>;

/** The limit of `member.announce`. */
const ANNOUNCED_MAX_COUNT = 16;

/** The public addresses on which listeners can accept connections. Only `::` serves both address families. */
export function servedAddresses(settings: Settings): readonly string[] {
  const { bindAddress, publicAddresses = [] } = settings;
  return publicAddresses.filter((address) => bindAddress === '::' || isIP(address) === isIP(bindAddress));
}

/** The addresses that clients get for this cluster's site, except for virtual ones. */
export function fixedSiteAddresses(state: ReadonlyState): string[] {
  const { dns, site } = steeringOf(state);
  if (dns?.sites === undefined) return [];
  const { members } = dns.sites;
  const records = dns.zones.flatMap((zone) => zone.records);
  const targets = records.flatMap(({ sites }) => (sites === undefined ? [] : siteTargets(sites, members)));
  const own = new Set(targets.flatMap((target) => (target.site === site ? target.addresses : [])));
  const virtual = new Set(activeSteering(state).addresses.map(virtualIp));
  return [...own].flatMap((ip) => canonicalIp(ip) ?? []).filter((ip) => !virtual.has(ip));
}

/** Adds the site's addresses that this machine has, so that they leave the answers when the node is drained. */
export function announcedAddresses(
  settings: Settings & Pick<ControlSettings, 'witness'>,
  state: ReadonlyState,
): readonly string[] {
  const { bindAddress, witness } = settings;
  const served = servedAddresses(settings);
  // A zone of this cluster alone answers with the announced addresses, and may be meant for a private network.
  const hasOnlySites = steeringOf(state).dns?.zones.every(isSharedZone) === true;
  if (!hasOnlySites || witness === true || (bindAddress !== '::' && bindAddress !== '0.0.0.0')) return served;
  const unclaimed = new Set(fixedSiteAddresses(state)).difference(new Set(served.map(canonicalIp)));
  const publicAddresses = [...served, ...[...unclaimed.intersection(interfaceAddresses())].sort()];
  return servedAddresses({ bindAddress, publicAddresses }).slice(0, ANNOUNCED_MAX_COUNT);
}

/** The IP addresses of this machine, or none if they cannot be listed. */
export function interfaceAddresses(): Set<string> {
  try {
    const all = Object.values(networkInterfaces()).flatMap((items) => items ?? []);
    return new Set(all.flatMap(({ address }) => canonicalIp(address) ?? []));
  } catch {
    // A sandbox may forbid netlink sockets, or no file descriptor may be free.
    return new Set();
  }
}
