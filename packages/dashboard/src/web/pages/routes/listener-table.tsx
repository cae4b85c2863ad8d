/** The table of listeners. It has short pages, because the routes follow it. */
import type { TopologyListener } from '@flotilla/shared/api';
import { useCluster } from '../../cluster/state.ts';
import { type TrafficIndex, usageColumns } from '../../cluster/traffic.tsx';
import { href } from '../../shell/location.ts';
import { abbreviated, count } from '../../ui/format.ts';
import { Sign } from '../../ui/labels.tsx';
import type { Column } from '../../ui/table.tsx';
import { Detail, FixedTable, OWNER_COLUMN } from '../backends/parts.tsx';
import { problemsFirst } from '../backends/rows.ts';
import { FILTERS_COLUMN } from './route-table.tsx';
import { bindErrors } from './rows.ts';

const LISTENER_ROWS_COUNT = 5;
/** Nodes with different port offsets each have their own error. */
const ERRORS_SHOWN_COUNT = 3;

const PORT_COLUMN: Column<TopologyListener> = {
  id: 'port',
  title: 'Port',
  sortBy: ({ ports }) => Number.parseInt(ports, 10),
  cell: ({ protocol, ports, addresses, virtualAddresses }) => (
    <>
      <span class="num">{ports}</span> <span class="quiet">{protocol}</span>
      <Detail text={addresses.length === 0 ? '' : `only on ${abbreviated(addresses)}`} />
      <Detail text={virtualAddresses.length === 0 ? '' : `virtual address ${abbreviated(virtualAddresses)}`} />
    </>
  ),
};

interface Props {
  readonly listeners: readonly TopologyListener[];
  readonly traffic: TrafficIndex;
  readonly filter: string;
}

export function ListenerTable({ listeners, traffic, filter }: Props) {
  const { members, status } = useCluster();
  // The error of a provided listener leaves a node ready, so it is only among the warnings of this node.
  const own = { id: status.node.id, reasons: [...status.reasons, ...status.warnings] };
  const errors = bindErrors([own, ...members.filter(({ id, alive }) => alive && id !== own.id)]);
  const nameCell = ({ name, routes }: TopologyListener) => (
    <>
      <a href={href('routes', { listener: name })}>{name}</a>
      <Detail text={count(routes.length, 'route')} />
      {errors
        .get(name)
        ?.slice(0, ERRORS_SHOWN_COUNT)
        .map((error) => (
          <small class="block bad">
            <Sign tone="bad" />
            {error}
          </small>
        ))}
    </>
  );
  const columns: Column<TopologyListener>[] = [
    { id: 'name', title: 'Listener', sortBy: ({ name }) => name, cell: nameCell },
    FILTERS_COLUMN,
    PORT_COLUMN,
    OWNER_COLUMN,
    ...usageColumns<TopologyListener>(({ name }) => traffic.listener(name)),
  ];
  return (
    <FixedTable
      id="listeners"
      label="Listeners"
      columns={columns}
      rows={problemsFirst(listeners, ({ name }) => errors.has(name))}
      rowKey={({ name }) => name}
      sortParameter="listeners"
      filter={filter}
      pageRowsCount={LISTENER_ROWS_COUNT}
    />
  );
}
