/** The Failed requests page: a live search in the recent failures of all nodes. */
import type { ApiResponse } from '@flotilla/shared/api';
import { useMemo, useRef, useState } from 'preact/hooks';
import { usePoll } from '../../api/poll.ts';
import { SelectedApp } from '../../cluster/selected-app.tsx';
import { useTopology } from '../../cluster/traffic.tsx';
import { parameter, setParameters } from '../../shell/location.ts';
import { Dialog } from '../../ui/dialog.tsx';
import { count, figure } from '../../ui/format.ts';
import { Badge } from '../../ui/labels.tsx';
import { LoadState, MissingNodes, Notice, PageHeader, SearchField } from '../../ui/page.tsx';
import { Details } from './details.tsx';
import { useHeld } from './held.ts';
import { List, type Row, rowsOf } from './list.tsx';
import { NotFound } from './not-found.tsx';
import { FILTERS, isAddress, searchOf, TIME_FILTERS } from './query.ts';

const SHOWN_COUNT = 100;
/** The most that the API returns. */
const SHOWN_MAX_COUNT = 1000;

const LISTS = [
  { name: 'items', label: 'Requests' },
  { name: 'connections', label: 'Connections' },
  { name: 'retried', label: 'Retried attempts' },
] as const;

type Failures = ApiResponse<'GET /v1/failures'>;
type ListName = (typeof LISTS)[number]['name'];

/** Until the user selects a list of failures, the page shows the first one that is not empty. */
function shownList(data: Failures | undefined): ListName {
  const filled = LISTS.filter(({ name }) => (data?.[name]?.length ?? 0) > 0);
  return (filled.find(({ name }) => name === parameter('list')) ?? filled[0])?.name ?? 'items';
}

/** Appears only if something other than requests has failed. */
function Lists({ data, shown, limit }: { data: Failures; shown: ListName; limit: number }) {
  const lists = LISTS.map((list) => ({ ...list, length: data[list.name]?.length ?? 0 })).filter(
    ({ length }) => length > 0,
  );
  if (lists.every(({ name }) => name === 'items')) return null;
  return (
    <div class="bar failures-lists" role="group" aria-label="Kind of failure">
      {lists.map(({ name, label, length }) => (
        <button key={name} type="button" aria-pressed={name === shown} onClick={() => setParameters({ list: name })}>
          {label} ({figure(length)}
          {length === limit && '+'})
        </button>
      ))}
    </div>
  );
}

function Filters({ isStatusInvalid }: { isStatusInvalid: boolean }) {
  const filters = [...FILTERS, ...TIME_FILTERS];
  const isAnySet = filters.some(({ name }) => parameter(name) !== '');
  const clear = () => setParameters(Object.fromEntries(filters.map(({ name }) => [name, ''])));
  return (
    <>
      <div class="failures-filters" role="group" aria-label="Filters">
        {FILTERS.map(({ name, label }) => (
          <label key={name}>
            <small>{label}</small>
            <input
              autocomplete="off"
              autocapitalize="off"
              spellcheck={false}
              aria-invalid={name === 'status' && isStatusInvalid}
              value={parameter(name)}
              onInput={({ currentTarget }) => setParameters({ [name]: currentTarget.value })}
            />
          </label>
        ))}
        {TIME_FILTERS.map(({ name, label }) => (
          <label key={name} class="failures-time">
            <small>{label}</small>
            <input
              type="datetime-local"
              value={parameter(name)}
              onChange={({ currentTarget }) => setParameters({ [name]: currentTarget.value })}
            />
          </label>
        ))}
        <button type="button" aria-disabled={!isAnySet} onClick={clear}>
          Clear filters
        </button>
      </div>
      {isStatusInvalid && <Notice tone="warn">The status is ignored. Enter one of 500 or more, such as 502.</Notice>}
    </>
  );
}

interface LiveProps {
  readonly isPaused: boolean;
  readonly isStale: boolean;
  /** The number of requests that have arrived while the list was held, or '' if there are none. */
  readonly waiting: string;
  readonly onPause: (isPaused: boolean) => void;
  readonly onShow: () => void;
}

function LiveControls({ isPaused, isStale, waiting, onPause, onShow }: LiveProps) {
  const toggle = useRef<HTMLButtonElement>(null);
  function show(): void {
    // The button that was pressed disappears, which would lose the keyboard focus.
    toggle.current?.focus();
    onShow();
  }
  return (
    <div class="bar failures-live">
      {waiting !== '' && (
        <button type="button" class="plain num" onClick={show}>
          Show {waiting} new
        </button>
      )}
      {isPaused || waiting !== '' ? (
        <Badge tone="quiet" title="The list stays still while you point at it, select text or scroll">
          Paused
        </Badge>
      ) : (
        <Badge tone={isStale ? 'warn' : 'good'}>{isStale ? 'Stale' : 'Live'}</Badge>
      )}
      <button type="button" ref={toggle} onClick={() => onPause(!isPaused)}>
        {isPaused ? 'Resume' : 'Pause'}
      </button>
    </div>
  );
}

export function FailuresPage() {
  const pools = useTopology(isAddress(parameter('backend'))).data?.pools;
  const { query, isStatusInvalid } = searchOf(parameter, pools);
  const [limit, setLimit] = useState(SHOWN_COUNT);
  const [isPaused, setPaused] = useState(false);
  const [opened, setOpened] = useState<Row | null>(null);
  const polled = usePoll('GET /v1/failures', { query: { ...query, limit } });
  const element = useRef<HTMLDivElement>(null);
  const queryText = JSON.stringify([query, limit]);
  const held = useHeld(polled.data, { query: queryText, isPaused: isPaused || opened !== null, element });
  // The results of the previous query bridge the time until the response, but must not stand in for an error.
  const isCurrent = held.query === queryText;
  const data = isCurrent || polled.error === null ? held.data : undefined;
  const list = shownList(data);
  const rows = useMemo(() => rowsOf(data?.[list] ?? []), [data, list]);
  const newCount = useMemo(() => {
    const shown = new Set(rows.map(({ id }) => id));
    return rowsOf(polled.data?.[list] ?? []).filter(({ id }) => !shown.has(id)).length;
  }, [rows, polled.data, list]);
  const waiting = newCount === 0 ? '' : `${figure(newCount)}${newCount === limit ? '+' : ''}`;

  function pause(shouldPause: boolean): void {
    setPaused(shouldPause);
    if (!shouldPause) setLimit(SHOWN_COUNT);
  }
  function loadOlder(): void {
    // New requests would push the rows from one page of the table to the next.
    setPaused(true);
    setLimit(SHOWN_MAX_COUNT);
  }

  const [only] = rows.length === 1 && 'requestId' in query ? rows : [];
  return (
    <div class="failures">
      <PageHeader title="Failed requests">
        <SelectedApp />
        <SearchField label="Request ID or trace ID" name="requestId" />
        <LiveControls
          isPaused={isPaused}
          isStale={polled.error !== null}
          waiting={waiting}
          onPause={pause}
          onShow={held.release}
        />
      </PageHeader>
      <Filters isStatusInvalid={isStatusInvalid} />
      <LoadState data={data} error={polled.error} />
      <MissingNodes nodes={data?.nodes} />
      {data !== undefined && <Lists data={data} shown={list} limit={limit} />}
      {data !== undefined && rows.length === 0 && (
        <div class={isCurrent ? '' : 'loading'}>
          <NotFound data={data} query={query} />
        </div>
      )}
      {rows.length > 0 && (
        <div ref={element} class={isCurrent ? '' : 'loading'}>
          {only === undefined ? (
            <List rows={rows} filter={queryText} onOpen={setOpened} />
          ) : (
            <section class="panel failures-only" aria-label="The failed request">
              <Details failure={only} />
            </section>
          )}
          {rows.length === limit && (
            <p class="hint">
              These are the newest {count(limit, 'match')}. Searches and filters also cover older requests.{' '}
              {limit < SHOWN_MAX_COUNT && (
                <button type="button" class="link" onClick={loadOlder}>
                  Show up to {figure(SHOWN_MAX_COUNT)}
                </button>
              )}
            </p>
          )}
        </div>
      )}
      {opened !== null && (
        <Dialog title="Failed request" onClose={() => setOpened(null)}>
          <Details failure={opened} />
        </Dialog>
      )}
    </div>
  );
}
