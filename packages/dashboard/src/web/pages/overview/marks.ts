/** Merges events that are close in time into the marks below a chart. */
import type { ClusterEvent } from '@flotilla/shared/api';
import type { Tone } from '../../ui/labels.tsx';
import { eventTone } from '../events/event-text.ts';
import type { Span } from './history.ts';

/** The minimum distance between two marks, which is more than the width of one. */
const DISTANCE_PX = 32;
const LISTED_COUNT = 5;
/** Samples lag behind the clock. Events up to this many steps after the last one are shown at the right edge. */
const LAG_STEPS = 3;

export type MarkedEvent = Pick<ClusterEvent, 'timeMs' | 'kind' | 'target' | 'summary'>;

export interface Mark {
  /** The time of the first event. */
  readonly timeMs: number;
  /** Oldest first. */
  readonly events: readonly MarkedEvent[];
  readonly tone: Tone;
}

const byTime = (a: MarkedEvent, b: MarkedEvent): number => a.timeMs - b.timeMs;
const isBad = (event: MarkedEvent): boolean => eventTone(event) === 'bad';

function toneOf(events: readonly MarkedEvent[]): Tone {
  if (events.some(isBad)) return 'bad';
  return events.every((event) => eventTone(event) === 'good') ? 'good' : 'quiet';
}

/** Returns the marks for a chart of the given width. `events` has the newest first. */
export function marksOf(events: readonly MarkedEvent[], span: Span, widthPx: number): Mark[] {
  const { firstMs, lastMs, stepMs } = span;
  const distanceMs = ((lastMs - firstMs) * DISTANCE_PX) / Math.max(widthPx, DISTANCE_PX);
  const groups: { timeMs: number; events: MarkedEvent[] }[] = [];
  for (const event of events.toReversed().sort(byTime)) {
    if (event.timeMs < firstMs || event.timeMs > lastMs + LAG_STEPS * stepMs) continue;
    const last = groups.at(-1);
    if (last !== undefined && Math.min(event.timeMs, lastMs) - last.timeMs < distanceMs) last.events.push(event);
    else groups.push({ timeMs: event.timeMs, events: [event] });
  }
  return groups.map((group) => ({ ...group, tone: toneOf(group.events) }));
}

/** Returns the events that a mark's tooltip has room for: failures first, then the newest, in the order of time. */
export function listedEvents({ events }: Mark): MarkedEvent[] {
  const listed = new Set(events.toSorted((a, b) => Number(isBad(a)) - Number(isBad(b))).slice(-LISTED_COUNT));
  return events.filter((event) => listed.has(event));
}
