/** The columns of the tables on the page Clients and paths. */
import type { BusyClient, BusyPath } from '@flotilla/shared/api';
import { href } from '../../shell/location.ts';
import { figure, latency, percent } from '../../ui/format.ts';
import type { Column } from '../../ui/table.tsx';

const RATE_HELP = 'In the last 5 to 10 seconds, on all nodes';
const WAIT_HELP = 'Until the response began, or the request ended without one';

const amount = (value: number) => <span class={value === 0 ? 'quiet' : ''}>{figure(value)}</span>;

function numeric<Row>(id: string, title: string, get: (row: Row) => number, more?: Partial<Column<Row>>): Column<Row> {
  return { id, title, numeric: true, cell: (row) => amount(get(row)), sortBy: get, ...more };
}

function failuresLink(failedCount: number, filters: Record<string, string>) {
  if (failedCount === 0) return amount(0);
  return (
    <a href={href('failures', filters)} title="Show the failed requests">
      {figure(failedCount)}
    </a>
  );
}

/** `host` is the filter of the page, or ''. Connections have no host, so a filter hides their column. */
export function clientColumns(host: string, totalPerSecond: number): Column<BusyClient>[] {
  const shareOf = ({ requestsPerSecond }: BusyClient): number => requestsPerSecond / totalPerSecond || 0;
  const connections = numeric<BusyClient>('connections', 'Connections/s', (row) => row.connectionsPerSecond, {
    help: 'New TCP connections, including refused ones',
  });
  return [
    { id: 'client', title: 'Client', cell: ({ client }) => <code>{client}</code>, sortBy: ({ client }) => client },
    { id: 'example', title: 'Example', help: 'A recent request', cell: ({ example }) => <bdi>{example ?? '–'}</bdi> },
    numeric('rate', 'Requests/s', (row) => row.requestsPerSecond, { help: RATE_HELP }),
    numeric('share', 'Share', shareOf, { cell: (row) => percent(shareOf(row)) }),
    numeric('waiting', 'Waiting', (row) => Math.round(row.waitingCount * 10) / 10, {
      help: 'Requests that wait for a response at a time',
    }),
    numeric('requests', 'Requests', (row) => row.requestsCount),
    numeric('failed', 'Failed', (row) => row.failedCount, {
      // The search for failures takes an address, not a network.
      cell: ({ client, failedCount }) => failuresLink(failedCount, client.includes('/') ? { host } : { host, client }),
    }),
    numeric('refused', 'Refused', (row) => row.refusedCount, { help: 'Invalid, or not allowed by a rule or limit' }),
    ...(host === '' ? [connections] : []),
  ];
}

const PathName = ({ host, path }: BusyPath) => (
  <bdi>
    {host !== '' && (
      <a href={href('busiest', { host })} title="Show only this host">
        {host}
      </a>
    )}
    {path}
  </bdi>
);

/** The search for failures takes a prefix, so the path ends before its first placeholder. */
const prefixOf = (path: string): string => path.replace(/[*…].*/s, '');

export const PATH_COLUMNS: readonly Column<BusyPath>[] = [
  { id: 'path', title: 'Path', cell: PathName, sortBy: ({ host, path }) => host + path },
  numeric('rate', 'Requests/s', (row) => row.requestsPerSecond, { help: RATE_HELP }),
  numeric('requests', 'Requests', (row) => row.requestsCount),
  numeric('failed', 'Failed', (row) => row.failedCount, {
    cell: ({ host, path, failedCount }) => failuresLink(failedCount, { host, path: prefixOf(path) }),
  }),
  numeric('mean', 'Mean wait', (row) => row.meanMs, { help: WAIT_HELP, cell: (row) => latency(row.meanMs) }),
  numeric('max', 'Longest', (row) => row.maxMs, { help: WAIT_HELP, cell: (row) => latency(row.maxMs) }),
];

export const FAILING_COLUMNS: readonly Column<BusyPath>[] = PATH_COLUMNS.toSpliced(1, 0, {
  id: 'outcome',
  title: 'Outcome',
  help: 'Of a recent failure',
  cell: ({ failure }) => <code>{failure}</code>,
});
