/** Finds what names each secret and certificate. */
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { itemUsers } from '../../configuration/index.ts';
import { userText } from '../planning/uses.ts';
import { appOf } from '../resources/versions.ts';
import { currentVersion, keyOf, liveApps } from '../state/rows.ts';

export interface Users {
  readonly apps: readonly string[];
  /** The users outside of apps, such as `pool db` and `settings`. */
  readonly others: readonly string[];
}

/** Reads the whole configuration once, and returns a function for keys such as `secret/users`. */
export function userFinder(state: ReadonlyState): (key: string) => Users {
  const referrers = itemUsers(state);
  const naming = Map.groupBy(liveApps(state), (row) =>
    keyOf('certificate', appOf(currentVersion(row)).certificate ?? ''),
  );
  return (key) => {
    const users = [...new Set(referrers.get(key))];
    const apps = [
      ...users.flatMap((user) => state.appClaims.get(user) ?? []),
      ...(naming.get(key) ?? []).map(({ name }) => name),
    ];
    return {
      apps: [...new Set(apps)].sort(),
      others: users.filter((user) => !state.appClaims.has(user)).map(userText),
    };
  };
}
