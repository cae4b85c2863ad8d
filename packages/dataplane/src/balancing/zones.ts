/**
 * Zone-aware balancing: keeps traffic in the node's zone if that zone has at least half the weight of an average zone,
 * and otherwise spreads it over all zones.
 *
 * Hashing algorithms do not use it, because they must choose the same backend on every node.
 */

const MIN_OF_AVERAGE_RATIO = 0.5;

export interface Zoned {
  readonly zone: string;
  readonly weight: number;
}

/** Groups members in order of preference: either all in one group, or the local zone followed by the rest. */
export function splitByZone<T>(
  members: readonly T[],
  localZone: string,
  zoned: (member: T) => Zoned,
): (readonly T[])[] {
  if (localZone === '') return [members];
  const zones = new Set<string>();
  let total = 0;
  let localWeight = 0;
  for (const member of members) {
    const { zone, weight } = zoned(member);
    zones.add(zone);
    total += weight;
    if (zone === localZone) localWeight += weight;
  }
  if (zones.size < 2 || localWeight * zones.size < total * MIN_OF_AVERAGE_RATIO) return [members];
  const isLocal = (member: T): boolean => zoned(member).zone === localZone;
  return [members.filter(isLocal), members.filter((member) => !isLocal(member))];
}
