/** The Backends page: one table with the backends of all pools, and one with the pools. */
import type { Topology } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { SelectedApp } from '../../cluster/selected-app.tsx';
import { useCluster, useRole } from '../../cluster/state.ts';
import { useConditions, useTopology, useTraffic } from '../../cluster/traffic.tsx';
import { href, parameter } from '../../shell/location.ts';
import { count, figure } from '../../ui/format.ts';
import { Empty, LoadState, matcher, PageHeader, SearchField } from '../../ui/page.tsx';
import { BackendTable } from './backend-table.tsx';
import { BackendDetails } from './details.tsx';
import { Filter, ownerText, TrafficNote } from './parts.tsx';
import { PoolSettings, PoolTable } from './pools.tsx';
import { isAffected, isFailing, type PoolRow, poolRows, problemsFirst, SELECTIONS } from './rows.ts';

/** Applies the filters in the URL. */
function useSelection(pools: readonly PoolRow[]) {
  const [search, poolName, show] = [parameter('q'), parameter('pool'), parameter('show')];
  return useMemo(() => {
    const matches = matcher(search);
    const selection = SELECTIONS.find(({ value }) => value === show);
    const candidates = pools.filter(({ name }) => poolName === '' || name === poolName);
    const backends = candidates
      .flatMap((pool) => pool.backends)
      .filter(
        (row) =>
          (selection?.includes(row) ?? true) &&
          matches(`${row.key} ${row.pool}/${row.address} ${ownerText(row.owner)}`),
      );
    const names = new Set(backends.map(({ pool }) => pool));
    // A pool without backends is as useless as one whose backends are down, so `show=down` lists it.
    const isListedEmpty = ({ name, owner, backends: { length } }: PoolRow) =>
      length === 0 && (selection === undefined || show === 'down') && matches(`${name} ${ownerText(owner)}`);
    return {
      filter: JSON.stringify([search, poolName, show]),
      backends: problemsFirst(problemsFirst(backends, isAffected), isFailing),
      pools: candidates.filter((pool) => poolName !== '' || names.has(pool.name) || isListedEmpty(pool)),
    };
  }, [pools, search, poolName, show]);
}

function NoBackends({ pool, total }: { pool: PoolRow | undefined; total: number }) {
  if (pool === undefined ? total === 0 : pool.backends.length === 0)
    return (
      <Empty title={pool === undefined ? 'No backends yet' : `Pool ${pool.name} has no backends`}>
        Requests to a pool without backends fail with 503.
      </Empty>
    );
  const isAllUp = parameter('show') === 'down' && parameter('q') === '' && parameter('pool') === '';
  return (
    <Empty title={isAllUp ? 'No backend is down' : 'No backends match'}>
      <a href={href('backends')}>Show all backends</a>
    </Empty>
  );
}

function Content({ topology }: { topology: Topology }) {
  const { health } = useCluster();
  const traffic = useTraffic();
  const conditions = useConditions();
  const all = useMemo(() => poolRows(topology.pools, health, conditions), [topology, health, conditions]);
  const byName = useMemo(() => new Map(all.map((pool) => [pool.name, pool])), [all]);
  const { filter, backends, pools } = useSelection(all);
  const total = all.reduce((sum, pool) => sum + pool.backends.length, 0);
  const selected = byName.get(parameter('pool'));
  const opened = parameter('backend');
  const openedRow = byName.get(opened.split('/')[0] ?? '')?.backends.find(({ key }) => key === opened);
  const poolTable = <PoolTable pools={pools} traffic={traffic} filter={filter} />;
  return (
    <>
      {selected !== undefined && poolTable}
      {selected !== undefined && <PoolSettings pool={selected} />}
      <p class="visually-hidden" role="status">
        {figure(backends.length)} of {count(total, 'backend')}
      </p>
      {backends.length === 0 ? (
        <NoBackends pool={selected} total={total} />
      ) : (
        <BackendTable rows={backends} pools={byName} traffic={traffic} filter={filter} />
      )}
      {selected === undefined && pools.length > 0 && (
        <>
          <h2>Pools</h2>
          {poolTable}
        </>
      )}
      <TrafficNote traffic={traffic} />
      {opened !== '' && <BackendDetails name={opened} row={openedRow} />}
    </>
  );
}

export function BackendsPage() {
  const { data, error } = useTopology();
  const isAdmin = useRole('admin');
  const names = useMemo(() => data?.pools.map(({ name }) => name) ?? [], [data]);
  return (
    <>
      <PageHeader title="Backends">
        <SelectedApp />
        <SearchField label="Name, address, pool or owner" />
        <Filter name="pool" label="Pool" all="All pools" choices={names} />
        <Filter name="show" label="Show" all="Any health" choices={SELECTIONS} />
      </PageHeader>
      <LoadState data={data} error={error} />
      {data?.pools.length === 0 && (
        <Empty title="No pools yet">
          A pool is a group of backends that serve the same application.{' '}
          {isAdmin && <a href={href('config')}>Add one to the configuration</a>}
        </Empty>
      )}
      {data !== undefined && data.pools.length > 0 && <Content topology={data} />}
    </>
  );
}
