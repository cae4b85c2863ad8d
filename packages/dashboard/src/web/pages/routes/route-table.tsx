/** The table of routes. */
import { useMemo } from 'preact/hooks';
import { mayHaveHiddenPools } from '../../cluster/owners.ts';
import { ALL_REQUESTS, responseText } from '../../cluster/route-text.ts';
import { useRole } from '../../cluster/state.ts';
import { type TrafficIndex, usageColumns } from '../../cluster/traffic.tsx';
import { href } from '../../shell/location.ts';
import { figure } from '../../ui/format.ts';
import { Sign } from '../../ui/labels.tsx';
import type { Column } from '../../ui/table.tsx';
import { Detail, FixedTable, OWNER_COLUMN } from '../backends/parts.tsx';
import { type PoolRow, poolState } from '../backends/rows.ts';
import { failureFilters, type RouteRow, targetText } from './rows.ts';

export const FILTERS_COLUMN: Column<{ readonly filters: readonly string[] }> = {
  id: 'filters',
  title: 'Filters',
  help: 'In the order in which they run',
  sortBy: ({ filters }) => filters.join() || null,
  cell: ({ filters }) => filters.map((filter) => <span class="tag routes-filter">{filter}</span>),
};

const matchCell = ({ listener, key, name, position, host, path, match, conditions }: RouteRow) => (
  <div class="routes-match row">
    <span class="routes-position quiet num">{figure(position)}</span>
    <div>
      <a href={href('map', { listener, route: key })} title="Show on the map">
        {match === '' && <em>{conditions.length === 0 ? ALL_REQUESTS : 'Any host and path'}</em>}
        {host !== null && <bdi>{host}</bdi>}
        {path !== null && <wbr />}
        {path !== null && <bdi>{match.slice(host?.length)}</bdi>}
      </a>
      {name !== undefined && [' ', <span class="tag">{name}</span>]}
      {conditions.map((condition) => (
        <small class="block">
          <bdi>{condition}</bdi>
        </small>
      ))}
    </div>
  </div>
);

function targetCell(route: RouteRow, pools: ReadonlyMap<string, PoolRow>) {
  const { action, pools: targets } = route;
  if (route.response !== '') {
    const [status, ...location] = responseText(route).split(' ');
    return (
      <>
        {`${action} ${status}`}
        <Detail text={location.join(' ')} />
      </>
    );
  }
  return targets.map(({ pool, percent }) => {
    if (!pools.has(pool) && mayHaveHiddenPools(route))
      return (
        <div>
          {pool} <small class="nowrap quiet">shared pool</small>
        </div>
      );
    const { tone, word } = poolState(pools.get(pool));
    return (
      <div>
        <a class="routes-pool" href={href('backends', { pool })} title={word}>
          <Sign tone={tone} />
          {pool}
        </a>{' '}
        {targets.length > 1 && <span class="nowrap num quiet">{percent} %</span>}{' '}
        <small class={tone === 'good' ? 'visually-hidden' : `nowrap ${tone}`}>{word}</small>
      </div>
    );
  });
}

const keyOf = ({ listener, key }: RouteRow): string => `${listener}/${key}`;

interface Props {
  readonly rows: readonly RouteRow[];
  readonly pools: ReadonlyMap<string, PoolRow>;
  readonly traffic: TrafficIndex;
  readonly filter: string;
}

// Sorting thousands of texts is slow, and is repeated only if the function changes.
const byMatch = ({ match }: RouteRow) => match || null;
const byListener = ({ listener }: RouteRow) => listener;

export function RouteTable({ rows, pools, traffic, filter }: Props) {
  const isOperator = useRole('operator');
  const columns = useMemo(
    (): Column<RouteRow>[] => [
      {
        id: 'match',
        title: 'Position and match',
        help: 'A request takes the first route of its listener that matches',
        sortBy: byMatch,
        cell: matchCell,
      },
      {
        id: 'listener',
        title: 'Listener',
        sortBy: byListener,
        cell: ({ listener }) => <span title={listener}>{listener}</span>,
      },
      FILTERS_COLUMN,
      { id: 'target', title: 'Target', sortBy: targetText, cell: (row) => targetCell(row, pools) },
      OWNER_COLUMN,
      ...usageColumns<RouteRow>(
        ({ listener, key }) => traffic.route(listener, key),
        isOperator ? failureFilters : null,
      ),
    ],
    [pools, traffic, isOperator],
  );
  return <FixedTable id="routes" label="Routes" columns={columns} rows={rows} rowKey={keyOf} filter={filter} />;
}
