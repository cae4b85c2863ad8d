/** The table of all pools, and the settings of the selected pool. */
import type { ApiResponse, DiscoveryStatus } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { useRole } from '../../cluster/state.ts';
import { type TrafficIndex, usageColumns } from '../../cluster/traffic.tsx';
import { href } from '../../shell/location.ts';
import { Badge } from '../../ui/labels.tsx';
import { Notice } from '../../ui/page.tsx';
import type { Column } from '../../ui/table.tsx';
import { storesSessions } from '../sessions/affinity.ts';
import { Detail, FixedTable, OWNER_COLUMN } from './parts.tsx';
import { affectedText, type PoolRow, poolState, problemsFirst } from './rows.ts';

/** Both responses list backends, so they can be large. */
const SETTINGS_INTERVAL_MS = 5000;
const POOL_ROWS_COUNT = 10;

function useDiscoveries(): ReadonlyMap<string, DiscoveryStatus> {
  const { data } = usePoll('GET /v1/discoveries', { query: LOCAL, everyMs: SETTINGS_INTERVAL_MS });
  return useMemo(() => new Map(data?.items.map((item) => [item.pool, item])), [data]);
}

function poolColumns(discoveries: ReadonlyMap<string, DiscoveryStatus>): Column<PoolRow>[] {
  const nameCell = ({ name }: PoolRow) => {
    const discovery = discoveries.get(name);
    return (
      <>
        <a href={href('backends', { pool: name })}>{name}</a>
        {discovery !== undefined && <Detail text={`discovered as ${discovery.name}`} />}
      </>
    );
  };
  const backendsCell = (pool: PoolRow) => {
    const { tone, word } = poolState(pool);
    const fault = discoveries.get(pool.name)?.fault ?? '';
    return (
      <>
        <Badge tone={fault !== '' && tone === 'good' ? 'warn' : tone}>{word}</Badge>
        <Detail text={fault || affectedText(pool)} />
      </>
    );
  };
  const availableRatio = ({ availableCount, backends }: PoolRow) => availableCount / Math.max(1, backends.length);
  return [
    { id: 'name', title: 'Pool', sortBy: ({ name }) => name, cell: nameCell },
    { id: 'backends', title: 'Backends', sortBy: availableRatio, cell: backendsCell },
    { id: 'algorithm', title: 'Algorithm', sortBy: ({ algorithm }) => algorithm, cell: ({ algorithm }) => algorithm },
    {
      id: 'affinity',
      title: 'Affinity',
      sortBy: ({ affinity }) => affinity,
      cell: ({ affinity }) => affinity ?? <span class="quiet">none</span>,
    },
    OWNER_COLUMN,
  ];
}

interface TableProps {
  readonly pools: readonly PoolRow[];
  readonly traffic: TrafficIndex;
  readonly filter: string;
}

/** Unlike the figures of its backends, those of a pool include the requests that reached no backend. */
export function PoolTable({ pools, traffic, filter }: TableProps) {
  const discoveries = useDiscoveries();
  const isOperator = useRole('operator');
  const columns = useMemo(
    () => [
      ...poolColumns(discoveries),
      ...usageColumns<PoolRow>(({ name }) => traffic.pool(name), isOperator ? ({ name }) => ({ pool: name }) : null),
    ],
    [discoveries, traffic, isOperator],
  );
  const rows = useMemo(
    () => problemsFirst(pools, (pool) => poolState(pool).tone !== 'good' || Boolean(discoveries.get(pool.name)?.fault)),
    [pools, discoveries],
  );
  return (
    <FixedTable
      id="pools"
      label="Pools"
      columns={columns}
      rows={rows}
      rowKey={({ name }) => name}
      sortParameter="pools"
      filter={filter}
      pageRowsCount={POOL_ROWS_COUNT}
    />
  );
}

function settingsText({ health, affinity, upstream, failOpen }: ApiResponse<'GET /v1/pools/:name'>): string {
  const check = health.protocol === 'http' ? `GET ${health.path}` : health.protocol;
  return [
    health.protocol === 'none' ? 'No health checks.' : `Health check: ${check} every ${health.intervalMs / 1000} s.`,
    affinity === null || affinity.name === '' ? '' : `Sessions are identified by ${affinity.name}.`,
    upstream.maxConnections === 0 ? '' : `Connections per backend are limited to ${upstream.maxConnections}.`,
    failOpen ? 'If all backends are down, requests are still sent to them.' : '',
  ].join(' ');
}

export function PoolSettings({ pool: { name, affinity } }: { pool: PoolRow }) {
  const { data } = usePoll('GET /v1/pools/:name', { params: { name }, query: LOCAL, everyMs: SETTINGS_INTERVAL_MS });
  const fault = useDiscoveries().get(name)?.fault ?? '';
  return (
    <>
      <p class="bar backends-links">
        <a href={href('map', { pool: name })}>Map</a>
        <a href={href('routes', { pool: name })}>Routes</a>
        {storesSessions(affinity) && <a href={href('sessions', { pool: name })}>Sessions</a>}
        <span class="quiet">{data !== undefined && settingsText(data)}</span>
      </p>
      {fault !== '' && <Notice tone="warn">The list of backends may be outdated: {fault}</Notice>}
    </>
  );
}
