/** The page Clients and paths: who sends the most requests, and which paths are busy, slow or failing. */
import type { ApiResponse, BusyPath } from '@flotilla/shared/api';
import { usePoll } from '../../api/poll.ts';
import { parameter } from '../../shell/location.ts';
import { count, duration, figure } from '../../ui/format.ts';
import { Empty, LoadState, MissingNodes, Notice, PageHeader, SearchField } from '../../ui/page.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { clientColumns, FAILING_COLUMNS, PATH_COLUMNS } from './columns.tsx';

const SHOWN_COUNT = 10;
/** The API rejects longer values. */
const HOST_MAX_CHARS = 256;

type Busiest = ApiResponse<'GET /v1/busiest'>;

export function BusiestPage() {
  const host = parameter('host').trim().slice(0, HOST_MAX_CHARS).toWellFormed();
  const query = { ...(host !== '' && { host }), limit: SHOWN_COUNT };
  const { data, error } = usePoll('GET /v1/busiest', { query, keepPrevious: true });
  return (
    <div class="busiest">
      <PageHeader title="Clients and paths">
        <SearchField label="Host, such as shop.example.com" name="host" />
      </PageHeader>
      <LoadState data={data} error={error} />
      <MissingNodes nodes={data?.nodes} />
      {data !== undefined && data.missingThreadsCount > 0 && (
        <Notice tone="warn">{count(data.missingThreadsCount, 'proxy thread')} did not respond in time.</Notice>
      )}
      {data !== undefined && <Tables data={data} host={host} />}
    </div>
  );
}

function Tables({ data, host }: { data: Busiest; host: string }) {
  const { gateways } = data;
  const period = `the last ${duration(data.windowMs)}`;
  if (data.clients.length === 0)
    return (
      <Empty title={`No requests in ${period}`}>{host === '' ? undefined : 'Enter the whole name of the host.'}</Empty>
    );
  return (
    <>
      <p class="hint">
        {count(data.requestsCount, 'request')} in {period}, and {figure(data.requestsPerSecond)} per second now.
        {data.isEstimate && ' Counts are estimates.'} In a path, <code>*</code> stands for an ID.
      </p>
      <h2>Busiest clients</h2>
      {gateways.length > 0 && (
        <Notice tone="warn">
          Docker hides the addresses of clients behind its gateway {gateways.join(', ')}. A block would refuse them all.
        </Notice>
      )}
      <Table
        label="Busiest clients"
        columns={clientColumns(host, data.requestsPerSecond)}
        rows={data.clients}
        rowKey={({ client }) => client}
        sortParameter="clients"
      />
      <p class="hint">
        To refuse a client on all nodes, run <code>flotilla block ADDRESS --for 1h</code>.
      </p>
      <Paths title="Most failing paths" name="failing" rows={data.failingPaths} columns={FAILING_COLUMNS} />
      <Paths title="Slowest paths" name="slowest" rows={data.slowestPaths} columns={PATH_COLUMNS} />
      <Paths title="Busiest paths" name="busiest" rows={data.busiestPaths} columns={PATH_COLUMNS} />
    </>
  );
}

interface PathsProps {
  readonly title: string;
  /** The URL parameter for the order. */
  readonly name: string;
  readonly rows: readonly BusyPath[];
  readonly columns: readonly Column<BusyPath>[];
}

const keyOf = ({ host, path }: BusyPath): string => `${host} ${path}`;

const Paths = ({ title, name, rows, columns }: PathsProps) => (
  <>
    <h2>{title}</h2>
    {rows.length === 0 ? (
      <p class="hint">None.</p>
    ) : (
      <Table label={title} columns={columns} rows={rows} rowKey={keyOf} sortParameter={name} />
    )}
  </>
);
