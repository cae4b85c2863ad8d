/** The table of failed requests. */
import type { FailedRequest } from '@flotilla/shared/api';
import { backendName } from '../../cluster/backend-names.ts';
import { Swatch } from '../../cluster/colors.tsx';
import { latency } from '../../ui/format.ts';
import { Time } from '../../ui/labels.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { requestText } from './details.tsx';

export interface Row extends FailedRequest {
  readonly id: string;
}

/** A trusted proxy chooses the request IDs, so they can repeat even within a millisecond. */
export function rowsOf(items: readonly FailedRequest[]): Row[] {
  const counts = new Map<string, number>();
  return items.map((item) => {
    const id = `${item.node} ${item.time} ${item.access.requestId}`;
    counts.set(id, (counts.get(id) ?? 0) + 1);
    return { ...item, id: `${id} ${counts.get(id)}` };
  });
}

const COLUMNS: readonly Column<Row>[] = [
  { id: 'time', title: 'Time', cell: ({ time }) => <Time ms={Date.parse(time)} /> },
  {
    id: 'status',
    title: 'Status',
    cell: ({ access }) => (
      <>
        {access.status !== 0 && <strong class="bad num">{access.status}</strong>} {access.outcome}
        {access.retried === true && <span class="quiet"> (retried)</span>}
      </>
    ),
  },
  {
    id: 'backend',
    title: 'Backend',
    cell: ({ access: { pool = '', backend = '' } }) =>
      backend === '' ? (
        <span class="quiet">{pool === '' ? '–' : `${pool}/–`}</span>
      ) : (
        <>
          <Swatch pool={pool} backend={backend} />
          <span class="quiet">{pool}/</span>
          {backendName(pool, backend)}
        </>
      ),
  },
  { id: 'client', title: 'Client', cell: ({ access }) => <bdi>{access.client}</bdi> },
  { id: 'node', title: 'Node', cell: ({ node }) => node },
  {
    id: 'duration',
    title: 'Duration',
    numeric: true,
    cell: ({ access: { durationMs } }) => (durationMs === undefined ? null : latency(durationMs)),
  },
];

interface ListProps {
  readonly rows: readonly Row[];
  readonly filter: string;
  readonly onOpen: (row: Row) => void;
}

export function List({ rows, filter, onOpen }: ListProps) {
  const request: Column<Row> = {
    id: 'request',
    title: 'Request',
    cell: (row) => (
      <button
        type="button"
        class="link"
        aria-haspopup="dialog"
        title={requestText(row.access)}
        onClick={() => onOpen(row)}
      >
        <bdi>{requestText(row.access)}</bdi>
      </button>
    ),
  };
  return (
    <Table
      label="Failed requests"
      columns={[request, ...COLUMNS]}
      rows={rows}
      rowKey={({ id }) => id}
      filter={filter}
    />
  );
}
