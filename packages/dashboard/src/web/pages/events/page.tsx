/** The Events page: the latest events and the problems of the past week, with a filter by kind and a search. */
import type { ClusterEvent } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { withBackendNames } from '../../cluster/backend-names.ts';
import { SelectedApp, selectedApp } from '../../cluster/selected-app.tsx';
import { href, parameter, setParameters } from '../../shell/location.ts';
import { count, figure } from '../../ui/format.ts';
import { Empty, LoadState, matcher, PageHeader, SearchField } from '../../ui/page.tsx';
import { Filter } from '../backends/parts.tsx';
import { RowList } from './event-list.tsx';
import { eventRows } from './rows.ts';

/** The most that the API returns. */
const EVENTS_MAX_COUNT = 1000;
/** Rendering all events would delay each keystroke in the search field. */
const EVENTS_SHOWN_COUNT = 100;
/** Each request makes all nodes read their journal. */
const JOURNAL_EVERY_MS = 10_000;

interface Group {
  /** The value of the parameter `show` in the URL. */
  readonly value: string;
  readonly title: string;
  readonly kinds: readonly ClusterEvent['kind'][];
}

const GROUPS: readonly Group[] = [
  { value: 'problems', title: 'Problems', kinds: [] },
  { value: 'nodes', title: 'Nodes and leaders', kinds: ['node', 'leader', 'quorum', 'drain'] },
  { value: 'backends', title: 'Backends', kinds: ['backend', 'discovery'] },
  { value: 'config', title: 'Configuration', kinds: ['config'] },
  // The API also reports certificates, providers and join tokens with the kind `steering`.
  { value: 'other', title: 'Addresses, sessions and other', kinds: ['steering', 'session'] },
];

export function EventsPage() {
  const group = GROUPS.find(({ value }) => value === parameter('show'));
  const search = parameter('q');
  const hasOnlyProblems = group?.value === 'problems';
  const log = usePoll('GET /v1/events', {
    query: { ...LOCAL, ...selectedApp(), limit: EVENTS_MAX_COUNT, kind: group?.kinds },
    enabled: !hasOnlyProblems,
  });
  const journal = usePoll('GET /v1/journal', {
    query: { ...selectedApp(), limit: EVENTS_MAX_COUNT },
    everyMs: JOURNAL_EVERY_MS,
    enabled: group === undefined || hasOnlyProblems,
  });
  const { data, error } = hasOnlyProblems ? journal : log;
  const rows = useMemo(() => {
    const entries = journal.data?.items.filter(({ kind }) => !hasOnlyProblems || kind === 'problem');
    return data && eventRows(log.data?.items ?? [], entries);
  }, [log.data, journal.data, hasOnlyProblems]);
  const events = useMemo(() => {
    const matches = matcher(search);
    return rows?.filter(({ text, details, target, author }) =>
      matches(`${withBackendNames(`${text}: ${details}`)} ${target} ${author}`),
    );
  }, [rows, search]);
  const showsAll = parameter('all') !== '';
  const shown = useMemo(() => (showsAll ? events : events?.slice(0, EVENTS_SHOWN_COUNT)), [events, showsAll]);
  return (
    <>
      <PageHeader title="Events">
        <SelectedApp />
        <SearchField label="Search events" />
        <Filter name="show" label="Filter events" all="Everything" choices={GROUPS} />
        <span class="quiet num">{events !== undefined && count(events.length, 'event')}</span>
      </PageHeader>
      <LoadState data={data} error={error ?? journal.error} />
      {events?.length === 0 && (group !== undefined || search !== '') ? (
        <Empty title="No events match the filter">
          <a href={href('events')}>Show all events</a>
        </Empty>
      ) : (
        shown !== undefined && <RowList rows={shown} />
      )}
      {events !== undefined && events.length > EVENTS_SHOWN_COUNT && (
        <p>
          <button type="button" onClick={() => setParameters({ all: showsAll ? '' : 1 })}>
            {showsAll ? `Show the latest ${EVENTS_SHOWN_COUNT}` : `Show all ${figure(events.length)}`}
          </button>
        </p>
      )}
      {data?.items.length === EVENTS_MAX_COUNT && (
        <p class="hint">Only the latest {figure(EVENTS_MAX_COUNT)} events are loaded and searched.</p>
      )}
    </>
  );
}
