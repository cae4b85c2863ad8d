/** Records the log indexes that restores and recoveries skip, because a pin stores only 32 bits of its index. */
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';

const LOW_VALUES_COUNT = 2 ** 32;

export function recordSkip(state: State, to: number): void {
  if (clusterLevel(state) >= 7) state.skippedIndexes.set(String(to), { from: state.meta.index, to });
}

/** Returns the latest index up to `last` that has the given low 32 bits and was not skipped. */
export function indexWithLowBits(state: ReadonlyState, low: number, last = state.meta.index): number {
  const index = last - ((last - low) % LOW_VALUES_COUNT);
  let limit = last;
  for (const [, { from, to }] of state.skippedIndexes.entries()) if (from < index && index <= to) limit = from;
  return limit < last ? indexWithLowBits(state, low, limit) : index;
}
