/** A pool as one proxy thread has it, with the caller's counters, clock and randomness, for simulations of balancing. */
import type { PoolSpec } from '@flotilla/shared';
import { CurrentTable } from '../routing/current-table.ts';
import { LogClock } from '../routing/log-clock.ts';
import type { PickInputs } from '../routing/pick-plan.ts';
import { type InFlightCounts, RuntimeRegistry } from '../routing/runtime-registry.ts';
import type { Pool } from '../routing/table.ts';
import { routingSnapshot } from './snapshots.ts';

export function modelPool(spec: PoolSpec, counts: InFlightCounts, inputs: PickInputs): Pool {
  const routing = new CurrentTable(new RuntimeRegistry(counts), inputs, new LogClock(() => inputs.nowMs()));
  Array.from(routing.update({ snapshot: routingSnapshot({ pools: [spec] }) }));
  return routing.table().pools.get(spec.name) as Pool;
}
