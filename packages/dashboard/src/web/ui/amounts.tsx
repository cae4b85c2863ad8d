/** Table columns with figures, in which zeros and unknown values recede. */
import type { ComponentChildren } from 'preact';
import { figure } from './format.ts';
import type { Column } from './table.tsx';

interface Options<Row> extends Partial<Column<Row>> {
  /** Shows a value that is neither 0 nor unknown. */
  readonly show?: (value: number, row: Row) => ComponentChildren;
}

/** Returns a sortable column. `valueOf` returns null if the value is unknown. */
export function amountColumn<Row>(
  id: string,
  title: string,
  valueOf: (row: Row) => number | null,
  { show = figure, ...others }: Options<Row> = {},
): Column<Row> {
  const cell = (row: Row) => {
    const value = valueOf(row);
    return value === null || value === 0 ? <span class="quiet">{value ?? '–'}</span> : show(value, row);
  };
  return { id, title, numeric: true, sortBy: valueOf, cell, ...others };
}
