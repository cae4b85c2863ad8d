/** Passes on the secrets, certificates and permissions of an app that is renamed, and withholds those of a deleted one. */
import type { Context } from '../../../state/context.ts';
import type { State } from '../../../state/state.ts';
import { storesItemOwners, withoutPermissions, withPermission } from './item-owners.ts';
import type { ItemOwnerRow } from './owner-tables.ts';

function updateRows({ itemOwners }: State, change: (row: ItemOwnerRow) => ItemOwnerRow): void {
  for (const [key, row] of Array.from(itemOwners.entries())) {
    const next = change(row);
    if (next !== row) itemOwners.set(key, next);
  }
}

export function recordDeletion(state: State, app: string): void {
  if (!storesItemOwners(state)) return;
  state.appDeletions.set(app, { ...state.appDeletions.get(app), deletedAt: state.meta.logTimeMs });
}

/** The old name keeps its permissions, like every deleted app, in case the renaming is undone. */
export function followRenaming({ state, index }: Context, from: string, to: string): void {
  updateRows(state, (row) => {
    if (row.app === from && row.team === undefined) return { ...row, app: to, renamed: { from, index } };
    return row.allowed.some(({ app }) => app === from) ? withPermission(state, row, to, index) : row;
  });
}

export function undoRenamings({ state }: Context, isUndone: (revision: number) => boolean): void {
  updateRows(state, (stored) => {
    const { renamed, ...row } = stored;
    return renamed !== undefined && isUndone(renamed.index) ? { ...row, app: renamed.from } : stored;
  });
}

/**
 * Removes the rows of deleted apps, which then cannot return. What they had before their deletion goes to the cluster, so that
 * the next apps with these names do not get it.
 */
export function forgetApps(state: State, names: readonly string[]): void {
  if (names.length === 0) return;
  const { index } = state.meta;
  const deletions = new Map(names.map((name) => [name, state.apps.get(name)?.removedRevision ?? 0]));
  const isLeft = (app: string | null, since: number): boolean => since < (deletions.get(app ?? '') ?? 0);
  updateRows(state, (stored) => {
    const ended = stored.allowed.filter((each) => isLeft(each.app, each.index));
    const row = withoutPermissions(stored, ended, index);
    const { renamed: _renamed, ...rest } = row;
    return row.team === undefined && isLeft(row.app, row.movedIndex) ? { ...rest, app: null, movedIndex: index } : row;
  });
  for (const name of names) {
    state.apps.delete(name);
    state.appDeletions.delete(name);
  }
}

/** Frees the name of a deleted app for another team. */
export function startOver(state: State, app: string): void {
  if (state.apps.get(app)?.removedRevision === undefined) return;
  const deletedAt = state.appDeletions.get(app)?.deletedAt ?? 0;
  forgetApps(state, [app]);
  state.appDeletions.set(app, { deletedAt, replacedAt: deletedAt });
}
