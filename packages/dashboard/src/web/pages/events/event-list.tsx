/** A list of events, which combines changes made by users with changes in the health of the cluster. */
import type { ClusterEvent } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { withBackendNames } from '../../cluster/backend-names.ts';
import { hasRole, useCluster } from '../../cluster/state.ts';
import { href } from '../../shell/location.ts';
import { Sign, Time } from '../../ui/labels.tsx';
import { type EventRow, eventRows } from './rows.ts';

function EventItem({ event, canUndo }: { event: EventRow; canUndo: boolean }) {
  const { text, details, author } = event;
  const back = event.previousRevision ?? 0;
  return (
    <li class="row" data-kind={event.kind}>
      <Time ms={event.timeMs} />
      <Sign tone={event.tone} />
      <span class="grow">
        <bdi>{withBackendNames(text)}</bdi>{' '}
        <small>
          <bdi>{withBackendNames(details)}</bdi>
          {details !== '' && author !== '' && '; '}
          {author !== '' && <bdi>by {author}</bdi>}
        </small>
      </span>
      {canUndo && back > 0 && (
        <a href={href('config', { back })} title={`Preview a rollback to revision ${back}`}>
          Undo …
        </a>
      )}
    </li>
  );
}

/** Shows events, which must be sorted with the newest first. */
export function EventList({ events }: { events: readonly ClusterEvent[] }) {
  return <RowList rows={useMemo(() => eventRows(events), [events])} />;
}

export function RowList({ rows }: { rows: readonly EventRow[] }) {
  const { status, role } = useCluster();
  // Only the current revision can be undone, because rolling back further would also revert later changes.
  const undoable = hasRole(role, 'admin') ? status.revision : undefined;
  const items = useMemo(
    () => rows.map((row) => <EventItem key={row.key} event={row} canUndo={row.revision === undoable} />),
    [rows, undoable],
  );
  return (
    <ol class="events plain-list panel">
      {items.length === 0 ? <li class="quiet">Nothing has happened yet.</li> : items}
    </ol>
  );
}
