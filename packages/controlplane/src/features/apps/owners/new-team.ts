/** Decides whether a file that an admin applies continues the deleted app with its name, or starts afresh. */
import type { ErrorDetail } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { matchesAny, tokenPeriods } from '../../tokens/state/index.ts';
import { joinPath } from '../input/file-paths.ts';
import type { Options, Wish } from '../planning/target.ts';
import { isBeforeDeletion } from '../state/item-owners.ts';
import { liveApp } from '../state/rows.ts';

/** Returns the keys of the secrets and certificates that a deleted app has owned, and of those that it was allowed to use. */
function leftBy(state: ReadonlyState, app: string): Record<'owned' | 'allowed', string[]> {
  const [owned, allowed]: [string[], string[]] = [[], []];
  for (const [key, row] of state.itemOwners.entries()) {
    if (row.app === app && row.team === undefined && isBeforeDeletion(state, app, row.movedIndex)) owned.push(key);
    if (row.allowed.some((each) => each.app === app && isBeforeDeletion(state, app, each.index))) allowed.push(key);
  }
  return { owned, allowed };
}

/**
 * An admin applies files for any team, including one whose token does not exist yet, so the file inherits nothing. Only an
 * app without a team, secrets or permissions keeps its history. `scope/` decides for a team's own request, by the age of its
 * token.
 */
export function startsAfresh(state: ReadonlyState, { app: { app }, restores }: Wish, { isOfTeam }: Options): boolean {
  const isDeleted = state.appDeletions.has(app) && liveApp(state, app) === undefined;
  if (!isDeleted || isOfTeam === true || restores !== undefined) return false;
  const { owned, allowed } = leftBy(state, app);
  return owned.length + allowed.length > 0 || tokenPeriods(state).some(({ apps }) => matchesAny(apps, app));
}

/** Shows the admin which secrets and certificates of a deleted app go to the cluster, and how the app can keep them. */
export function inheritanceWarnings(state: ReadonlyState, wish: Wish, options: Options): ErrorDetail[] {
  if (!startsAfresh(state, wish, options)) return [];
  const { app } = wish.app;
  return leftBy(state, app)
    .owned.filter((key) => state.itemOwners.get(key)?.removedIndex === undefined)
    .map((key) => {
      const [kind, name] = key.split('/');
      const command = `flotilla ${kind === 'secret' ? 'secrets' : 'certs'} move ${name} --app ${app}`;
      return {
        path: joinPath(wish.prefix, 'app'),
        message: `the ${kind} ${name} of the deleted app ${app} goes to the cluster, and the app can use it only if this file names it; to give it to the app, run: ${command}`,
      };
    });
}
