/** Filters and cells that the pages for backends, routes and sessions share. */
import type { ResourceOwner, Usage } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { type TrafficIndex, usageColumns } from '../../cluster/traffic.tsx';
import { href, parameter, setParameters } from '../../shell/location.ts';
import { duration } from '../../ui/format.ts';
import { Owner, ownerName } from '../../ui/labels.tsx';
import { LoadState, MissingNodes } from '../../ui/page.tsx';
import { type Column, Table } from '../../ui/table.tsx';

/** The rows have two lines and many cells, and each keystroke in the search can replace all of them. */
const MAIN_ROWS_COUNT = 50;

interface FilterProps {
  /** The URL parameter. */
  readonly name: string;
  readonly label: string;
  /** The title of the choice that selects everything. */
  readonly all: string;
  readonly choices: readonly (string | { readonly value: string; readonly title: string })[];
}

/** A filter whose value is a parameter in the URL. Pass the same `choices` while they do not change. */
export function Filter({ name, label, all, choices }: FilterProps) {
  const selected = parameter(name);
  return useMemo(() => {
    const options = choices.map((choice) => (typeof choice === 'string' ? { value: choice, title: choice } : choice));
    // A link can name something that no longer exists. The filter must show why the table is empty.
    if (selected !== '' && !options.some(({ value }) => value === selected))
      options.unshift({ value: selected, title: selected });
    return (
      <select
        class="backends-filter"
        aria-label={label}
        value={selected}
        onChange={({ currentTarget }) => setParameters({ [name]: currentTarget.value })}
      >
        <option value="">{all}</option>
        {options.map(({ value, title }) => (
          <option key={value} value={value}>
            {title}
          </option>
        ))}
      </select>
    );
  }, [name, label, all, choices, selected]);
}

interface MainTableProps<Row> {
  readonly id: string;
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly rowKey: (row: Row) => string;
  readonly filter: string;
}

/** The long table of a page. It is rendered again only if its properties change, not with each status of the node. */
export function MainTable<Row>({ id, label, columns, rows, rowKey, filter }: MainTableProps<Row>) {
  return useMemo(
    () => (
      <div id={id} class="backends-table bare-links">
        <Table {...{ label, columns, rows, rowKey, filter }} pageRowsCount={MAIN_ROWS_COUNT} />
      </div>
    ),
    [id, label, columns, rows, rowKey, filter],
  );
}

/** The second line of a cell. If it is cut off, its tooltip has the whole text. */
export const Detail = ({ text }: { text: string }) =>
  text === '' ? null : (
    <small class="backends-detail block" title={text}>
      <bdi>{text}</bdi>
    </small>
  );

/** The text by which a search finds the resources of an owner. */
export const ownerText = (owner: ResourceOwner | undefined): string => `${ownerName(owner)} ${owner?.object ?? ''}`;

export const OWNER_COLUMN: Column<{ readonly owner?: ResourceOwner | undefined }> = {
  id: 'owner',
  title: 'Owner',
  sortBy: ({ owner }) => ownerText(owner),
  cell: ({ owner }) => (
    <>
      <Owner owner={owner} />
      <Detail text={owner?.object ?? ''} />
    </>
  ),
};

/** Returns the usage columns. If `failuresOf` is given, errors link to the failed requests with those filters. */
export function linkedUsageColumns<Row>(
  usageOf: (row: Row) => Usage | undefined,
  failuresOf: ((row: Row) => Record<string, string | undefined>) | null,
): Column<Row>[] {
  return usageColumns(usageOf).map((column) => {
    if (column.id !== 'errors' || failuresOf === null) return column;
    const cell = (row: Row) =>
      (usageOf(row)?.errors ?? 0) === 0 ? (
        column.cell(row)
      ) : (
        <a class="bad" href={href('failures', failuresOf(row))} title="Show the failed requests">
          {column.cell(row)}
        </a>
      );
    return { ...column, cell };
  });
}

/** States what the traffic figures cover, or why they are missing. */
export function TrafficNote({ traffic: { data, error } }: { traffic: TrafficIndex }) {
  return (
    <>
      <LoadState data={data} error={error} />
      <MissingNodes nodes={data?.nodes} />
      {data !== undefined && data.windowMs > 0 && (
        <p class="hint">Rates and latencies cover the last {duration(data.windowMs)} on all reachable nodes.</p>
      )}
    </>
  );
}
