/** Merges the recent entries of the log with the journal of the past week, which `flotilla events` shows. */
import type { ClusterEvent, JournalEntry } from '@flotilla/shared/api';
import { SEVERITY_TONES } from '../../cluster/summary.ts';
import { duration } from '../../ui/format.ts';
import type { Tone } from '../../ui/labels.tsx';
import { eventAuthor, eventParts, eventTone } from './event-text.ts';

export interface EventRow {
  readonly key: string;
  readonly kind: string;
  readonly timeMs: number;
  readonly tone: Tone;
  readonly text: string;
  readonly details: string;
  readonly target: string;
  readonly author: string;
  /** These two are set for a change of the configuration. */
  readonly revision?: number | null | undefined;
  readonly previousRevision?: number | null | undefined;
}

const TONES: Readonly<Record<JournalEntry['severity'], Tone>> = { ...SEVERITY_TONES, info: 'quiet' };

/** `events` must have the newest first, as the result has. */
export function eventRows(events: readonly ClusterEvent[], journal: readonly JournalEntry[] = []): EventRow[] {
  // One log entry can produce several identical events, which are numbered to get unique keys.
  const seen = new Map<string, number>();
  const rows = events.map((event): EventRow => {
    const { index, kind, target, summary, timeMs, revision, previousRevision } = event;
    const name = `${index} ${kind} ${target} ${summary}`;
    seen.set(name, (seen.get(name) ?? 0) + 1);
    const [text, details] = eventParts(event);
    const texts = { text, details, target, author: eventAuthor(event) };
    return {
      key: `${name} ${seen.get(name)}`,
      kind,
      timeMs,
      tone: eventTone(event),
      ...texts,
      revision,
      previousRevision,
    };
  });
  if (journal.length === 0) return rows;
  const indexes = new Set(events.map(({ index }) => String(index)));
  const isInLog = ({ kind, id, code, subject, time }: JournalEntry): boolean =>
    kind === 'change'
      ? indexes.has(id.slice(id.lastIndexOf(':') + 1))
      : kind === 'event' &&
        code.startsWith('backend-') &&
        events.some(({ target, timeMs }) => target === subject && Math.abs(timeMs - Date.parse(time)) < SAME_MS);
  const added = journal.filter((entry) => !isInLog(entry)).map(rowOf);
  return [...rows, ...added.toReversed()].sort((a, b) => b.timeMs - a.timeMs);
}

/** A node writes a verdict to its journal within this time of the log entry. */
const SAME_MS = 2_000;

function rowOf(entry: JournalEntry): EventRow {
  const { id: key, kind, time, severity, summary: text, subject: target, author } = entry;
  const details = kind === 'problem' ? `${severity}, ${lengthOf(entry)}` : '';
  const texts = { text, details, target, author: eventAuthor({ author: author ?? '' }) };
  return { key, kind, timeMs: Date.parse(time), tone: TONES[severity], ...texts };
}

function lengthOf({ time, endedAt, isOngoing }: JournalEntry): string {
  if (endedAt !== undefined) return `lasted ${duration(Math.max(0, Date.parse(endedAt) - Date.parse(time)))}`;
  return isOngoing ? 'ongoing' : 'its end was not recorded';
}
