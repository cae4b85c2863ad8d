/** Lists the most recently blocked addresses. It is shown only to operators, and only if there are any. */
import type { Block } from '@flotilla/shared/api';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { useRole } from '../../cluster/state.ts';
import { clock, figure } from '../../ui/format.ts';
import { type Column, Table } from '../../ui/table.tsx';

/** With many blocks, each request makes the node read all of them. */
const POLL_MS = 10_000;

const COLUMNS: readonly Column<Block>[] = [
  { id: 'client', title: 'Client', cell: ({ address }) => <code>{address}</code> },
  { id: 'until', title: 'Until', cell: ({ until }) => clock(until) },
  { id: 'author', title: 'By', cell: ({ author }) => author },
  { id: 'reason', title: 'Reason', cell: ({ reason }) => reason },
];

export function BlockedClients() {
  const enabled = useRole('operator');
  const { data } = usePoll('GET /v1/blocks', { query: LOCAL, everyMs: POLL_MS, enabled });
  if (data === undefined || data.totalCount === 0) return null;
  const { items, totalCount } = data;
  return (
    <div class="limits">
      <h2>Blocked clients</h2>
      <Table
        label="Blocked clients"
        columns={COLUMNS}
        rows={items}
        rowKey={({ address }) => address}
        pageRowsCount={10}
      />
      <p class="hint">
        {totalCount > items.length && `These are the newest of ${figure(totalCount)} blocks. `}
        To lift a block, run <code class="nowrap">flotilla unblock ADDRESS</code>.
      </p>
    </div>
  );
}
