/** The columns of the tables on the page Clients and paths. */
import type { BusyClient, BusyPath } from '@flotilla/shared/api';
import { href } from '../../shell/location.ts';
import { amountColumn } from '../../ui/amounts.tsx';
import { figure, latency, percent } from '../../ui/format.ts';
import type { Column } from '../../ui/table.tsx';

const RATE_HELP = 'In the last 5 to 10 seconds, on all nodes';
const WAIT_HELP = 'Until the response began, or the request ended without one';

const failuresLink = (failedCount: number, filters: Record<string, string>) => (
  <a href={href('failures', filters)} title="Show the failed requests">
    {figure(failedCount)}
  </a>
);

/** `host` is the filter of the page, or ''. Connections have no host, so a filter hides their column. */
export function clientColumns(host: string, totalPerSecond: number): Column<BusyClient>[] {
  const shareOf = ({ requestsPerSecond }: BusyClient): number => requestsPerSecond / totalPerSecond || 0;
  const connections = amountColumn<BusyClient>('connections', 'Connections/s', (row) => row.connectionsPerSecond, {
    help: 'New TCP connections, including refused ones',
  });
  return [
    { id: 'client', title: 'Client', cell: ({ client }) => <code>{client}</code>, sortBy: ({ client }) => client },
    { id: 'example', title: 'Example', help: 'A recent request', cell: ({ example }) => <bdi>{example ?? '–'}</bdi> },
    amountColumn('rate', 'Requests/s', (row) => row.requestsPerSecond, { help: RATE_HELP }),
    amountColumn('share', 'Share', shareOf, { cell: (row) => percent(shareOf(row)) }),
    amountColumn('waiting', 'Waiting', (row) => Math.round(row.waitingCount * 10) / 10, {
      help: 'Requests that wait for a response at a time',
    }),
    amountColumn('requests', 'Requests', (row) => row.requestsCount),
    amountColumn('failed', 'Failed', (row) => row.failedCount, {
      // The search for failures takes an address, not a network.
      show: (failedCount, { client }) => failuresLink(failedCount, client.includes('/') ? { host } : { host, client }),
    }),
    amountColumn('refused', 'Refused', (row) => row.refusedCount, {
      help: 'Invalid, or not allowed by a rule or limit',
    }),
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
  amountColumn('rate', 'Requests/s', (row) => row.requestsPerSecond, { help: RATE_HELP }),
  amountColumn('requests', 'Requests', (row) => row.requestsCount),
  amountColumn('failed', 'Failed', (row) => row.failedCount, {
    show: (failedCount, { host, path }) => failuresLink(failedCount, { host, path: prefixOf(path) }),
  }),
  amountColumn('mean', 'Mean wait', (row) => row.meanMs, { help: WAIT_HELP, cell: (row) => latency(row.meanMs) }),
  amountColumn('max', 'Longest', (row) => row.maxMs, { help: WAIT_HELP, cell: (row) => latency(row.maxMs) }),
];

export const FAILING_COLUMNS: readonly Column<BusyPath>[] = PATH_COLUMNS.toSpliced(1, 0, {
  id: 'outcome',
  title: 'Outcome',
  help: 'Of a recent failure',
  cell: ({ failure }) => <code>{failure}</code>,
});
