/** The ranges of log indexes that restores and recoveries have skipped. Each is a row of the table `serials`. */
import { clusterLevel } from './feature-level.ts';
import type { ReadonlyState, State } from './state.ts';

const PREFIX = 'skipped-to/';
const LOW_VALUES_COUNT = 2 ** 32;

export function skipIndexes(state: State, to: number): void {
  if (clusterLevel(state) >= 7) state.serials.set(`${PREFIX}${to}`, { value: state.meta.index });
  state.meta.index = to;
}

/** Returns the latest index up to `last` that has the given low 32 bits and was not skipped. */
export function indexWithLowBits(state: ReadonlyState, low: number, last = state.meta.index): number {
  const index = last - ((last - low) % LOW_VALUES_COUNT);
  let limit = last;
  for (const [key, { value: from }] of state.serials.entries())
    if (key.startsWith(PREFIX) && from < index && index <= Number(key.slice(PREFIX.length))) limit = from;
  return limit < last ? indexWithLowBits(state, low, limit) : index;
}
