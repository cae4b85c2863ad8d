/** The Rate limits page: which clients exceed which limit, and how much each limit admits. */
import type { ApiResponse } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { usePoll } from '../../api/poll.ts';
import { parameter } from '../../shell/location.ts';
import { duration, figure } from '../../ui/format.ts';
import { Empty, LoadState, matcher, MissingNodes, PageHeader, SearchField } from '../../ui/page.tsx';
import { Table } from '../../ui/table.tsx';
import { BlockedClients } from './blocks.tsx';
import { keyColumns, limitColumns } from './columns.tsx';
import { type KeyRow, selectRows } from './rows.ts';

type Limits = ApiResponse<'GET /v1/rate-limits'>;

export function LimitsPage() {
  const polled = usePoll('GET /v1/rate-limits');
  const { data } = polled;
  return (
    <>
      <PageHeader title="Rate limits">
        {data?.total !== 0 && <SearchField label="Search clients, limits and routes" />}
      </PageHeader>
      <LoadState {...polled} />
      {data?.total === 0 && (
        <Empty title="No rate limits are configured">
          To limit each client, add a filter to a route or listener, such as{' '}
          <code class="nowrap">{'{ type: rate-limit, requests: 100 }'}</code>. With <code>mode: count</code>, this page
          shows who would be limited, and nothing is rejected.
        </Empty>
      )}
      {data !== undefined && data.total > 0 && <Tables data={data} search={parameter('q')} />}
      <BlockedClients />
    </>
  );
}

function Tables({ data, search }: { data: Limits; search: string }) {
  const { limits, keys } = useMemo(() => selectRows(data.items, matcher(search)), [data, search]);
  return (
    <div class="limits">
      <MissingNodes nodes={data.nodes} />
      <h2>Limited clients</h2>
      <Clients data={data} rows={keys} search={search} />
      {limits.length > 0 && (
        <>
          <h2>Limits</h2>
          <Table
            label="Limits"
            columns={limitColumns(data.historyMs)}
            rows={limits}
            rowKey={({ id }) => id}
            filter={search}
          />
        </>
      )}
    </div>
  );
}

function Clients({ data, rows, search }: { data: Limits; rows: readonly KeyRow[]; search: string }) {
  const period = duration(data.historyMs);
  const isSearch = search.trim() !== '';
  if (!isSearch && data.items.every(({ exceededCount }) => exceededCount === 0))
    return <Empty title="No client is being limited">No limit was exceeded in the last {period}.</Empty>;
  if (data.items.some(({ keys }) => keys === null))
    return <Empty title="Clients are shown only to operators">Your token can see the totals of each limit.</Empty>;
  if (rows.length === 0)
    return (
      <Empty title={isSearch ? 'No limited client matches the search' : 'No client stands out'}>
        For each limit, only the clients that exceeded it most often in the last {period} are listed.
      </Empty>
    );
  const countError = rows.reduce((most, { limit }) => Math.max(most, limit.countError), 0);
  return (
    <>
      <Table
        label="Limited clients"
        columns={keyColumns(data.historyMs)}
        rows={rows}
        rowKey={({ id }) => id}
        sortParameter="clients"
        filter={search}
      />
      <p class="hint">
        These clients exceeded each limit most often in the last {period}.
        {countError > 0 && ` There are so many that counts with ≥ can be up to ${figure(countError)} too low.`}
        {rows.some(({ key }) => key.type === 'header') && (
          <>
            {' '}
            Header values are shortened. To identify one, compare its hash with{' '}
            <code class="nowrap">printf %s "$VALUE" | sha256sum</code>.
          </>
        )}
      </p>
    </>
  );
}
