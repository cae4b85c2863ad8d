/** Gives a single pool that a user writes the defaults of a feature level. See docs/versions.md. */
import { useOfPools, withCurrentDefaults } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../../state/state.ts';
import { rowsOf } from './kinds.ts';

export function poolWithDefaults<T>(state: ReadonlyState, name: string, pool: T, level: number): T {
  const useOf = useOfPools(() => Array.from(rowsOf(state, 'listeners').entries(), ([, row]) => row));
  const stored = rowsOf(state, 'pools').get(name);
  return withCurrentDefaults(pool, { level, use: () => useOf(name), stored });
}
