/** Filters and cells that the pages for backends, routes, sessions and events share. */
import type { ResourceOwner } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import type { TrafficIndex } from '../../cluster/traffic.tsx';
import { parameter, setParameters } from '../../shell/location.ts';
import { duration } from '../../ui/format.ts';
import { Owner, ownerName } from '../../ui/labels.tsx';
import { LoadState, MissingNodes } from '../../ui/page.tsx';
import { type Column, Table, type TableProps } from '../../ui/table.tsx';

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

/** A table with fixed columns. It is rendered again only if its properties change, not with each status of the node. */
export function FixedTable<Row>({ id, ...table }: TableProps<Row> & { readonly id: string }) {
  return useMemo(
    () => (
      <div id={id} class="backends-table bare-links">
        <Table pageRowsCount={MAIN_ROWS_COUNT} {...table} />
      </div>
    ),
    [id, ...Object.values(table)],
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
