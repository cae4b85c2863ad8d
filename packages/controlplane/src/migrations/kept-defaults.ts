/** Marks a cluster that is upgraded past a level with a new default, so that it keeps its previous behavior. */
import { LEVEL_OF } from '@flotilla/shared';
import { clusterLevel, FEATURE_ROW, FIRST_LEVEL, INTRODUCED, VOTERS_DEFAULT_COUNT } from '../state/feature-level.ts';
import type { FeatureRow } from '../state/rows.ts';
import type { ReadonlyState } from '../state/state.ts';

/** Returns the marks that the cluster has after a raise to `level`. Call it before the raise. */
export function keptDefaults(state: ReadonlyState, level: number): Omit<FeatureRow, 'level' | 'index'> {
  const previous = clusterLevel(state);
  const row = state.features.get(FEATURE_ROW);
  // A new cluster goes from the first level directly to that of its version.
  const isUpgradeTo = (target: number) => previous > FIRST_LEVEL && previous < target && level >= target;
  const allVote = row?.allVote ?? (isUpgradeTo(LEVEL_OF.voters) && state.members.size > VOTERS_DEFAULT_COUNT);
  const marks = Object.values(INTRODUCED)
    .filter(({ level: target, mark }) => row?.[mark] ?? isUpgradeTo(target))
    .map(({ mark }) => [mark, true] as const);
  return { ...(allVote ? { allVote } : {}), ...Object.fromEntries(marks) };
}
