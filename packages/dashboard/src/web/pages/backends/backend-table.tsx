/** The table of backends. */
import { useMemo } from 'preact/hooks';
import { Swatch } from '../../cluster/colors.tsx';
import { backendState, severityRank } from '../../cluster/health.ts';
import { useRole } from '../../cluster/state.ts';
import { type TrafficIndex, usageColumns } from '../../cluster/traffic.tsx';
import { href, setParameters } from '../../shell/location.ts';
import { amountColumn } from '../../ui/amounts.tsx';
import { percent } from '../../ui/format.ts';
import { Badge, Owner } from '../../ui/labels.tsx';
import type { Column } from '../../ui/table.tsx';
import { StateField, WeightField } from './controls.tsx';
import { Detail, FixedTable } from './parts.tsx';
import { type BackendRow, healthReason, isAvailable, isFailing, type PoolRow, sharedQueues } from './rows.ts';

const IDENTITY_COLUMNS: readonly Column<BackendRow>[] = [
  {
    id: 'backend',
    title: 'Backend',
    sortBy: ({ name }) => name,
    cell: ({ key, name, pool, id, address }) => (
      <>
        <button type="button" class="link" title={key} onClick={() => setParameters({ backend: key })}>
          <Swatch pool={pool} backend={id} />
          <span>{name}</span>
        </button>
        {name === id && <Detail text={address} />}
      </>
    ),
  },
  {
    id: 'pool',
    title: 'Pool',
    help: 'The pool, and where the backend is defined',
    sortBy: ({ pool }) => pool,
    cell: ({ pool, owner }) => (
      <>
        <a href={href('backends', { pool })} title={pool}>
          {pool}
        </a>{' '}
        <Owner owner={owner} />
      </>
    ),
  },
  {
    id: 'health',
    title: 'Health',
    help: 'A majority of the nodes decides whether a backend is up',
    sortBy: ({ health, condition }) => severityRank(backendState(health, condition)),
    cell: (row) => {
      const { tone, word } = backendState(row.health, row.condition);
      return (
        <>
          <Badge tone={tone}>{word}</Badge>
          <Detail text={healthReason(row)} />
        </>
      );
    },
  },
];

/**
 * Most requests wait in the queue of the pool, for whichever backend is free first. They count for every available
 * backend, so that sorting by queue length finds the overloaded ones.
 */
function trafficColumns(traffic: TrafficIndex, isOperator: boolean): Column<BackendRow>[] {
  const shared = sharedQueues(traffic.data ?? { pools: [], backends: [] });
  const sharedOf = (row: BackendRow): number => (isAvailable(row) ? (shared.get(row.pool) ?? 0) : 0);
  const usageOf = (row: BackendRow) => {
    const usage = traffic.backend(row.pool, row.id);
    return usage === undefined || sharedOf(row) === 0 ? usage : { ...usage, queued: usage.queued + sharedOf(row) };
  };
  const columns = usageColumns(usageOf, isOperator ? ({ pool, name }) => ({ pool, backend: name }) : null);
  return columns.map((column) => {
    if (column.id !== 'queued') return column;
    const cell = (row: BackendRow) => (
      <>
        {column.cell(row)} {sharedOf(row) > 0 && <small>shared</small>}
      </>
    );
    return { ...column, cell, help: 'Requests that wait for this backend, or for any backend of its pool (shared)' };
  });
}

function loadColumns(traffic: TrafficIndex): Column<BackendRow>[] {
  const shareOf = (row: BackendRow): number | null => {
    const total = traffic.pool(row.pool)?.requests ?? 0;
    // The share covers the recent past, so it would be misleading for a backend that is now out of service.
    if (total === 0 || isFailing(row) || row.state === 'maintenance') return null;
    return (traffic.backend(row.pool, row.id)?.requests ?? 0) / total;
  };
  return [
    amountColumn('share', 'Share', shareOf, {
      help: "Share of the pool's requests",
      cell: (row) => {
        const share = shareOf(row);
        return share === null ? <span class="quiet">–</span> : percent(share);
      },
    }),
    amountColumn('open', 'Open', ({ pool, id }) => traffic.backend(pool, id)?.open ?? 0, {
      help: 'Open requests and tunnels, on all nodes together',
    }),
  ];
}

/** The API accepts these two changes for every backend, also for those from DNS and from providers. */
function settingColumns(pools: ReadonlyMap<string, PoolRow>, canChange: boolean): Column<BackendRow>[] {
  const cell = (Field: typeof WeightField, setting: 'weight' | 'state') => (row: BackendRow) => {
    const pool = pools.get(row.pool);
    return canChange && pool !== undefined ? <Field row={row} pool={pool} /> : row[setting];
  };
  const help = 'Applies to all nodes';
  return [
    amountColumn('weight', 'Weight', (row) => row.weight, { help, cell: cell(WeightField, 'weight') }),
    { id: 'state', title: 'State', help, sortBy: (row) => row.state, cell: cell(StateField, 'state') },
  ];
}

const keyOf = ({ key }: BackendRow): string => key;

interface Props {
  readonly rows: readonly BackendRow[];
  readonly pools: ReadonlyMap<string, PoolRow>;
  readonly traffic: TrafficIndex;
  readonly filter: string;
}

export function BackendTable({ rows, pools, traffic, filter }: Props) {
  const isOperator = useRole('operator');
  const columns = useMemo(
    () => [
      ...IDENTITY_COLUMNS,
      ...trafficColumns(traffic, isOperator),
      ...loadColumns(traffic),
      ...settingColumns(pools, isOperator),
    ],
    [traffic, pools, isOperator],
  );
  return <FixedTable id="backends" label="Backends" columns={columns} rows={rows} rowKey={keyOf} filter={filter} />;
}
