/** Records who owns each secret and certificate that was stored on its own, and which other apps may use it. */
import { isSame, KIND_OF, LEVEL_OF } from '@flotilla/shared';
import { type Context, ok, refuse } from '../../../state/context.ts';
import { clusterLevel } from '../../../state/feature-level.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { CommandResult } from '../../../state/result.ts';
import type { ReadonlyState, State } from '../../../state/state.ts';
import { type ConfigPlan, type OwnerChange, type ResourcePut, rowsOf } from '../../configuration/state/index.ts';
import { matchesAny } from '../../tokens/state/index.ts';
import type { OwnerSet } from './commands.ts';
import type { ItemOwnerRow } from './owner-tables.ts';

export const STORED_LISTS = ['secrets', 'certificates'] as const;

/** The owner and the permissions of a secret or certificate that has no row in `itemOwners`. */
export const OF_CLUSTER: ItemOwnerRow = { app: null, allowed: [], movedIndex: 0 };

export const storesItemOwners = (state: ReadonlyState): boolean => clusterLevel(state) >= LEVEL_OF.itemOwners;

/** Whether the app is deleted, and the log index `index` precedes its deletion. */
export const isBeforeDeletion = ({ apps }: ReadonlyState, app: string | null, index: number): boolean =>
  index < (apps.get(app ?? '')?.removedRevision ?? 0);

/**
 * Gives an item to an app, or to the cluster. If its owner is a deleted app, giving it to that name again also counts as a
 * move: the item then belongs to the next app with the name, even if that one starts afresh.
 */
function withOwner(state: ReadonlyState, row: ItemOwnerRow, app: string | null, index: number): ItemOwnerRow {
  if (row.app === app && row.team === undefined && !isBeforeDeletion(state, app, row.movedIndex)) return row;
  const { team: _team, renamed: _renamed, ...rest } = row;
  return { ...rest, app, movedIndex: index };
}

export function withPermission(state: ReadonlyState, row: ItemOwnerRow, app: string, index: number): ItemOwnerRow {
  const present = row.allowed.find((each) => each.app === app);
  if (present !== undefined && !isBeforeDeletion(state, app, present.index)) return row;
  return { ...row, allowed: [...row.allowed.filter((each) => each !== present), { app, index }] };
}

export function withoutPermissions(row: ItemOwnerRow, removed: ItemOwnerRow['allowed'], index: number): ItemOwnerRow {
  if (removed.length === 0) return row;
  return { ...row, allowed: row.allowed.filter((each) => !removed.includes(each)), narrowedIndex: index };
}

function changeOwnership(context: Context, key: string, before: ItemOwnerRow, ownership: OwnerChange): boolean {
  const { state, index } = context;
  const { app, allow = [], disallow = [] } = ownership;
  const { reservedOnPorts: _reservedOnPorts, ...released } = before;
  let row = app === undefined ? before : withOwner(state, released, app, index);
  for (const name of allow) row = withPermission(state, row, name, index);
  const disallowed = row.allowed.filter((each) => disallow.includes(each.app));
  row = withoutPermissions(row, disallowed, index);
  if (isSame(row, state.itemOwners.get(key) ?? OF_CLUSTER)) return false;
  state.itemOwners.set(key, row);
  return true;
}

/** A new item under the name of a deleted one inherits neither its owner nor its permissions. */
function recordCreation(context: Context, key: string, { app = null, allow = [] }: OwnerChange): void {
  const { removedIndex: _removedIndex, ...row } = context.state.itemOwners.get(key) ?? OF_CLUSTER;
  changeOwnership(context, key, withoutPermissions(row, row.allowed, context.index), { app, allow });
}

export function recordStoredItem(context: Context, { kind, name, ownership }: ResourcePut, isCreated: boolean): void {
  if (!storesItemOwners(context.state)) return;
  if (isCreated) recordCreation(context, `${kind}/${name}`, ownership ?? {});
  else if (ownership !== undefined) changeAndAudit(context, { kind, name }, ownership);
}

export function applyOwnerSet(context: Context, { item, ownership }: OwnerSet): CommandResult {
  const { kind, name } = item;
  if (rowsOf(context.state, `${kind}s`).get(name) === undefined)
    return refuse(context, 'NOT_FOUND', `the configuration has no ${kind} ${name}`);
  return ok(context, changeAndAudit(context, item, ownership));
}

function changeAndAudit(context: Context, item: Pick<ResourcePut, 'kind' | 'name'>, ownership: OwnerChange): boolean {
  const key = `${item.kind}/${item.name}`;
  if (!changeOwnership(context, key, context.state.itemOwners.get(key) ?? OF_CLUSTER, ownership)) return false;
  const { app, allow = [], disallow = [] } = ownership;
  const parts = [
    ...(app === undefined ? [] : [`given to ${app === null ? 'the cluster' : `app ${app}`}`]),
    ...allow.map((name) => `allowed for app ${name}`),
    ...disallow.map((name) => `disallowed for app ${name}`),
  ];
  recordAudit(context, `${item.kind} ${item.name}`, parts.join('; '));
  return true;
}

/**
 * Allows an app the items that its applied file names. If the app's team stored an item before owners were recorded, and no
 * app has used it yet, the app becomes its owner.
 */
export function recordUses({ state, index }: Context, app: string, keys: readonly string[]): void {
  for (const key of keys) {
    const stored = state.itemOwners.get(key);
    const { team, ...row } = stored ?? OF_CLUSTER;
    if (!exists(state, key)) continue;
    if (team !== undefined && matchesAny(team, app)) state.itemOwners.set(key, { ...row, app });
    else if (row.app !== app) state.itemOwners.set(key, withPermission(state, stored ?? row, app, index));
  }
}

function exists(state: ReadonlyState, key: string): boolean {
  return STORED_LISTS.some(
    (list) => key.startsWith(`${KIND_OF[list]}/`) && rowsOf(state, list).get(key.slice(key.indexOf('/') + 1)),
  );
}

/** The row of a deleted item stays while the history can restore the item, which then returns to its owner. */
export function followStoredItems(context: Context, plan: ConfigPlan): void {
  const { state, index, action } = context;
  if (state.itemOwners.size === 0) return;
  let hasRemoved = false;
  for (const list of STORED_LISTS)
    for (const [name, item] of Object.entries(plan[list])) {
      const key = `${KIND_OF[list]}/${name}`;
      const stored = state.itemOwners.get(key);
      if (stored === undefined) continue;
      const { removedIndex, ...row } = stored;
      hasRemoved ||= item === null;
      if (item === null) state.itemOwners.set(key, { ...row, removedIndex: index });
      // `recordStoredItem` follows for a single item, and knows its owner.
      else if (removedIndex === undefined || action === 'resource.put') continue;
      else if (action === 'guard.undo' || action === 'config.rollback') state.itemOwners.set(key, row);
      else recordCreation(context, key, {});
    }
  if (hasRemoved) evictUnrestorable(state, index);
}

function evictUnrestorable({ itemOwners, history }: State, index: number): void {
  for (const [key, { removedIndex = index }] of Array.from(itemOwners.entries()))
    if (removedIndex < index && !history.has(String(removedIndex))) itemOwners.delete(key);
}

export const checkItemOwners = (state: ReadonlyState): string[] =>
  Array.from(state.itemOwners.entries()).flatMap(([key, { removedIndex }]) =>
    exists(state, key) === (removedIndex === undefined) ? [] : `itemOwners: the row of ${key} is out of date`,
  );
