/** The Sessions page: lists, finds and removes sticky sessions. */
import type { StickySession } from '@flotilla/shared/api';
import { useMemo, useState } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { backendName } from '../../cluster/backend-names.ts';
import { Swatch } from '../../cluster/colors.tsx';
import { backendKey } from '../../cluster/health.ts';
import { useRole } from '../../cluster/state.ts';
import { useTopology } from '../../cluster/traffic.tsx';
import { href, parameter } from '../../shell/location.ts';
import { figure } from '../../ui/format.ts';
import { Time } from '../../ui/labels.tsx';
import { Empty, LoadState, PageHeader } from '../../ui/page.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Filter } from '../backends/parts.tsx';
import { storesSessions } from './affinity.ts';
import { removeAllSessions, removeSession } from './removal.tsx';

const PAGE_ROWS_COUNT = 100;
/** Listing a page scans all sessions, of which there can be a million. */
const INTERVAL_MS = 10_000;

/** Browsers resolve these keys in a URL path, even if they are encoded, so a request would reach another route. */
const isDotSegment = (key: string): boolean => key === '.' || key === '..';

const COLUMNS: readonly Column<StickySession>[] = [
  {
    id: 'session',
    title: 'Session',
    help: 'Long or secret keys are shown as a hash',
    sortBy: ({ key }) => key,
    cell: ({ key }) => <bdi class="mono">{key}</bdi>,
  },
  { id: 'pool', title: 'Pool', sortBy: ({ pool }) => pool, cell: ({ pool }) => pool },
  {
    id: 'backend',
    title: 'Backend',
    sortBy: ({ backend }) => backend,
    cell: ({ pool, backend }) => (
      <a href={href('backends', { pool, backend: backendKey(pool, backend) })}>
        <Swatch pool={pool} backend={backend} />
        {backendName(pool, backend)}
      </a>
    ),
  },
  { id: 'expires', title: 'Expires', sortBy: ({ expiresAt }) => expiresAt, cell: (row) => <Time ms={row.expiresAt} /> },
];

/** Sorting one page of a longer list would suggest that it shows the first of all sessions. */
const UNSORTED_COLUMNS = COLUMNS.map(({ sortBy: _sortBy, ...column }) => column);

interface TableProps {
  readonly rows: readonly StickySession[];
  readonly isSortable: boolean;
  readonly onRemoved?: () => void;
}

function SessionTable({ rows, isSortable, onRemoved }: TableProps) {
  const remove = async (session: StickySession) => {
    if (await removeSession(session)) onRemoved?.();
  };
  const action: Column<StickySession> = {
    id: 'action',
    title: 'Action',
    cell: (session) =>
      isDotSegment(session.key) ? (
        <small>only with “Remove all”</small>
      ) : (
        <button type="button" class="plain" onClick={() => void remove(session)}>
          Remove …
        </button>
      ),
  };
  const columns = [...(isSortable ? COLUMNS : UNSORTED_COLUMNS), ...(useRole('operator') ? [action] : [])];
  return (
    <div id="sessions" class="bare-links">
      <Table label="Sessions" columns={columns} rows={rows} rowKey={({ pool, key }) => `${pool}/${key}`} />
    </div>
  );
}

function SessionList({ pool }: { pool: string }) {
  // The cursors of the pages after the first, up to the current one.
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const query = { ...LOCAL, limit: PAGE_ROWS_COUNT, pool: pool || undefined, cursor: cursors.at(-1) };
  const { data, error } = usePoll('GET /v1/sessions', { query, everyMs: INTERVAL_MS, keepPrevious: true });
  const next = data?.cursor ?? null;
  const isFirst = cursors.length === 0;
  // While the next page loads, the previous response is still shown, and its cursor must not be used twice.
  const hasNext = next !== null && !cursors.includes(next);
  const isComplete = isFirst && next === null;
  return (
    <>
      <LoadState data={data} error={error} />
      {data?.items.length === 0 && (
        <Empty title={isFirst ? 'No sessions' : 'No more sessions'}>
          Only pools with source-ip, header, cookie-learn or header-learn affinity store sessions. With cookie affinity,
          the clients store them.
        </Empty>
      )}
      {data !== undefined && data.items.length > 0 && <SessionTable rows={data.items} isSortable={isComplete} />}
      {!isComplete && (
        <div class="bar pager">
          <span class="num">Page {figure(cursors.length + 1)}</span>
          <button type="button" aria-disabled={isFirst} onClick={() => setCursors(cursors.slice(0, -1))}>
            Previous
          </button>
          <button type="button" aria-disabled={!hasNext} onClick={() => hasNext && setCursors([...cursors, next])}>
            Next
          </button>
        </div>
      )}
    </>
  );
}

function FoundSession({ pool, name, onRemoved }: { pool: string; name: string; onRemoved: () => void }) {
  const options = { params: { pool, key: name }, query: LOCAL, enabled: !isDotSegment(name) };
  const { data, error } = usePoll('GET /v1/sessions/:pool/:key', options);
  if (!options.enabled)
    return <Empty title="This key cannot be looked up">Clear the search to list all sessions.</Empty>;
  if (error?.status === 404)
    return (
      <Empty title={`Pool ${pool} has no such session`}>
        Enter the whole address, header value or cookie value. The session may also have expired.
      </Empty>
    );
  return (
    <>
      <LoadState data={data} error={error} />
      {data !== undefined && <SessionTable rows={[data]} isSortable={false} onRemoved={onRemoved} />}
    </>
  );
}

export function SessionsPage() {
  const isOperator = useRole('operator');
  const topology = useTopology().data;
  const names = useMemo(
    () => topology?.pools.filter(({ affinity }) => storesSessions(affinity)).map(({ name }) => name) ?? [],
    [topology],
  );
  const selected = parameter('pool');
  const pool = selected || (names.length === 1 ? names.join() : '');
  // A key can be a login cookie, so unlike other searches, it stays out of the URL and the browser's history.
  const [search, setSearch] = useState({ typed: '', submitted: '' });
  // Counts the removals of all sessions, after which the list starts again at its first page.
  const [clearedCount, setClearedCount] = useState(0);
  const reset = () => setSearch({ typed: '', submitted: '' });
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    setSearch({ ...search, submitted: search.typed.trim() });
  };
  const removeAll = async () => {
    if (!(await removeAllSessions(pool))) return;
    reset();
    setClearedCount(clearedCount + 1);
  };
  return (
    <>
      <form onSubmit={submit}>
        <PageHeader title="Sessions">
          <Filter name="pool" label="Pool" all="All pools" choices={names} />
          <input
            type="search"
            aria-label="Session key"
            placeholder="Address, header or cookie"
            autocomplete="off"
            spellcheck={false}
            value={search.typed}
            onInput={({ currentTarget: { value } }) =>
              value === '' ? reset() : setSearch({ ...search, typed: value })
            }
          />
          <button type="submit">Find</button>
          {isOperator && pool !== '' && (
            <button type="button" class="at-end" onClick={() => void removeAll()}>
              Remove all …
            </button>
          )}
        </PageHeader>
      </form>
      {search.submitted === '' ? (
        <SessionList key={`${selected} ${clearedCount}`} pool={selected} />
      ) : pool === '' ? (
        <Empty title="Choose a pool first">Each pool has its own sessions.</Empty>
      ) : (
        <FoundSession pool={pool} name={search.submitted} onRemoved={reset} />
      )}
    </>
  );
}
