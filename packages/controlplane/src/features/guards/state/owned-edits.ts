/** Reads the edits that a guard owns: those of its change, except where an accepted change has written since. */
import { type Config, LEVEL_OF } from '@flotilla/shared';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { readDocument, readHistory } from '../../configuration/state/index.ts';
import { type Edit, findEdits, overlapWith, pathText, revertEdits } from './edits.ts';
import { KEPT_PATHS_MAX_COUNT } from './limits.ts';
import type { ChangeRow } from './tables.ts';

/** Below feature level 7, the state machine must decide exactly as 0.4.0 does, which knows no edits. */
export const tracksEdits = (state: ReadonlyState): boolean => clusterLevel(state) >= LEVEL_OF.guardEdits;

export const documentWith = (state: ReadonlyState, ...overlays: Parameters<typeof readDocument>[1]): Config =>
  readDocument(state, overlays, clusterLevel(state));

export function ownedEdits(state: ReadonlyState, revision: number): readonly Edit[] {
  const change = state.guardedChanges.get(String(revision)) as ChangeRow;
  if (change.edits !== undefined) return change.edits;
  // A guard that began below level 7 has only rows.
  const after = documentWith(state, change.after);
  const later = readHistory(state).filter((row) => row.revision > revision);
  const keys = (['certificates', 'secrets'] as const).flatMap((list) =>
    change[list].flatMap((name): Edit[] => {
      if (later.some(({ undo }) => Object.hasOwn(undo[list] ?? {}, name))) return [];
      const isAdded = state.history.get(String(revision))?.undo[list]?.[name] === null;
      return [isAdded ? { path: [list, name] } : { path: [list, name], revision }];
    }),
  );
  const withoutKeys = (document: Config) => ({ ...document, certificates: [], secrets: [] });
  const between = (a: Config, b: Config): Edit[] => findEdits(withoutKeys(a), withoutKeys(b), { revision });
  const own = between(documentWith(state, change.before), after);
  return [...remainingAfter(between(after, documentWith(state)))(own), ...keys];
}

/** Returns a function that takes from the edits of a guard what an accepted change has written. */
export function remainingAfter(accepted: readonly Edit[]): (edits: readonly Edit[]) => Edit[] {
  const overlap = overlapWith(accepted);
  // Changing the weight or state of a new backend does not accept the backend.
  const isLoad = ({ path }: Edit): boolean => path[2] === 'backends' && ['weight', 'state'].includes(path[4] ?? '');
  const pinning = overlapWith(accepted.filter((edit) => !isLoad(edit)));
  return (edits) =>
    edits
      .filter((edit) => overlap(edit) !== 'all')
      .map((edit) => (pinning(edit) === 'part' ? { ...edit, isPinned: true } : edit));
}

/** Adds the previous value to the edit of a certificate or secret, or pins it if the history has lost that. */
export function withPreviousKey({ history }: ReadonlyState, edit: Edit): Edit {
  if (edit.revision === undefined) return edit;
  const [list, name] = edit.path as ['certificates' | 'secrets', string];
  const previous = history.get(String(edit.revision))?.undo[list]?.[name];
  return previous ? { ...edit, before: JSON.stringify(previous) } : { ...edit, isPinned: true };
}

/** Whether `document` has the values from before the edits. */
export function isReverted(state: ReadonlyState, document: Config, edits: readonly Edit[]): boolean {
  const complete = edits.map((edit) => withPreviousKey(state, edit));
  if (complete.some(({ revision, before }) => revision !== undefined && before === undefined)) return false;
  return findEdits(document, revertEdits(document, complete), { revision: 0 }).length === 0;
}

/** Appends the paths of edits to a bounded list. */
export function withPaths(paths: readonly string[], document: Config, edits: readonly Edit[]): string[] {
  const added = edits.filter(({ isHint }) => !isHint).slice(0, KEPT_PATHS_MAX_COUNT);
  return [...new Set([...paths, ...added.map(({ path }) => pathText(document, path))])].slice(0, KEPT_PATHS_MAX_COUNT);
}
