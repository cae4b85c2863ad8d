/** Tests how events are merged into marks. */
import { expect, it } from 'vitest';
import { listedEvents, type MarkedEvent, marksOf } from './marks.ts';

const SPAN = { firstMs: 100_000, lastMs: 1_000_000, stepMs: 5000 };

const event = (seconds: number, summary = 'weight 1 → 2'): MarkedEvent => ({
  timeMs: seconds * 1000,
  kind: 'backend',
  target: 'api/b1',
  summary,
});

it.each<[string, number[], widthPx: number, sizes: number[]]>([
  ['merges events at the same time', [500, 500], 900, [2]],
  ['separates events in a wide chart', [560, 500], 900, [1, 1]],
  ['merges the same events in a narrow chart', [560, 500], 300, [2]],
  ['merges all events before the chart has a width', [900, 200], 0, [2]],
  ['omits events outside the time axis', [2000, 99], 900, []],
  ['merges events that are newer than the last sample at the right edge', [1010, 980], 900, [2]],
])('%s', (_, times, widthPx, sizes) => {
  const events = times.map((seconds) => event(seconds));
  expect(marksOf(events, SPAN, widthPx).map((mark) => mark.events.length)).toEqual(sizes);
});

it('spreads 1,000 events over marks that do not overlap, and loses none', () => {
  const events = Array.from({ length: 1000 }, (_, index) => event(1000 - index * 0.9));
  const marks = marksOf(events, SPAN, 900);
  expect(marks.flatMap((mark) => mark.events)).toEqual(events.toReversed());
  expect(marks.slice(1).filter((mark, index) => mark.timeMs - marks[index]!.timeMs < 32_000)).toEqual([]);
});

it('shows a failure among 200 other events', () => {
  const failure = event(500, 'down: connection refused');
  const events = [...Array.from({ length: 200 }, (_, index) => event(560 - index * 0.3)), failure];
  const [mark] = marksOf(events, SPAN, 300);
  expect(mark!.tone).toBe('bad');
  expect(listedEvents(mark!)).toEqual([failure, ...events.slice(0, 4).toReversed()]);
});
