/** Responses about guards, which watch changes of the configuration and undo harmful ones. */
import type { Static } from 'typebox';
import { GUARD_DOUBTS, HARM_KINDS, oneOf } from '../schema/index.ts';
import { affectedBackends } from './backends.ts';
import { array, integer, listOf, logTime, map, nullable, number, object, optional, string, strings } from './fields.ts';

const GUARD_STATUSES = [
  'watching',
  'unconfirmed',
  'healthy',
  'inconclusive',
  'confirmed',
  'undone',
  'undo-failed',
] as const;

const ShiftSchema = object({
  from: string('The pool that loses the traffic.'),
  to: string('The pool that gets it.'),
  steps: array(integer(), 'The percentages that `to` gets, one after the other.'),
  percent: integer('The percentage of the latest step.'),
});

const GuardSchema = object({
  revision: integer('The revision that the change created. It identifies the guard.'),
  previousRevision: integer(),
  author: string(),
  summary: string('What the change did.'),
  status: oneOf(
    GUARD_STATUSES,
    'A guard is active while it is `watching` or `unconfirmed`. For `inconclusive`, see `doubt`.',
  ),
  startedAt: logTime('Time of the change.'),
  endedAt: nullable(logTime('Time of the decision.')),
  watchLeftMs: nullable(integer(), 'Null unless it is watching. It continues after 0 while errors are rising.'),
  confirmLeftMs: nullable(integer(), 'Null unless the change needs to be confirmed.'),
  cause: nullable(oneOf([...HARM_KINDS, 'unconfirmed', 'aborted']), 'Why the change had to be undone.'),
  evidence: strings('The findings on which the decision is based, the most important first.'),
  undoRevision: nullable(integer(), 'The revision that undid the change.'),
  kept: strings('Paths that were not restored, such as those of later changes.'),
  doubt: optional(
    oneOf(
      [...GUARD_DOUBTS, 'replaced'],
      'Why the change is not healthy: some of its traffic was not seen, some fails, or a later change has replaced it.',
    ),
  ),
  successor: optional(integer('The revision whose guard has taken over this change.')),
  reopened: optional(strings('Paths of access rules and secrets that the undo has reverted.')),
  shift: nullable(ShiftSchema, 'Set if the change moves traffic in steps.'),
  warnings: optional(strings('Only in the response that starts a shift: the checks that could not be completed.')),
});

const TrafficReportSchema = object({
  ageMs: number(),
  revision: integer('The revision that the proxy thread served.'),
  routes: map(
    array(integer()),
    'By `listener/route ID`: requests, errors, 4xx, incomplete, shifted, stalled, and latency buckets.',
  ),
  details: optional(
    map(
      array(integer()),
      'By `listener/route ID`: redirects, errors of the target of a shift, other gRPC, TCP and UDP failures, gRPC client errors, long waits, and requests that needed no backend.',
    ),
  ),
  listeners: map(array(integer()), 'By name: connections, failed connections, and requests without a route.'),
});

const NodeReportsSchema = object({
  cursor: string('Pass it as `cursor` to get only newer reports.'),
  items: array(TrafficReportSchema),
  bindErrors: map(string(), 'By listener.'),
  affected: affectedBackends,
});

export const GUARD_RESPONSES = {
  'GET /v1/guards': listOf(GuardSchema),
  'GET /v1/guards/:revision': GuardSchema,
  'POST /v1/guards/:revision/confirm': GuardSchema,
  'POST /v1/guards/:revision/abort': GuardSchema,
  'POST /v1/shifts': GuardSchema,
  'GET /v1/traffic/reports': NodeReportsSchema,
} as const;

export type Guard = Static<typeof GuardSchema>;
export type HarmKind = (typeof HARM_KINDS)[number];
export type NodeReports = Static<typeof NodeReportsSchema>;
