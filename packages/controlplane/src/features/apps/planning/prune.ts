/** Finds the apps that a request deletes because their set no longer has a file for them. */
import type { ErrorDetail } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { otherAuthorOf, provenanceOf } from '../resources/versions.ts';
import { liveApps } from '../state/rows.ts';
import type { AppRow } from '../state/tables.ts';
import type { Options } from './target.ts';

/**
 * `given` has the stored names of the request's apps, which includes the previous name of a renamed one. `spared` has a
 * warning for each app that stays because of `sameAuthor`.
 */
export function prunedApps(
  state: ReadonlyState,
  given: ReadonlySet<string>,
  { set, mayPrune, sameAuthor, author }: Options,
): { pruned: AppRow[]; spared: ErrorDetail[] } {
  if (set === undefined || mayPrune === undefined) return { pruned: [], spared: [] };
  const gone = liveApps(state).filter(
    (row) => !given.has(row.name) && mayPrune(row.name) && provenanceOf(row).set === set,
  );
  // The last file alone proves nothing, because an app stays in its set if somebody else applies its file.
  const isSpared = (row: AppRow): boolean => sameAuthor === true && otherAuthorOf(row, set, author) !== undefined;
  const spared = gone.filter(isSpared).map((row) => ({
    path: '',
    message: `app ${row.name} of set ${set} is not pruned, because ${otherAuthorOf(row, set, author) || 'anonymous'} has applied it too; to delete it, run: flotilla delete app ${row.name}`,
  }));
  return { pruned: gone.filter((row) => !isSpared(row)), spared };
}
