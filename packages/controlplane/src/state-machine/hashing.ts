/** Selects how the tables are hashed at the cluster's feature level. */
import { LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from '../state/feature-level.ts';
import { JournalTable } from '../state/journal-table.ts';
import type { State } from '../state/state.ts';
import { Table } from '../state/table.ts';

/** The tables that contain listeners. A change of one route must not hash all others. */
const BY_ITEM_TABLES = ['listeners', 'history', 'guardedChanges'] as const;

export function selectHashing(state: State): void {
  const level = clusterLevel(state);
  if (level >= LEVEL_OF.hashByItem) for (const name of BY_ITEM_TABLES) state[name].hashByItem();
  if (level < LEVEL_OF.freeWording) return;
  for (const part of Object.values(state))
    if (part instanceof Table || part instanceof JournalTable) part.ignoreWording();
}
