/** The metrics and warnings of session affinity. */
import type { RoutingSnapshot } from '@flotilla/shared';
import { type Family, family, type Sample } from '../../metrics/exposition.ts';
import { gauge } from '../../metrics/node-families.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';

/** Each tick frees some room in a full table, so a warning at exactly 100 % would flap. */
const FULL_RATIO = 0.95;

export function usageFamily(state: ReadonlyState | null): Family {
  const ratio = state && state.pins.size / state.pins.maxCount;
  return gauge('pin_table_usage_ratio', 'Fraction of the table of sticky sessions that is in use.', ratio);
}

export function fullTableWarnings({ pins, pools }: ReadonlyState): string[] {
  if (pins.size < pins.maxCount * FULL_RATIO) return [];
  const [largest] = [...pools.entries()].map(([name]) => name).sort((a, b) => pins.countOf(b) - pins.countOf(a));
  if (largest === undefined) return [];
  const usage = `${pins.size < pins.maxCount ? 'almost full' : 'full'} (${pins.size} of ${pins.maxCount})`;
  return [
    `the table of sticky sessions is ${usage}, so sessions may lose their backend; pool ${largest} has ${pins.countOf(largest)}: lower its affinity.ttlMs, or use affinity of type cookie`,
  ];
}

/** The number of pins of each pool whose affinity uses the pin table. */
export function pinFamily(snapshot: RoutingSnapshot | null, countOf: (pool: string) => number): Family {
  const pools = (snapshot?.pools ?? []).filter(({ affinity }) => affinity !== null && affinity.type !== 'cookie');
  const samples = pools.map(({ name }): Sample => [{ pool: name }, countOf(name)]);
  return family('gauge', 'flotilla_pins', 'Sticky sessions.', samples);
}
