/** A table that can be sorted, shows long lists in pages, and stacks its cells on narrow screens. */
import type { ComponentChildren } from 'preact';
import { useMemo, useRef, useState } from 'preact/hooks';
import { parameter, setParameters } from '../shell/location.ts';
import { figure } from './format.ts';
import { holdOrder, sortRows, type SortValue } from './sort.ts';

const PAGE_ROWS_COUNT = 100;

export interface Column<Row> {
  /** The name of the column in the URL, and the class of its cells. */
  readonly id: string;
  readonly title: string;
  /** Explains the column in a tooltip. */
  readonly help?: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** Makes the column sortable. */
  readonly sortBy?: (row: Row) => SortValue;
  /** Aligned to the right, and sorted with the largest value first. */
  readonly numeric?: boolean;
}

export interface TableProps<Row> {
  /** The name of the table for screen readers. */
  readonly label: string;
  /** On narrow screens, the first column is the heading of each row. */
  readonly columns: readonly Column<Row>[];
  /** In the order to show while no column is sorted. */
  readonly rows: readonly Row[];
  /** Must be unique. Rows have it as the attribute `data-key`. */
  readonly rowKey: (row: Row) => string;
  /** The URL parameter for the order, such as `sort=-errors`. Each table of a page needs its own. */
  readonly sortParameter?: string;
  /** Describes the filters that selected the rows. If it changes, the table returns to its first page. */
  readonly filter?: string;
  /** Keeps a table short that has other content below it. */
  readonly pageRowsCount?: number;
}

const firstOrder = ({ id, numeric = false }: { id: string; numeric?: boolean }): string => (numeric ? `-${id}` : id);
const reversed = (order: string): string => (order.startsWith('-') ? order.slice(1) : `-${order}`);

interface SortProps<Row> {
  readonly order: string;
  readonly onSort: (order: string) => void;
  readonly columns: readonly Column<Row>[];
}

function Head<Row>({ columns, order, onSort }: SortProps<Row>) {
  const cell = (column: Column<Row>) => {
    const direction = order === column.id ? 'ascending' : order === `-${column.id}` ? 'descending' : undefined;
    // The third click restores the original order.
    const next = direction === undefined ? firstOrder(column) : order === firstOrder(column) ? reversed(order) : '';
    return (
      <th key={column.id} scope="col" class={classOf(column)} aria-sort={direction} title={column.help}>
        {column.sortBy === undefined ? (
          column.title
        ) : (
          <button type="button" onClick={() => onSort(next)}>
            {column.title}
          </button>
        )}
      </th>
    );
  };
  return (
    <thead>
      <tr>{columns.map(cell)}</tr>
    </thead>
  );
}

/** Replaces the column headers on narrow screens. */
function SortSelect<Row>({ columns, order, onSort }: SortProps<Row>) {
  const sortable = columns.filter(({ sortBy }) => sortBy !== undefined);
  if (sortable.length === 0) return null;
  return (
    <label class="sort-select">
      Sort by
      <select value={order} onChange={({ currentTarget }) => onSort(currentTarget.value)}>
        <option value="">Default order</option>
        {sortable.flatMap((column) =>
          [firstOrder(column), reversed(firstOrder(column))].map((value) => (
            <option value={value}>{`${column.title} ${value.startsWith('-') ? '↓' : '↑'}`}</option>
          )),
        )}
      </select>
    </label>
  );
}

interface PagerProps {
  readonly page: number;
  readonly size: number;
  readonly total: number;
  readonly onPage: (page: number) => void;
}

function Pager({ page, size, total, onPage }: PagerProps) {
  const end = Math.min((page + 1) * size, total);
  // A disabled button would lose the keyboard focus.
  const button = (label: string, isEnabled: boolean, target: number) => (
    <button type="button" aria-disabled={!isEnabled} onClick={() => isEnabled && onPage(target)}>
      {label}
    </button>
  );
  return (
    <div class="bar pager">
      <span class="num">{`${figure(page * size + 1)}–${figure(end)} of ${figure(total)}`}</span>
      {button('Previous', page > 0, page - 1)}
      {button('Next', end < total, page + 1)}
    </div>
  );
}

const classOf = ({ id, numeric = false }: { id: string; numeric?: boolean }): string =>
  numeric ? `col-${id} numeric` : `col-${id}`;

export function Table<Row>({
  label,
  columns,
  rows,
  rowKey,
  sortParameter = 'sort',
  filter = '',
  pageRowsCount: size = PAGE_ROWS_COUNT,
}: TableProps<Row>) {
  const order = parameter(sortParameter);
  const view = `${order}\n${filter}`;
  const [position, setPosition] = useState({ view, page: 0 });
  const lastPage = Math.max(0, Math.ceil(rows.length / size) - 1);
  const page = position.view === view ? Math.min(position.page, lastPage) : 0;

  const sortBy = columns.find(({ id }) => id === order.replace(/^-/, ''))?.sortBy;
  const sorted = useMemo(
    () => (sortBy === undefined ? rows : sortRows(rows, sortBy, order.startsWith('-'))),
    [rows, sortBy, order],
  );
  const wanted = sorted.slice(page * size, (page + 1) * size);

  // Live figures reorder the rows. That waits while the user is in the table, so that a click hits the intended row.
  const body = useRef<HTMLTableSectionElement>(null);
  const previous = useRef({ view, page, keys: [] as readonly string[] });
  const isInUse = body.current?.matches(':hover, :has(:focus-visible)') === true;
  const isHeld = isInUse && previous.current.view === view && previous.current.page === page;
  const shown = isHeld ? holdOrder(previous.current.keys, { all: rows, wanted }, rowKey) : wanted;
  previous.current = { view, page, keys: shown.map(rowKey) };

  const sorting = { columns, order, onSort: (next: string) => setParameters({ [sortParameter]: next }) };
  return (
    <div class="table">
      {rows.length > 1 && <SortSelect {...sorting} />}
      <div class="panel scroll">
        <table aria-label={label}>
          <Head {...sorting} />
          <tbody ref={body}>
            {shown.map((row) => (
              <tr key={rowKey(row)} data-key={rowKey(row)}>
                {columns.map((column) => (
                  <td key={column.id} class={classOf(column)} data-title={column.title}>
                    <div>{column.cell(row)}</div>
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {lastPage > 0 && (
        <Pager page={page} size={size} total={rows.length} onPage={(next) => setPosition({ view, page: next })} />
      )}
    </div>
  );
}
