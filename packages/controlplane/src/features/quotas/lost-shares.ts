/** Reports the shares of rate limits and connection limits that are reserved for nodes that are down. */
import { LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from '../../state/feature-level.ts';
import { limitHolders } from '../../state/limit-holders.ts';
import type { ReadonlyState } from '../../state/state.ts';

export function lostShareWarnings(state: ReadonlyState): string[] {
  const { holders, lost } = limitHolders(state);
  if (lost.length === 0) return [];
  const percent = Math.round((100 * lost.length) / holders.length);
  const remedy = clusterLevel(state) < LEVEL_OF.limitTakeover ? 'finish the upgrade, and then set' : 'set';
  return [
    `${percent} % of each cluster-wide limit is reserved for nodes that are down (${lost.join(', ')}). To let the others use it, ${remedy} settings.limitTakeover to true`,
  ];
}
