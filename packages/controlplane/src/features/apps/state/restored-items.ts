/** Keeps a rollback or a guard's undo from giving the secret or certificate of one owner to another. */
import { KIND_OF } from '@flotilla/shared';
import { filtersOf } from '@flotilla/shared/schema';
import { backendKey, type ReadonlyState } from '../../../state/state.ts';
import { type ConfigPlan, ownerOf, poolsIn, stateAfter } from '../../configuration/state/index.ts';
import { STORED_LISTS } from './item-owners.ts';

/** Whether the item has changed hands, or an app has lost its permission, in `revision` or later. */
export function isRestrictedSince({ itemOwners }: ReadonlyState, key: string, revision: number): boolean {
  const row = itemOwners.get(key);
  return row !== undefined && Math.max(row.movedIndex, row.narrowedIndex ?? 0) >= revision;
}

/** `plan` undoes the changes from `revision` on. Returns why it must not, or null. */
export function restoreError(state: ReadonlyState, plan: ConfigPlan, revision: number): string | null {
  if (state.itemOwners.size === 0) return null;
  for (const list of STORED_LISTS)
    for (const [name, item] of Object.entries(plan[list]))
      if (item !== null && (state.itemOwners.get(`${KIND_OF[list]}/${name}`)?.movedIndex ?? -1) >= revision)
        return `the ${KIND_OF[list]} ${name} has changed hands since, and would get the value of its previous owner`;
  const present = deliveriesIn(state, plan);
  for (const [delivery, name] of deliveriesIn(stateAfter(state, plan), plan)) {
    const key = `secret/${name}`;
    const isNowProvided = state.itemOwners.has(key) && ownerOf(state, { kind: 'secret', name }) !== undefined;
    if (!present.has(delivery) && (isNowProvided || isRestrictedSince(state, key, revision)))
      return `a server would get the secret ${name}, which has changed hands or was disallowed since`;
  }
  return null;
}

/** Returns the secrets that the pools and listeners of a plan send away, by a text that names the secret and its recipient. */
function deliveriesIn(state: ReadonlyState, plan: ConfigPlan): Map<string, string> {
  const deliveries = new Map<string, string>();
  const add = (secret: string, recipient: unknown) => deliveries.set(JSON.stringify([secret, recipient]), secret);
  for (const name of poolsIn(plan)) {
    const pool = state.pools.get(name);
    const secret = pool?.health.passwordSecret;
    if (pool === undefined || secret === undefined) continue;
    add(secret, [name, pool.discover?.name, pool.health.port]);
    for (const id of pool.backends) add(secret, state.backends.get(backendKey(name, id))?.config.address);
  }
  for (const listener of Object.keys(plan.listeners).flatMap((name) => state.listeners.get(name) ?? []))
    for (const filter of filtersOf(listener))
      if (filter.type === 'oidc' && filter.clientSecret) add(filter.clientSecret, filter.issuer);
  return deliveries;
}
