/** The order of table rows. */
import { compareNames } from './format.ts';

/** Null stands for an unknown value. */
export type SortValue = string | number | null;

/** Sorts by a value. Unknown values come last in both directions, and equal values keep their order. */
export function sortRows<Row>(rows: readonly Row[], valueOf: (row: Row) => SortValue, isDescending: boolean): Row[] {
  const sign = isDescending ? -1 : 1;
  const compare = (a: SortValue, b: SortValue): number => {
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    return sign * (typeof a === 'number' && typeof b === 'number' ? a - b : compareNames(`${a}`, `${b}`));
  };
  return rows
    .map((row) => ({ row, value: valueOf(row) }))
    .sort((a, b) => compare(a.value, b.value))
    .map(({ row }) => row);
}

/** Keeps the rows with the given keys in that order, and fills the places of removed rows from `wanted`. */
export function holdOrder<Row>(
  keys: readonly string[],
  rows: { readonly all: readonly Row[]; readonly wanted: readonly Row[] },
  keyOf: (row: Row) => string,
): Row[] {
  const held = new Set(keys);
  const byKey = new Map(rows.all.filter((row) => held.has(keyOf(row))).map((row) => [keyOf(row), row]));
  const kept = keys.flatMap((key) => byKey.get(key) ?? []);
  return [...kept, ...rows.wanted.filter((row) => !held.has(keyOf(row)))].slice(0, rows.wanted.length);
}
