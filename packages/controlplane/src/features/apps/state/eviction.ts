/** Decides which of an app's files stay stored. */
import type { ReadonlyState } from '../../../state/state.ts';
import type { VersionRow } from './tables.ts';

export const VERSIONS_MAX_COUNT = 6;

/** Whether a guard has undone the version, or a rollback has gone back past it. */
const isDiscarded = (all: readonly VersionRow[], { revision, undoneRevision }: VersionRow): boolean =>
  undoneRevision !== undefined ||
  all.some(
    (later) =>
      later.undoneRevision === undefined && (later.restores ?? Infinity) < revision && revision < later.revision,
  );

/** Whether a guard may still undo the version, by itself or as part of a change that has taken it over. */
function isOnTrial({ guards }: ReadonlyState, { revision }: VersionRow): boolean {
  let guard = guards.get(String(revision));
  while (guard?.successor !== undefined) guard = guards.get(String(guard.successor));
  return guard?.endedAt === null;
}

/**
 * Removes discarded versions before any other, and the oldest first. `all` is newest first. `applied`, which edits are
 * compared with, always stays, and so does the version to which the active guards would return.
 */
export function keptVersions(state: ReadonlyState, all: readonly VersionRow[], applied: VersionRow): VersionRow[] {
  const fallback = all.find((version) => version.undoneRevision === undefined && !isOnTrial(state, version));
  const removable = all.filter((version) => ![all[0], applied, fallback].includes(version)).toReversed();
  // The version that created the app separates it from an earlier app of the same name.
  const isSpare = (version: VersionRow): boolean =>
    isDiscarded(all, version) && (version.isFirst !== true || version.undoneRevision !== undefined);
  const inOrder = [...removable.filter(isSpare), ...removable.filter((version) => !isSpare(version))];
  const removed = inOrder.slice(0, Math.max(0, all.length - VERSIONS_MAX_COUNT));
  return all.filter((version) => !removed.includes(version));
}
