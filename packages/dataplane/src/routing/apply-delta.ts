/**
 * Applies a change of single backends' numbers without compiling the table anew: the cost follows the pools that changed.
 *
 * The pools of the old and the new table are the same objects, so a request that began before the change retries by
 * the new numbers. That is wanted: a backend that was just found down must not be its second choice.
 */
import type { BackendDelta } from '@flotilla/shared';
import type { LiveTable } from './build-table.ts';

export interface DeltaHead {
  readonly index: number;
  readonly revision: number;
  readonly logTimeMs: number;
}

/** The table that follows. Deltas for backends that the table does not have are ignored: a snapshot without them is newer. */
export function applyDelta(table: LiveTable, head: DeltaHead, deltas: readonly BackendDelta[]): LiveTable {
  for (const delta of deltas) table.pools.entries.get(delta.pool)?.update(delta);
  return { ...table, index: head.index, revision: head.revision };
}
