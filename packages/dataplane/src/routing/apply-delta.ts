/**
 * Applies changes to the weight, state or verdict of individual backends without rebuilding the table.
 *
 * The old and new tables share their pool objects, so a request that is already in progress uses the new values when it
 * retries. This is intentional: it must not retry on a backend that was just marked down.
 */
import type { BackendDelta } from '@flotilla/shared';
import type { LiveTable } from './build-table.ts';

export interface DeltaHead {
  readonly index: number;
  readonly revision: number;
  readonly logTimeMs: number;
}

/** Returns the next table. Ignores deltas for unknown backends, which a newer snapshot has removed. */
export function applyDelta(table: LiveTable, head: DeltaHead, deltas: readonly BackendDelta[]): LiveTable {
  for (const delta of deltas) table.pools.entries.get(delta.pool)?.update(delta);
  return { ...table, index: head.index, revision: head.revision };
}
