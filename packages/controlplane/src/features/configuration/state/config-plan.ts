/**
 * Represents a configuration change as a plan of rows to write, and builds its undo record.
 *
 * Planning is read-only and may fail. Committing cannot fail. A rejected command therefore changes nothing.
 */
import {
  type Config,
  eachList,
  LIST_NAMES,
  type ListName,
  type PoolConfig,
  type StoredBackend,
} from '@flotilla/shared';
import { compact, SettingsSchema, SteeringSchema } from '@flotilla/shared/schema';
import type { Context } from '../../../state/context.ts';
import { endAllVote, isSettingOn } from '../../../state/feature-level.ts';
import { callHooks } from '../../../state/feature.ts';
import { recordRevision } from '../../../state/journal.ts';
import type { ListRows, Ownership, UndoRow } from '../../../state/rows.ts';
import { backendKey, type ReadonlyState, type State } from '../../../state/state.ts';
import type { Table } from '../../../state/table.ts';
import { removeBackend, writeBackend } from './backend-rows.ts';
import { ownersOfPlan, recordsOwners } from './changed-owners.ts';
import { backendIds, markAllPools } from './found-backends.ts';
import { KINDS, rowsOf } from './kinds.ts';
import type { Unchanged } from './partial-document.ts';
import type { ConfigPlan } from './plan-result.ts';
import { DEFAULT_SETTINGS, STEERING_ROW, steeringOf } from './reads.ts';
import { backendConfigRow } from './stored.ts';

/** The keyed parts of a plan, in the order used by the history and by summaries. */
export const PARTS = LIST_NAMES.flatMap((list): readonly (ListName | 'backends')[] =>
  list === 'pools' ? [list, 'backends'] : [list],
);

export function emptyPlan(): ConfigPlan {
  return { ...eachList<ConfigPlan>(() => ({})), backends: {}, settings: null, steering: null, order: {} };
}

export function isEmptyPlan(plan: ConfigPlan): boolean {
  const { settings, steering, order } = plan;
  return settings === null && steering === null && isEmpty(order) && PARTS.every((part) => isEmpty(plan[part]));
}

function isEmpty(part: object): boolean {
  for (const key in part) if (Object.hasOwn(part, key)) return false;
  return true;
}

/** Plans the changes that turn the current document into `target`. */
export function planDocument(state: ReadonlyState, target: Config, unchanged?: Unchanged): ConfigPlan {
  const plan = emptyPlan();
  for (const list of LIST_NAMES) planList(state, target, { list, plan, unchanged: unchanged?.[list] });
  const backends = target.pools.flatMap((pool) =>
    pool.backends.map((backend) => [backendKey(pool.name, backend.id), backendConfigRow(backend)] as const),
  );
  compareBackends(state, new Map(backends), plan);
  const settings = compact(SettingsSchema, target.settings);
  if (!same(state.settings.get('settings') ?? DEFAULT_SETTINGS, settings)) plan.settings = settings;
  const steering = compact(SteeringSchema, target.steering);
  if (!same(steeringOf(state), steering)) plan.steering = steering;
  return plan;
}

/**
 * Plans a change to one item, or its removal if `item` is null. Requires feature level 5, because the row order may
 * differ from `planDocument`.
 */
export function planItem<L extends ListName>(
  state: ReadonlyState,
  list: L,
  { name, item }: { readonly name: string; readonly item: Config[L][number] | null },
): ConfigPlan {
  const plan = emptyPlan();
  planRowsOfItem(state, list, { name, item }, plan);
  planOrder(state, list, plan);
  return plan;
}

/** Appends the items that `plan` adds to the order of their list, and takes out those that it removes. */
export function planOrder(state: ReadonlyState, list: ListName, plan: ConfigPlan): void {
  const rows = Object.entries<unknown>(plan[list]);
  const stored = rowsOf(state, list);
  const added = rows.flatMap(([name, row]) => (row !== null && stored.get(name) === undefined ? name : []));
  const removed = new Set(rows.flatMap(([name, row]) => (row === null ? name : [])));
  if (added.length + removed.size === 0) return;
  const order = state.order.get(list) ?? [];
  plan.order[list] = (removed.size === 0 ? order : order.filter((name) => !removed.has(name))).concat(added);
}

/** Adds the rows of one item and its backends to `plan`, but not its position in the list. */
export function planRowsOfItem<L extends ListName>(
  state: ReadonlyState,
  list: L,
  { name, item }: { readonly name: string; readonly item: Config[L][number] | null },
  plan: ConfigPlan,
): void {
  const row = item === null ? null : KINDS[list].row(item);
  if (!same(rowsOf(state, list).get(name), row)) (plan[list] as Record<string, unknown>)[name] = row;
  if (list !== 'pools') return;
  const backends = (item as PoolConfig | null)?.backends ?? [];
  const rows = new Map(backends.map((backend) => [backendKey(name, backend.id), backendConfigRow(backend)]));
  const before = (state.pools.get(name)?.backends ?? []).map((id) => backendKey(name, id));
  compare({ keys: () => before, get: (key) => state.backends.get(key)?.config }, rows, plan.backends);
}

function planList<L extends ListName>(
  state: ReadonlyState,
  target: Config,
  { list, plan, unchanged }: { list: L; plan: ConfigPlan; unchanged: ReadonlySet<string> | undefined },
): void {
  const items: readonly Config[L][number][] = target[list];
  const stored = (name: string) => (unchanged?.has(name) === true ? rowsOf(state, list).get(name) : undefined);
  const rows = new Map(items.map((item) => [item.name, stored(item.name) ?? KINDS[list].row(item)]));
  compare<ListRows[L]>(rowsOf(state, list), rows, plan[list] as Record<string, ListRows[L] | null>);
  const order = items.map(({ name }) => name);
  if (!same(state.order.get(list) ?? [], order)) plan.order[list] = order;
}

function compare<V>(
  present: { keys(): Iterable<string>; get(key: string): V | undefined },
  target: ReadonlyMap<string, V>,
  into: Record<string, V | null>,
): void {
  for (const key of present.keys()) if (!target.has(key)) into[key] = null;
  for (const [key, value] of target) if (!same(present.get(key), value)) into[key] = value;
}

function compareBackends(state: ReadonlyState, target: ReadonlyMap<string, StoredBackend>, plan: ConfigPlan): void {
  // Discovered and provided backends are not in the document. They are removed with their pool.
  for (const [key, row] of state.backends.entries())
    if (!target.has(key) && row.discovered === undefined) plan.backends[key] = null;
  for (const [key, config] of target) if (!same(state.backends.get(key)?.config, config)) plan.backends[key] = config;
}

/** Rows are normalized identically in every version, so equal rows serialize to equal JSON. */
function same(a: unknown, b: unknown): boolean {
  return a === b || (a !== undefined && b !== undefined && JSON.stringify(a) === JSON.stringify(b));
}

export interface Commit {
  readonly target: string;
  readonly summary: string;
  /** By default, the owners of what the plan writes. */
  readonly ownership?: Ownership | undefined;
}

/** Writes the rows, records a new revision and recomputes the affected health verdicts. */
export function commitPlan(context: Context, plan: ConfigPlan, commit: Commit): void {
  const { target, summary } = commit;
  const ownership = recordsOwners(context.state)
    ? (commit.ownership ?? { owners: ownersOfPlan(context.state, plan) })
    : undefined;
  const undo = undoOf(context.state, plan);
  const weightOrStateOnly = isWeightOrStateOnly(context.state, plan);
  // Weights and states need no new snapshot of their pool.
  if (weightOrStateOnly)
    for (const key in plan.backends) writeBackend(context, key, plan.backends[key] as StoredBackend);
  const toReview = weightOrStateOnly ? [] : commitStructure(context, plan);
  if (!weightOrStateOnly) callHooks(context.state, 'afterPlan', context, plan, undo);
  recordRevision(context, { target, summary, undo, ownership });
  for (const key of toReview) callHooks(context.state, 'reviewBackend', context, key);
}

/** Commits a change to more than weights and states. Returns the backends whose verdicts must be recomputed. */
function commitStructure(context: Context, plan: ConfigPlan): Iterable<string> {
  const { state, changes } = context;
  const toReview = new Set<string>();
  const newPools = new Set(Object.keys(plan.pools).filter((name) => !state.pools.has(name)));
  for (const [name, row] of Object.entries(plan.pools)) {
    callHooks(state, 'beforePoolChanges', context, name, row);
    if (row !== null && !same(state.pools.get(name)?.health, row.health)) {
      for (const id of backendIds(state, row)) toReview.add(backendKey(name, id));
    }
  }
  for (const [name, row] of Object.entries(plan.certificates))
    callHooks(state, 'beforeCertificateChanges', context, name, row);
  for (const list of LIST_NAMES)
    for (const [name, row] of Object.entries(plan[list])) {
      const table = state[list] as Table<unknown>;
      if (row === null) table.delete(name);
      else table.set(name, row);
      changes.items[list].add(name);
    }
  for (const key in plan.backends) changes.items.pools.add(key.slice(0, key.indexOf('/')));
  // Listeners may refer to virtual addresses by name.
  if (plan.steering !== null) for (const name of state.listeners.keys()) changes.items.listeners.add(name);
  // Remove backends first to free their slots.
  for (const [key, config] of Object.entries(plan.backends)) if (config === null) removeBackend(context, key);
  for (const [key, config] of Object.entries(plan.backends)) {
    const isPoolNew = newPools.has(key.slice(0, key.indexOf('/')));
    if (config !== null && writeBackend(context, key, config, isPoolNew)) toReview.add(key);
  }
  for (const name of Object.keys(plan.pools)) callHooks(state, 'onPoolChanged', context, name);
  const wasAdaptive = isSettingOn(state, 'adaptive');
  if (plan.settings !== null) state.settings.set('settings', plan.settings);
  if (isSettingOn(state, 'adaptive') !== wasAdaptive) markAllPools(context);
  if (plan.settings?.voters !== undefined) endAllVote(state);
  if (plan.steering !== null) state.steering.set(STEERING_ROW, plan.steering);
  for (const [kind, order] of Object.entries(plan.order)) state.order.set(kind, order);
  changes.config = true;
  return toReview;
}

/** Builds the undo record. Its JSON is part of the state digest, so the key order must be the same in every version. */
export function undoOf(state: ReadonlyState, plan: ConfigPlan): UndoRow {
  const undo: Record<string, unknown> = {};
  for (const part of PARTS) {
    if (isEmpty(plan[part])) continue;
    const rowOf = (key: string) => (part === 'backends' ? state.backends.get(key)?.config : state[part].get(key));
    undo[part] = Object.fromEntries(Object.keys(plan[part]).map((key) => [key, rowOf(key) ?? null]));
  }
  if (plan.settings !== null) undo['settings'] = state.settings.get('settings') ?? DEFAULT_SETTINGS;
  if (plan.steering !== null) undo['steering'] = steeringOf(state);
  if (!isEmpty(plan.order))
    undo['order'] = Object.fromEntries(Object.keys(plan.order).map((list) => [list, state.order.get(list) ?? []]));
  return undo;
}

/** True if only weights and states of existing backends change. Proxy threads then need no new snapshot. */
function isWeightOrStateOnly(state: State, plan: ConfigPlan): boolean {
  const { backends, settings, steering, order } = plan;
  if (settings !== null || steering !== null || !isEmpty(order) || LIST_NAMES.some((list) => !isEmpty(plan[list])))
    return false;
  for (const key in backends) {
    const next = backends[key] ?? null;
    const present = state.backends.get(key)?.config;
    if (next === null || present === undefined) return false;
    for (const field of Object.keys({ ...present, ...next }) as (keyof StoredBackend)[])
      if (field !== 'weight' && field !== 'state' && !same(present[field], next[field])) return false;
  }
  return true;
}
