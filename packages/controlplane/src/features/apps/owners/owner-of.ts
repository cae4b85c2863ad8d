/** Tells who owns an item of the configuration. Keys are like `host/shop.example.com`, `pool/shop` and `secret/users`. */
import { derivedOwners } from '../../../migrations/apps/item-owners.ts';
import type { ReadonlyState } from '../../../state-machine/index.ts';
import { OF_CLUSTER, storesItemOwners } from '../state/item-owners.ts';
import type { ItemOwnerRow } from '../state/owner-tables.ts';

export type ItemOwner =
  | { readonly kind: 'app' | 'provider'; readonly name: string }
  | { readonly kind: 'cluster'; readonly name?: never };

type Rows = Pick<ReadonlyState['itemOwners'], 'get' | 'entries'>;

const derived = new WeakMap<ReadonlyState, { readonly stamp: string; readonly rows: Rows }>();

/** Until an upgrade is finished, these are the rows that it would record. */
function ownerRows(state: ReadonlyState): Rows {
  if (storesItemOwners(state)) return state.itemOwners;
  const stamp = [state.meta.revision, state.scopedItems.lo, state.apps.lo].join();
  if (derived.get(state)?.stamp !== stamp) derived.set(state, { stamp, rows: derivedOwners(state) });
  return derived.get(state)?.rows ?? state.itemOwners;
}

/** Returns the owner and the permissions of a secret or certificate, without regard to providers and the files of apps. */
export function ownerRowOf(state: ReadonlyState, key: string): ItemOwnerRow {
  const row = /^(secret|certificate)\//.test(key) ? ownerRows(state).get(key) : undefined;
  return row === undefined || row.removedIndex !== undefined ? OF_CLUSTER : row;
}

/** Whether the app owns a secret or certificate, or is allowed to use it. */
export function isPermitted(state: ReadonlyState, key: string, app: string): boolean {
  const { app: owner, team, allowed } = ownerRowOf(state, key);
  const isOwn = state.appClaims.get(key) === app || (owner === app && team === undefined);
  return isOwn || allowed.some((each) => each.app === app);
}

/** The key of an HTTP route is that of its host. The routes that providers add carry their owner themselves. */
export function ownerOfItem(state: ReadonlyState, key: string): ItemOwner {
  const provider = state.owners.get(key)?.provider;
  if (provider !== undefined) return { kind: 'provider', name: provider };
  const app = state.appClaims.get(key) ?? ownerRowOf(state, key).app;
  return app === null ? { kind: 'cluster' } : { kind: 'app', name: app };
}

/** Returns the app of each secret and certificate that was stored for one, including those deleted after revision `since`. */
export function storedForApps(state: ReadonlyState, since = Infinity): Map<string, string> {
  const items = new Map<string, string>();
  for (const [key, { app, removedIndex }] of ownerRows(state).entries())
    if (app !== null && (removedIndex === undefined || removedIndex > since)) items.set(key, app);
  return items;
}

/** Whether anything belongs to an app, or has. */
export const hasAppItems = ({ apps, itemOwners, scopedItems }: ReadonlyState): boolean =>
  apps.size + itemOwners.size + scopedItems.size > 0;
