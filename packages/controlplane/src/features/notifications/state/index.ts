/** Registers the tables and commands of notifications with the replicated state machine. */
import { LEVEL_OF, type Problem, PROBLEM_SEVERITIES } from '@flotilla/shared';
import { closed, oneOf, sparse } from '@flotilla/shared/schema';
import Type from 'typebox';
import { commandSchema, textField } from '../../../state/command-schema.ts';
import { type Context, ok } from '../../../state/context.ts';
import type { StateFeature } from '../../../state/feature.ts';
import type { CommandResult } from '../../../state/result.ts';
import { Table } from '../../../state/table.ts';
import type { NotificationCommand, NotifyProblems } from './commands.ts';
import { LASTING_MAX_COUNT } from './limits.ts';
import { configuredWebhooks, enqueue, expireMessages, reconcileWebhooks, recordDelivery } from './outbox.ts';
import type { EndedProblem, NotificationTables } from './tables.ts';

const nullableText = Type.Union([textField, Type.Null()]);

/** The code is any text, so that a later version can add codes without a feature level. */
const ProblemField = closed({
  id: textField,
  code: textField,
  severity: oneOf(PROBLEM_SEVERITIES),
  subject: textField,
  since: textField,
  summary: textField,
  effect: textField,
  next: textField,
  causeId: nullableText,
  awaits: sparse(LEVEL_OF.evidence, Type.Array(textField, { maxItems: 64 })),
});

export const notificationsState: StateFeature<NotificationCommand, NotificationTables> = {
  tables: () => ({ problems: new Table('problems'), outbox: new Table('outbox'), webhooks: new Table('webhooks') }),
  secrecy: { problems: 'public', outbox: 'public', webhooks: 'public' },
  commands: {
    'cluster.problems': {
      level: LEVEL_OF.notifications,
      schema: commandSchema({
        lasting: Type.Array(ProblemField, { maxItems: LASTING_MAX_COUNT }),
        ended: Type.Array(closed({ id: textField, endedAt: textField }), { maxItems: LASTING_MAX_COUNT }),
      }),
      apply: applyProblems,
    },
    'cluster.delivery': {
      level: LEVEL_OF.notifications,
      schema: commandSchema({ webhook: textField, id: textField, error: nullableText, isDropped: Type.Boolean() }),
      apply(context, report) {
        recordDelivery(context, report);
        return ok(context, true);
      },
    },
  },
  onTick(context) {
    const { state } = context;
    if (state.webhooks.size === 0 && configuredWebhooks(state).length === 0) return;
    reconcileWebhooks(context);
    expireMessages(context);
  },
  // The cluster that wrote a backup has probably delivered these messages since.
  onNewCluster({ outbox }) {
    while (outbox.size > 0) outbox.deleteOldest();
  },
};

/** Repeating the command changes nothing, so a leader may propose it again if its outcome is unknown. */
function applyProblems(context: Context, command: NotifyProblems): CommandResult {
  const { state, changes } = context;
  reconcileWebhooks(context);
  const ended: EndedProblem[] = [];
  for (const { id, endedAt } of command.ended) {
    const problem = state.problems.get(id);
    if (problem === undefined) continue;
    state.problems.delete(id);
    ended.push({ ...problem, endedAt });
    changes.notify('problems', { problem, endedAt });
  }
  const problems: Problem[] = [];
  for (const given of command.lasting) {
    const known = state.problems.get(given.id);
    if (known === undefined && state.problems.size >= LASTING_MAX_COUNT) continue;
    // A new leader may not know when the problem began.
    const problem = { ...given, since: known?.since ?? given.since };
    state.problems.set(problem.id, problem);
    if (known !== undefined && (known.severity === 'critical' || problem.severity !== 'critical')) continue;
    problems.push(problem);
    changes.notify('problems', { problem, endedAt: null });
  }
  if (problems.length + ended.length > 0) enqueue(context, state.webhooks.sortedKeys(), { problems, ended });
  return ok(context, true);
}
