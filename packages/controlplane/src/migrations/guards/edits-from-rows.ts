/** Computes the edits of a guard that began below feature level 7, which has stored only the rows of its change. */
import type { Config } from '@flotilla/shared';
import { readDocument, readHistory } from '../../features/configuration/state/index.ts';
import { type Edit, findEdits, remainingAfter } from '../../features/guards/state/edits.ts';
import type { ChangeRow, PublicRows } from '../../features/guards/state/tables.ts';
import { clusterLevel } from '../../state/feature-level.ts';
import type { ReadonlyState } from '../../state/state.ts';

export function editsFromRows(state: ReadonlyState, revision: number, change: ChangeRow): Edit[] {
  const documentWith = (...overlays: PublicRows[]): Config => readDocument(state, overlays, clusterLevel(state));
  const after = documentWith(change.after);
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
  const own = between(documentWith(change.before), after);
  return [...remainingAfter(between(after, documentWith()))(own), ...keys];
}
