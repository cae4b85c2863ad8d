/** Detects the names for which a CA's connection may arrive at another site. They are best validated with dns-01. */
import { Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import { absolute, enclosingZone, isSharedZone } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { dnsConfig } from '../steering/index.ts';

const LOOKUP = { timeout: 2_000, tries: 2 };

/** True if the name is in a zone that the sites share, or delegates its challenges to one. */
export async function isValidatedBySites(state: ReadonlyState, identifier: string): Promise<boolean> {
  const zones = dnsConfig(state)?.zones ?? [];
  if (!zones.some(isSharedZone) || isIP(identifier) !== 0) return false;
  const isShared = new Map(zones.map((zone) => [absolute(zone.name), isSharedZone(zone)]));
  const sharingOf = (name: string) => isShared.get(enclosingZone(absolute(name), new Set(isShared.keys())) ?? '');
  // The lookup fails for every name without such a CNAME, which then keeps its configured challenge.
  const targets = () => new Resolver(LOOKUP).resolveCname(`_acme-challenge.${identifier}`).catch(() => []);
  return sharingOf(identifier) ?? (await targets()).some(sharingOf);
}
