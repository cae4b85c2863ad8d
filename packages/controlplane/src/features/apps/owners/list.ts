/** Describes the owner, the permissions and the users of each secret and certificate. */
import { KIND_OF, type OwnedItem } from '@flotilla/shared';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { servedNames } from '../../configuration/state/index.ts';
import { STORED_LISTS } from '../state/item-owners.ts';
import { ownerOfItem, ownerRowOf } from './owner-of.ts';
import { userFinder } from './users.ts';

export function listOwnedItems(state: ReadonlyState): OwnedItem[] {
  const usersOf = userFinder(state);
  return STORED_LISTS.flatMap((list) =>
    servedNames(state, list).map((name) => {
      const key = `${KIND_OF[list]}/${name}`;
      const [owner, { apps, others }] = [ownerOfItem(state, key), usersOf(key)];
      const allowed = ownerRowOf(state, key).allowed.map(({ app }) => app);
      return { kind: KIND_OF[list], name, owner, allowedApps: allowed.sort(), usingApps: apps, otherUsers: others };
    }),
  );
}
