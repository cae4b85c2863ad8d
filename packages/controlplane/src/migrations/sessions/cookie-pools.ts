/** Records the pools that may have learned cookies before `pinMerging`, while the bounded history still shows them. */
import { LEVEL_OF } from '@flotilla/shared';
import { recordCookiePool } from '../../features/sessions/state/pinning.ts';
import type { Context } from '../../state/context.ts';
import { clusterLevel } from '../../state/feature-level.ts';

export function recordEarlierCookiePools({ state, index }: Context, previousLevel: number): void {
  if (previousLevel >= LEVEL_OF.pinMerging || clusterLevel(state) < LEVEL_OF.pinMerging) return;
  const names = new Set<string>();
  for (const [name, row] of state.pools.entries()) if (row.affinity?.type === 'cookie-learn') names.add(name);
  for (const [, { undo }] of state.history.entries())
    for (const row of Object.values(undo.pools ?? {})) if (row?.affinity?.type === 'cookie-learn') names.add(row.name);
  for (const name of [...names].sort()) recordCookiePool(state, name, index);
}
