/**
 * Consistent hashing with bounded loads (Mirrokni et al. 2018): no backend carries more than `ratio` times its weighted
 * share of the load.
 *
 * Implemented as an extra skip condition for the hashing choosers. Nodes learn of each other's load with a delay, so they
 * may choose different backends.
 */
import type { LoadOf, Skip } from './chooser.ts';

export interface Bound {
  readonly ratio: number;
  readonly weights: readonly number[];
  readonly loadOf: LoadOf;
}

/**
 * Extends `skip` to candidates that are at their cap. If `skip` leaves any candidate, so does the result, because the
 * cap is never below the mean load.
 */
export function boundedSkip(bound: Bound, skip: Skip | null): Skip {
  const { ratio, weights, loadOf } = bound;
  // Other threads change the loads, so reading them twice could put every candidate above the cap.
  const loads = weights.map((_, index) => loadOf(index));
  let totalLoad = 1;
  let totalWeight = 0;
  for (let index = 0; index < weights.length; index++) {
    if (skip?.(index)) continue;
    totalLoad += loads[index] as number;
    totalWeight += weights[index] as number;
  }
  const perWeight = (Math.max(ratio, 1) * totalLoad) / totalWeight;
  return (index) =>
    skip?.(index) === true || (loads[index] as number) >= Math.ceil(perWeight * (weights[index] as number));
}
