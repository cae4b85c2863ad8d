/** The dialog about one backend: the verdict, the observation of each node, and recent events. */
import type { BackendHealth } from '@flotilla/shared/api';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { backendState, CONDITION_EFFECTS } from '../../cluster/health.ts';
import { isProvider } from '../../cluster/owners.ts';
import { useRole } from '../../cluster/state.ts';
import { href, setParameters } from '../../shell/location.ts';
import { Dialog } from '../../ui/dialog.tsx';
import { abbreviated, duration, latency } from '../../ui/format.ts';
import { Badge, Owner, Time } from '../../ui/labels.tsx';
import { LoadState, Notice } from '../../ui/page.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { EventList } from '../events/event-list.tsx';
import { type BackendRow, failurePrefix, mentions, problemsFirst } from './rows.ts';

const EVENTS_SHOWN_COUNT = 8;
const OBSERVER_ROWS_COUNT = 10;

type Observer = BackendHealth['observers'][number];

const OBSERVER_COLUMNS: readonly Column<Observer>[] = [
  { id: 'node', title: 'Node', cell: ({ node }) => <strong>{node}</strong> },
  {
    id: 'result',
    title: 'Result',
    cell: ({ ok, counts }) => {
      const tone = ok ? 'good' : 'bad';
      return <Badge tone={counts ? tone : 'quiet'}>{ok ? 'up' : 'down'}</Badge>;
    },
  },
  {
    id: 'details',
    title: 'Details',
    cell: ({ detail, counts, why }) => (
      <>
        <bdi>{detail}</bdi>
        {!counts && <small> not counted: {why}</small>}
      </>
    ),
  },
  { id: 'latency', title: 'Latency', numeric: true, cell: ({ ok, latencyMs }) => (ok ? latency(latencyMs) : '–') },
  { id: 'since', title: 'Since', numeric: true, cell: ({ at }) => <Time ms={at} /> },
];

/** Explains why a backend is held down even if its health checks pass. */
function Holds({ health: { holdUntilMs, ejectedUntilMs, flapCount } }: { health: BackendHealth }) {
  const nowMs = Date.now();
  return (
    <>
      {ejectedUntilMs > nowMs && (
        <Notice tone="warn">
          Ejected for another {duration(ejectedUntilMs - nowMs)} because client requests failed.
        </Notice>
      )}
      {holdUntilMs > nowMs && (
        <Notice tone="warn">
          Held down for another {duration(holdUntilMs - nowMs)} because it went down {flapCount} times.
        </Notice>
      )}
    </>
  );
}

function Facts({ row: { address, weight, owner, health } }: { row: BackendRow }) {
  const { tone, word } = backendState(health);
  return (
    <dl class="facts">
      <dt>Health</dt>
      <dd>
        <Badge tone={tone}>{word}</Badge>{' '}
        <bdi class="quiet">({failurePrefix(health) + (health?.reason || 'not checked yet')})</bdi>
      </dd>
      <dt>Address</dt>
      <dd>{address}</dd>
      <dt>Weight</dt>
      <dd>{weight}</dd>
      <dt>Owner</dt>
      <dd>
        <Owner owner={owner} /> <bdi>{owner?.object}</bdi>
        {isProvider(owner) && (
          <div class="quiet">Changes to its weight and state are not part of the configuration and its revisions.</div>
        )}
      </dd>
    </dl>
  );
}

function Content({ row }: { row: BackendRow }) {
  const { key, pool, id: backend } = row;
  const isOperator = useRole('operator');
  // The health of the whole cluster may lack the passing observations.
  const checks = usePoll('GET /v1/health', { query: { ...LOCAL, pool, backend } });
  const observers = problemsFirst(checks.data?.items[0]?.observers ?? [], ({ ok }) => !ok);
  const awaited = checks.data?.items[0]?.awaited ?? [];
  const events = (usePoll('GET /v1/events', { query: LOCAL }).data?.items ?? [])
    .filter(({ target, summary }) => mentions(`${target} ${summary}`, key))
    .slice(0, EVENTS_SHOWN_COUNT);
  return (
    <>
      <Facts row={row} />
      {row.health !== undefined && <Holds health={row.health} />}
      {row.condition !== undefined && (
        <Notice tone="warn">
          This backend is {row.condition.state}: {row.condition.reason}. {CONDITION_EFFECTS[row.condition.state]}
        </Notice>
      )}
      <LoadState {...checks} />
      {observers.length > 0 && (
        <>
          <h3>Health checks</h3>
          <Table
            label="Health checks"
            columns={OBSERVER_COLUMNS}
            rows={observers}
            rowKey={({ node }) => node}
            pageRowsCount={OBSERVER_ROWS_COUNT}
          />
        </>
      )}
      {awaited.length > 0 && <p>Waiting for the health checks of {abbreviated(awaited, 5)}.</p>}
      {events.length > 0 && (
        <>
          <h3>Recent events</h3>
          <EventList events={events} />
        </>
      )}
      <p class="bar backends-links">
        <a href={href('', { backend: key })}>Charts</a>
        <a href={href('map', { pool })}>Map</a>
        {isOperator && <a href={href('failures', { pool, backend: row.name })}>Failed requests</a>}
      </p>
    </>
  );
}

export const BackendDetails = ({ name, row }: { name: string; row: BackendRow | undefined }) => (
  <Dialog title={row?.fullName ?? name} onClose={() => setParameters({ backend: '' })}>
    {row === undefined ? <p>This backend does not exist. It may have been removed.</p> : <Content row={row} />}
  </Dialog>
);
