/** Shows the state as it would be after a plan, without copying any table. */
import { LIST_NAMES } from '@flotilla/shared';
import type { UndoRow } from '../../../state/rows.ts';
import type { ReadonlyState, ReadonlyTable } from '../../../state/state.ts';
import { byCodeUnit } from '../../../state/table.ts';
import type { ConfigPlan } from './plan-result.ts';
import { STEERING_ROW } from './reads.ts';
import type { BackendRow } from './tables.ts';

/** Only the tables of the document change. Slots, sizes in bytes and digests of the result are meaningless. */
export function stateAfter(state: ReadonlyState, plan: ConfigPlan): ReadonlyState {
  const backends = Object.entries(plan.backends).map(([key, config]): [string, BackendRow | null] => [
    key,
    config && { pool: key.slice(0, key.indexOf('/')), slot: 0, enabledSinceMs: 0, config },
  ]);
  return {
    ...state,
    ...Object.fromEntries(LIST_NAMES.map((list) => [list, withRows<unknown>(state[list], Object.entries(plan[list]))])),
    backends: withRows(state.backends, backends),
    order: withRows(state.order, Object.entries(plan.order)),
    settings: withRows(state.settings, plan.settings === null ? [] : [['settings', plan.settings]]),
    steering: withRows(state.steering, plan.steering === null ? [] : [[STEERING_ROW, plan.steering]]),
  };
}

function withRows<V>(table: ReadonlyTable<V>, written: readonly (readonly [string, V | null])[]): ReadonlyTable<V> {
  if (written.length === 0) return table;
  const rows = new Map(written);
  const get = (key: string): V | undefined => (rows.has(key) ? (rows.get(key) ?? undefined) : table.get(key));
  function* entries(): Generator<[string, V]> {
    for (const entry of table.entries()) if (!rows.has(entry[0])) yield entry;
    for (const [key, row] of rows) if (row !== null) yield [key, row];
  }
  const keys = () => entries().map(([key]) => key);
  return {
    name: table.name,
    size: written.reduce((size, [key, row]) => size + Number(row !== null) - Number(table.has(key)), table.size),
    bytes: 0,
    lo: 0,
    hi: 0,
    get,
    has: (key) => get(key) !== undefined,
    keys,
    entries,
    sortedKeys: () => keys().toArray().sort(byCodeUnit),
  };
}

/** Returns the pools whose row or backends a plan, or an undo record, writes. */
export const poolsIn = ({ pools = {}, backends = {} }: Pick<UndoRow, 'pools' | 'backends'>): Set<string> =>
  new Set([...Object.keys(pools), ...Object.keys(backends).map((key) => key.slice(0, key.indexOf('/')))]);
