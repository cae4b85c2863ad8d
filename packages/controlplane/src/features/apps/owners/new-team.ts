/** Decides whether a file that an admin applies continues the deleted app with its name, or starts afresh. */
import type { ErrorDetail } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { matchesAny, tokenPeriods } from '../../tokens/state/index.ts';
import { joinPath } from '../input/file-paths.ts';
import type { Options, Wish } from '../planning/target.ts';
import { isBeforeDeletion } from '../state/item-owners.ts';
import { liveApp } from '../state/rows.ts';

const recreates = (state: ReadonlyState, { app: { app }, restores }: Wish, { isOfTeam }: Options): boolean =>
  isOfTeam !== true && restores === undefined && state.appDeletions.has(app) && liveApp(state, app) === undefined;

/**
 * An admin applies files for any team, so the tokens of the app show whether its team has changed: one is newer than the
 * deletion, or all are revoked. `scope/` decides for a team's own request, by the age of its token.
 */
export function isForNewTeam(state: ReadonlyState, wish: Wish, options: Options): boolean {
  if (!recreates(state, wish, options)) return false;
  const { app } = wish.app;
  const deletedAt = state.appDeletions.get(app)?.deletedAt ?? 0;
  const tokens = [...state.apiTokens.entries()].filter(([, { scope }]) => matchesAny(scope?.apps ?? [], app));
  if (tokens.length === 0) return tokenPeriods(state).some(({ apps }) => matchesAny(apps, app));
  return tokens.some(([, { createdAt }]) => createdAt > deletedAt);
}

/** Shows the admin who gets the secrets and certificates of a deleted app, since the next token may be for another team. */
export function inheritanceWarnings(state: ReadonlyState, wish: Wish, options: Options): ErrorDetail[] {
  if (!recreates(state, wish, options)) return [];
  const { app } = wish.app;
  const outcome = isForNewTeam(state, wish, options)
    ? 'goes to the cluster, because the app has another team now; the app can use it only if this file names it'
    : 'returns to it; before you give the app to another team, delete or move that item';
  return [...state.itemOwners.entries()]
    .filter(([, row]) => row.app === app && row.team === undefined && row.removedIndex === undefined)
    .filter(([, row]) => isBeforeDeletion(state, app, row.movedIndex))
    .map(([key]) => ({
      path: joinPath(wish.prefix, 'app'),
      message: `the ${key.replace('/', ' ')} of the deleted app ${app} ${outcome}`,
    }));
}
