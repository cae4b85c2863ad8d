/** Reads the edits that a guard owns: those of its change, except where an accepted change has written since. */
import { type Config, LEVEL_OF } from '@flotilla/shared';
import { editsFromRows } from '../../../migrations/guards/edits-from-rows.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { readDocument } from '../../configuration/state/index.ts';
import { type Edit, findEdits, pathText, revertEdits } from './edits.ts';
import { KEPT_PATHS_MAX_COUNT } from './limits.ts';
import type { ChangeRow } from './tables.ts';

/** Log entries below feature level 7 are replayed without edits. */
export const tracksEdits = (state: ReadonlyState): boolean => clusterLevel(state) >= LEVEL_OF.guardEdits;

export const documentWith = (state: ReadonlyState, ...overlays: Parameters<typeof readDocument>[1]): Config =>
  readDocument(state, overlays, clusterLevel(state));

export function ownedEdits(state: ReadonlyState, revision: number): readonly Edit[] {
  const change = state.guardedChanges.get(String(revision)) as ChangeRow;
  return change.edits ?? editsFromRows(state, revision, change);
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
