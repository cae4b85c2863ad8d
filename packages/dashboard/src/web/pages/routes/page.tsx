/** The Routes page: the state of the providers, the listeners, and one table with the routes of all listeners. */
import type { ResourceOwner, Topology, TopologyListener } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { ownerKind } from '../../cluster/owners.ts';
import { SelectedApp } from '../../cluster/selected-app.tsx';
import { useCluster, useRole } from '../../cluster/state.ts';
import { useTopology, useTraffic } from '../../cluster/traffic.tsx';
import { href, parameter } from '../../shell/location.ts';
import { figure } from '../../ui/format.ts';
import { ownerName } from '../../ui/labels.tsx';
import { Empty, LoadState, matcher, PageHeader, SearchField } from '../../ui/page.tsx';
import { Filter, ownerText, TrafficNote } from '../backends/parts.tsx';
import { poolRows } from '../backends/rows.ts';
import { ListenerTable } from './listener-table.tsx';
import { Providers } from './providers.tsx';
import { RouteTable } from './route-table.tsx';
import { type RouteRow, routeRows, targetText } from './rows.ts';

const routeText = (row: RouteRow): string =>
  [
    row.listener,
    row.name ?? '',
    row.match,
    ...row.conditions,
    ...row.filters,
    targetText(row),
    ownerText(row.owner),
  ].join(' ');

const listenerText = ({ name, protocol, ports, addresses, virtualAddresses, filters, owner }: TopologyListener) =>
  [name, protocol, ports, ...addresses, ...virtualAddresses, ...filters, ownerText(owner)].join(' ');

/** Applies the filters in the URL. A listener is shown if it matches them, or if one of its routes does. */
function useSelection({ listeners }: Topology) {
  const all = useMemo(() => routeRows(listeners).map((row) => ({ row, text: routeText(row) })), [listeners]);
  const [search = '', listener, pool, owner] = ['q', 'listener', 'pool', 'owner'].map(parameter);
  return useMemo(() => {
    const matches = matcher(search);
    const isSelected = (name: string, itemOwner: ResourceOwner | undefined) =>
      (listener === '' || name === listener) && (owner === '' || ownerKind(itemOwner) === owner);
    const routes = all
      .filter(({ row, text }) => isSelected(row.listener, row.owner) && matches(text))
      .map(({ row }) => row)
      .filter(({ pools }) => pool === '' || pools.some((target) => target.pool === pool));
    const names = new Set(routes.map((row) => row.listener));
    return {
      filter: JSON.stringify([search, listener, pool, owner]),
      total: all.length,
      routes,
      listeners: listeners.filter(
        (item) =>
          names.has(item.name) || (pool === '' && isSelected(item.name, item.owner) && matches(listenerText(item))),
      ),
    };
  }, [all, listeners, search, listener, pool, owner]);
}

function NoRoutes({ total }: { total: number }) {
  if (total === 0) return <Empty title="No routes yet">A route sends the requests of a listener to a pool.</Empty>;
  const url = parameter('q').trim();
  return (
    <Empty title="No routes match">
      {/^https?:\/\//i.test(url) ? (
        <a href={href('map', { url })}>Show the route of this URL on the map</a>
      ) : (
        <a href={href('routes')}>Show all routes</a>
      )}
    </Empty>
  );
}

function Content({ topology }: { topology: Topology }) {
  const { health } = useCluster();
  const traffic = useTraffic();
  const pools = useMemo(
    () => new Map(poolRows(topology.pools, health).map((pool) => [pool.name, pool])),
    [topology, health],
  );
  const { filter, total, routes, listeners } = useSelection(topology);
  return (
    <>
      {listeners.length > 0 && (
        <>
          <h2>Listeners</h2>
          <ListenerTable listeners={listeners} traffic={traffic} filter={filter} />
        </>
      )}
      <h2>
        Routes{' '}
        <small role="status">
          {routes.length < total && `${figure(routes.length)} of `}
          {figure(total)}
        </small>
      </h2>
      {routes.length === 0 ? (
        <NoRoutes total={total} />
      ) : (
        <RouteTable rows={routes} pools={pools} traffic={traffic} filter={filter} />
      )}
      <TrafficNote traffic={traffic} />
    </>
  );
}

function filterChoices({ listeners, pools }: Pick<Topology, 'listeners' | 'pools'>) {
  const owners = listeners.flatMap((listener) => [listener, ...listener.routes]).map(({ owner }) => owner);
  const byProvider = new Map(owners.map((owner) => [ownerKind(owner), owner]));
  return {
    listeners: listeners.map(({ name }) => name),
    pools: pools.map(({ name }) => name),
    owners: [...byProvider].map(([value, owner]) => ({ value, title: ownerName(owner) })),
  };
}

export function RoutesPage() {
  const { data, error } = useTopology();
  const isAdmin = useRole('admin');
  const choices = useMemo(() => filterChoices(data ?? { listeners: [], pools: [] }), [data]);
  return (
    <>
      <PageHeader title="Routes">
        <SelectedApp />
        <SearchField label="Host, path, filter, pool or owner" />
        <Filter name="listener" label="Listener" all="All listeners" choices={choices.listeners} />
        <Filter name="pool" label="Pool" all="All pools" choices={choices.pools} />
        <Filter name="owner" label="Owner" all="All owners" choices={choices.owners} />
      </PageHeader>
      <Providers />
      <LoadState data={data} error={error} />
      {data?.listeners.length === 0 && parameter('app') !== '' && <Empty title="This app has no routes" />}
      {data?.listeners.length === 0 && parameter('app') === '' && (
        <Empty title="No listeners yet">
          A listener accepts connections on a port, and its routes send them to pools.{' '}
          {isAdmin && <a href={href('config')}>Add one to the configuration</a>}
        </Empty>
      )}
      {data !== undefined && data.listeners.length > 0 && <Content topology={data} />}
    </>
  );
}
