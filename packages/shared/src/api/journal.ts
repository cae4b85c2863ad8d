/** The response about the past week: events, problems and changes. */
import type { Static } from 'typebox';
import { PROBLEM_SEVERITIES } from '../problems.ts';
import { oneOf } from '../schema/index.ts';
import { array, boolean, nullable, object, optional, string } from './fields.ts';
import { peerResults } from './traffic.ts';

const JournalEntrySchema = object({
  id: string('The same on every node that has recorded the entry.'),
  time: string('ISO 8601. For a problem, its start.'),
  kind: oneOf(['event', 'problem', 'change'], 'A `change` is an entry of the audit trail.'),
  code: string('The `event` of the log line, the code of the problem, or the action of the change.'),
  severity: oneOf([...PROBLEM_SEVERITIES, 'info']),
  subject: string(),
  summary: string(),
  endedAt: optional(string('The end of a problem. Absent if it still lasts, or if no node has recorded its end.')),
  isOngoing: optional(boolean('True for a problem that still lasts.')),
  author: optional(nullable(string(), 'Who made a change, or null if the cluster did.')),
});

export type JournalEntry = Static<typeof JournalEntrySchema>;

export const JOURNAL_RESPONSES = {
  'GET /v1/journal': object({
    items: array(JournalEntrySchema, 'Oldest first.'),
    isTruncated: boolean(
      'More entries match than `limit`. Those about backends are left out first, and critical problems last.',
    ),
    coverage: array(
      object({ topic: string(), since: string('ISO 8601. Earlier entries of the topic may be missing.') }),
      'How far back each part of the record reaches.',
    ),
    nodes: peerResults,
  }),
};
