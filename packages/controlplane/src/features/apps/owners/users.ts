/** Finds what uses each secret and certificate. */
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { itemUsers } from '../../configuration/index.ts';
import { userText } from '../planning/uses.ts';
import { probedApps, probeReferences } from '../resources/probed-apps.ts';
import { certificateReceivers } from '../resources/receivers.ts';
import { appOf } from '../resources/versions.ts';
import { currentVersion, keyOf, liveApps } from '../state/rows.ts';

export interface Users {
  /** The apps that name the item, or whose hosts get the certificate. */
  readonly apps: readonly string[];
  readonly namingApps: readonly string[];
  /** The users outside of apps, such as `pool db` and `settings`. */
  readonly others: readonly string[];
}

/** Reads the whole configuration once, and returns a function for keys such as `secret/users`. */
export function userFinder(state: ReadonlyState): (key: string) => Users {
  const referrers = itemUsers(state);
  const naming = Map.groupBy(liveApps(state), (row) =>
    keyOf('certificate', appOf(currentVersion(row)).certificate ?? ''),
  );
  const probing = [...probedApps(state)].flatMap(([app, file]) =>
    probeReferences(file).map(({ name }) => ({ app, key: `secret/${name}` })),
  );
  let receivers: Map<string, Set<string>> | undefined;
  return (key) => {
    const [kind, item = ''] = key.split('/');
    const receiving = kind === 'certificate' ? (receivers ??= certificateReceivers(state)).get(item) : undefined;
    const users = [...new Set(referrers.get(key))];
    const apps = [
      ...users.flatMap((user) => state.appClaims.get(user) ?? []),
      ...(naming.get(key) ?? []).map(({ name }) => name),
      ...probing.flatMap((each) => (each.key === key ? each.app : [])),
    ];
    return {
      apps: [...new Set([...apps, ...(receiving ?? [])])].sort(),
      namingApps: [...new Set(apps)].sort(),
      others: users.filter((user) => !state.appClaims.has(user)).map(userText),
    };
  };
}
