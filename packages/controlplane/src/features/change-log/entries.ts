/** Turns log lines, problems and the audit trail into entries of the journal, and merges the entries of many nodes. */
import type { AuditEntry, JournalEntry, Problem } from '@flotilla/shared';
import type { ChangeLine } from './flood-log.ts';
import { TOPICS, topicOf } from './journal.ts';

/** An entry can contain an error message of a backend or another server, which may have any length. */
const TEXT_MAX_CHARS = 400;

const shortened = (text: string): string =>
  text.length > TEXT_MAX_CHARS ? `${text.slice(0, TEXT_MAX_CHARS).toWellFormed()} …` : text;

export function entryOfLine(line: ChangeLine, nodeId: string, nowMs: number): JournalEntry {
  const { event, text, reason, isWarning, occurrence = `${nodeId}@${nowMs}` } = line;
  const named = (words: string): string => words.replace('this node', `node ${nodeId}`);
  const subject = line.subject === 'this node' ? nodeId : line.subject;
  return {
    id: `${event}:${subject}:${occurrence}`,
    time: new Date(nowMs).toISOString(),
    kind: 'event',
    code: event,
    severity: isWarning ? 'warning' : 'info',
    subject,
    summary: shortened(reason === '' ? named(text) : `${named(text)}: ${reason}`),
  };
}

export function entryOfProblem(problem: Problem, endedAt: string | null): JournalEntry {
  const { id, since, code, severity, subject, summary } = problem;
  return {
    id: `${id}:${since}`,
    time: since,
    kind: 'problem',
    code,
    severity,
    subject,
    summary: shortened(summary),
    ...(endedAt !== null && { endedAt }),
  };
}

export function entryOfAudit({ index, timeMs, action, target, summary, author }: AuditEntry): JournalEntry {
  return {
    id: `${action}:${index}`,
    time: new Date(timeMs).toISOString(),
    kind: 'change',
    code: action,
    severity: 'info',
    subject: target,
    summary: shortened(summary.includes(target) ? summary : [target, summary].filter(Boolean).join(': ')),
    author: author || null,
  };
}

export interface Selection {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly limit: number;
}

/** Returns each entry once, oldest first. A problem is selected if any part of it lies in the period. */
export function selectEntries(entries: readonly JournalEntry[], { sinceMs, untilMs, limit }: Selection) {
  const byId = new Map<string, JournalEntry>();
  for (const entry of entries) {
    const known = byId.get(entry.id);
    if (known === undefined || isBetter(entry, known)) byId.set(entry.id, entry);
  }
  const matches = [...byId.values()]
    .filter(({ time, endedAt = time, isOngoing }) => {
      return Date.parse(time) < untilMs && (Date.parse(endedAt) >= sinceMs || isOngoing === true);
    })
    .sort(byTime);
  if (matches.length <= limit) return { items: matches, isTruncated: false };
  const ranked = matches.reverse().sort((a, b) => rankOf(a) - rankOf(b));
  return { items: ranked.slice(0, limit).sort(byTime), isTruncated: true };
}

/** Critical problems are the last to be left out, because routine events of any topic can fill the list. */
function rankOf(entry: JournalEntry): number {
  return entry.severity === 'critical' ? -1 : TOPICS.indexOf(topicOf(entry));
}

/** The end of a problem replaces its start. Of an event, the first sighting counts, as other nodes may be catching up. */
function isBetter(entry: JournalEntry, known: JournalEntry): boolean {
  if (known.endedAt !== undefined) return false;
  return entry.endedAt !== undefined || entry.isOngoing === true || entry.time < known.time;
}

const byTime = (a: JournalEntry, b: JournalEntry): number => Number(a.time > b.time) - Number(a.time < b.time);
