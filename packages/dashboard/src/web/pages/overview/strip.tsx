/** The strip of event marks below a chart. It is one stop for the Tab key, and the arrow keys move between the marks. */
import { useId, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { clock, count } from '../../ui/format.ts';
import { Sign, Time } from '../../ui/labels.tsx';
import { useWidth } from '../../ui/use-width.ts';
import { eventText, eventTone } from '../events/event-text.ts';
import { positionOf } from './history.ts';
import { listedEvents, type Mark, marksOf } from './marks.ts';
import type { View } from './view.ts';

const COUNT_SHOWN_MAX = 99;

function moreText(mark: Mark): string {
  const more = mark.events.length - listedEvents(mark).length;
  return more === 0 ? '' : `and ${count(more, 'more event')}`;
}

const labelOf = (mark: Mark): string =>
  [...listedEvents(mark).map((event) => `${clock(event.timeMs)} ${eventText(event)}`), moreText(mark)]
    .filter(Boolean)
    .join('; ');

/** Has the width of its chart, so it is never cut off at the sides. It opens upwards if there is no room below. */
function Tooltip({ mark }: { mark: Mark }) {
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const tooltip = element.current;
    const limit = tooltip?.closest('dialog, main')?.getBoundingClientRect().bottom ?? Infinity;
    tooltip?.classList.remove('above');
    tooltip?.classList.toggle('above', tooltip.getBoundingClientRect().bottom > limit);
  }, [mark]);
  return (
    <div ref={element} class="chart-tooltip panel" aria-hidden="true">
      {listedEvents(mark).map((event) => (
        <p class="row">
          <Time ms={event.timeMs} />
          <Sign tone={eventTone(event)} />
          <bdi class="clamped">{eventText(event)}</bdi>
        </p>
      ))}
      {moreText(mark) !== '' && <small>{moreText(mark)}</small>}
    </div>
  );
}

export function Strip({ view, tabIndex }: { view: View; tabIndex: number }) {
  const { events, span, point } = view;
  const id = useId();
  const { element, widthPx } = useWidth();
  const marks = useMemo(() => marksOf(events, span, widthPx), [events, span, widthPx]);
  // Marks are regrouped as time passes, so the selection is a time and not a mark.
  const [selectedMs, setSelectedMs] = useState<number | null>(null);
  const index = marks.findLastIndex(({ timeMs }) => selectedMs !== null && timeMs <= selectedMs);
  const selected = marks[index];
  const select = (mark: Mark | undefined) => {
    setSelectedMs(mark?.timeMs ?? null);
    point(mark?.timeMs ?? null);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === 'Escape') select(undefined);
    const target = { ArrowLeft: index - 1, ArrowRight: index + 1, Home: 0, End: marks.length - 1 }[event.key];
    if (target === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    select(marks[Math.min(marks.length - 1, Math.max(0, target))]);
  };
  return (
    <div
      class="chart-strip"
      ref={element}
      onPointerLeave={({ pointerType }) => pointerType === 'mouse' && select(undefined)}
    >
      {marks.length > 0 && (
        <div
          role="listbox"
          aria-label="Events"
          aria-orientation="horizontal"
          aria-activedescendant={selected && `${id}-${index}`}
          tabIndex={tabIndex}
          onFocus={({ currentTarget }) => currentTarget.matches(':focus-visible') && select(marks.at(-1))}
          onBlur={() => select(undefined)}
          onKeyDown={onKeyDown}
        >
          {marks.map((mark, position) => (
            <span
              id={`${id}-${position}`}
              role="option"
              class={`chart-mark ${mark.tone}`}
              style={{ left: positionOf(span, mark.timeMs) }}
              aria-selected={mark === selected}
              onPointerEnter={() => select(mark)}
              onClick={() => select(mark)}
            >
              <span aria-hidden="true">{markText(mark)}</span>
              <span class="visually-hidden">{labelOf(mark)}</span>
            </span>
          ))}
        </div>
      )}
      {selected !== undefined && <Tooltip mark={selected} />}
    </div>
  );
}

function markText({ events, tone }: Mark) {
  if (events.length === 1) return <Sign tone={tone} />;
  return events.length > COUNT_SHOWN_MAX ? `${COUNT_SHOWN_MAX}+` : events.length;
}
