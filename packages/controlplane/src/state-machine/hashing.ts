/** Selects how the tables that contain listeners are hashed, so that a change of one route does not hash all others. */
import { LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from '../state/feature-level.ts';
import type { State } from '../state/state.ts';

export const BY_ITEM_TABLES = ['listeners', 'history', 'guardedChanges'] as const;

export function selectHashing(state: State): void {
  if (clusterLevel(state) < LEVEL_OF.hashByItem) return;
  for (const name of BY_ITEM_TABLES) state[name].hashByItem();
}
