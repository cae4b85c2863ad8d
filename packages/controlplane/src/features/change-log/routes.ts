/** Lists what has happened. The journals are not replicated, so the receiving node queries its peers. */
import type { ApiResponse, AuditEntry, JournalEntry } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fanOut } from '../../api/fan-out.ts';
import { JOURNAL_PARAMETERS, timeOf } from '../../api/journal-query.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import { routeGroup } from '../../api/route.ts';
import { auditTarget } from '../../secrets/session-names.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { readAudit } from '../../state/journal.ts';
import { AUDIT_MAX_COUNT } from '../../state/limits.ts';
import { entryOfAudit, entryOfProblem, selectEntries } from './entries.ts';
import type { Journal, JournalPart } from './journal.ts';
import type { Recorder } from './recorder.ts';

const SHOWN_COUNT = 200;

interface JournalContext extends ApiContext {
  readonly journal: Journal;
  readonly recorder: Recorder;
}

const { since, until } = JOURNAL_PARAMETERS;
const QuerySchema = closed({
  since,
  until,
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 1_000, description: `Default: ${SHOWN_COUNT}.` })),
  here: Type.Optional(Type.Boolean({ description: 'Only the journal of this node; for calls between nodes.' })),
});

export function journalRoutes(app: FastifyInstance, context: JournalContext): void {
  routeGroup(app, context, 'observation').add('GET /v1/journal', {
    role: 'viewer',
    summary: 'List the events, problems and changes of the past week, from all nodes. Needs no quorum',
    querystring: QuerySchema,
    async handle(request) {
      const query = request.query as Type.Static<typeof QuerySchema>;
      const { limit = SHOWN_COUNT, here = false } = query;
      const sinceMs = Math.max(0, timeOf('since', query.since) ?? 0);
      const untilMs = Math.max(0, timeOf('until', query.until) ?? Infinity);
      const selection = { sinceMs, untilMs, limit };
      if (here) {
        const { items, coverage } = await context.journal.read(Date.now());
        return { ...selectEntries(items, selection), coverage, nodes: [] };
      }
      const { state } = context.host();
      const parameters = new URLSearchParams(
        Object.entries({ ...query, here: true }).map(([name, value]) => [name, String(value)]),
      );
      const [own, others] = await Promise.all([
        context.journal.read(Date.now()),
        fanOut<ApiResponse<'GET /v1/journal'>>(context, request, { method: 'GET', path: `/v1/journal?${parameters}` }),
      ]);
      const responses = others.flatMap(({ response }) => response ?? []);
      const parts = [own, ...responses, auditPart(state)];
      const ongoing = [...Array.from(state.problems.entries(), ([, problem]) => problem), context.recorder.quorumLoss]
        .filter((problem) => problem !== null)
        .map((problem): JournalEntry => ({ ...entryOfProblem(problem, null), isOngoing: true }));
      const { items, isTruncated } = selectEntries([...ongoing, ...parts.flatMap((part) => part.items)], selection);
      const topics = Map.groupBy(
        parts.flatMap((part) => part.coverage),
        ({ topic }) => topic,
      );
      return {
        items,
        isTruncated: isTruncated || responses.some((response) => response.isTruncated),
        coverage: [...topics.values()].map((group) => group.reduce((a, b) => (b.since < a.since ? b : a))),
        nodes: peerErrors(context, others),
      };
    },
  });
}

/** Most of what nodes do by themselves is routine, or is also an event. */
function isNotable({ author, action, revision, index }: AuditEntry): boolean {
  const isByUser = author !== '' && !author.startsWith('node:');
  return isByUser || revision === index || /^(guard|features|fence|drain)\./.test(action);
}

function auditPart(state: ReadonlyState): JournalPart {
  const rows = readAudit(state);
  const oldest = rows.length < AUDIT_MAX_COUNT ? undefined : rows.at(-1);
  return {
    items: rows
      .filter(isNotable)
      .map((row) => entryOfAudit({ ...row, target: auditTarget(state, row.target) }))
      .reverse(),
    coverage: oldest === undefined ? [] : [{ topic: 'changes', since: new Date(oldest.timeMs).toISOString() }],
  };
}
