/** The metrics of session affinity. */
import type { RoutingSnapshot } from '@flotilla/shared';
import { type Family, sample } from '../../metrics/exposition.ts';

/** The number of pins of each pool whose affinity uses the pin table. */
export function pinFamily(snapshot: RoutingSnapshot | null, countOf: (pool: string) => number): Family {
  const pools = (snapshot?.pools ?? []).filter(({ affinity }) => affinity !== null && affinity.type !== 'cookie');
  const lines = pools.map(({ name }) => sample('flotilla_pins', { pool: name }, countOf(name)));
  return { name: 'flotilla_pins', type: 'gauge', help: 'Sticky sessions.', lines };
}
