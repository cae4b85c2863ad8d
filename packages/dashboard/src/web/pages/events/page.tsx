/** The Events page: the latest events, with a filter by kind and a search. */
import type { ClusterEvent } from '@flotilla/shared/api';
import { useMemo } from 'preact/hooks';
import { LOCAL } from '../../api/client.ts';
import { usePoll } from '../../api/poll.ts';
import { href, parameter, setParameters } from '../../shell/location.ts';
import { count, figure } from '../../ui/format.ts';
import { Empty, LoadState, matcher, PageHeader, SearchField } from '../../ui/page.tsx';
import { EventList } from './event-list.tsx';
import { eventAuthor, eventText } from './event-text.ts';

/** The most that the API returns. */
const EVENTS_MAX_COUNT = 1000;
/** Rendering all events would delay each keystroke in the search field. */
const EVENTS_SHOWN_COUNT = 100;

interface Group {
  /** The value of the parameter `show` in the URL. */
  readonly id: string;
  readonly title: string;
  readonly kinds: readonly ClusterEvent['kind'][];
}

const GROUPS: readonly Group[] = [
  { id: 'nodes', title: 'Nodes and leaders', kinds: ['node', 'leader', 'quorum', 'drain'] },
  { id: 'backends', title: 'Backends', kinds: ['backend', 'discovery'] },
  { id: 'config', title: 'Configuration', kinds: ['config'] },
  // The API also reports certificates, providers and join tokens with the kind `steering`.
  { id: 'other', title: 'Addresses, sessions and other', kinds: ['steering', 'session'] },
];

export function EventsPage() {
  const group = GROUPS.find(({ id }) => id === parameter('show'));
  const search = parameter('q');
  const { data, error } = usePoll('GET /v1/events', {
    query: { ...LOCAL, limit: EVENTS_MAX_COUNT, kind: group?.kinds },
  });
  const events = useMemo(() => {
    const matches = matcher(search);
    return data?.items.filter((event) => matches(`${eventText(event)} ${event.target} ${eventAuthor(event)}`));
  }, [data, search]);
  const showsAll = parameter('all') !== '';
  const shown = useMemo(() => (showsAll ? events : events?.slice(0, EVENTS_SHOWN_COUNT)), [events, showsAll]);
  return (
    <>
      <PageHeader title="Events">
        <SearchField label="Search events" />
        <select
          aria-label="Filter events"
          value={group?.id ?? ''}
          onChange={({ currentTarget }) => setParameters({ show: currentTarget.value })}
        >
          <option value="">Everything</option>
          {GROUPS.map(({ id, title }) => (
            <option value={id}>{title}</option>
          ))}
        </select>
        <span class="quiet num">{events !== undefined && count(events.length, 'event')}</span>
      </PageHeader>
      <LoadState data={data} error={error} />
      {events?.length === 0 && (group !== undefined || search !== '') ? (
        <Empty title="No events match the filter">
          <a href={href('events')}>Show all events</a>
        </Empty>
      ) : (
        shown !== undefined && <EventList events={shown} />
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
