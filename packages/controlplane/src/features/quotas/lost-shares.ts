/** Reports the shares of rate limits and connection limits that are reserved for nodes that are down. */
import { limitHolders } from '../../state/limit-holders.ts';
import type { ReadonlyState } from '../../state/state.ts';

export function lostShareWarnings(state: ReadonlyState): string[] {
  const { holders, lost } = limitHolders(state);
  if (lost.length === 0) return [];
  const percent = Math.round((100 * lost.length) / holders.length);
  return [
    `${percent} % of each cluster-wide limit is reserved for nodes that are down (${lost.join(', ')}). To let the others use it, set settings.limitTakeover to true`,
  ];
}
