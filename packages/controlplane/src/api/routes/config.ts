/**
 * The configuration as one document: read, replace, look back, go back.
 */
import { FlotillaError } from '@flotilla/shared';
import { closed, compact, ConfigSchema, oneOf } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { stringify } from 'yaml';
import {
  clusterLevel,
  type ConfigRollback,
  diffOfRevision,
  type HistoryRow,
  KEEP_LEVEL,
  readConfig,
  readConfigAt,
  readHistory,
  readRollback,
  redactConfig,
} from '../../state/index.ts';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';
import { sealDraft } from '../../secrets/seal-draft.ts';
import { checkBgpDraft } from '../bgp-checks.ts';
import type { ApiContext } from '../context.ts';
import { checkBeforeProposal, dryRun } from '../dry-run.ts';
import {
  commit,
  conditions,
  ConfigQuery,
  createsOnly,
  fresh,
  judgedLater,
  list,
  ReadQuery,
  refuseTakenPorts,
  takenPorts,
  type WriteParameters,
} from '../exchange.ts';
import { chosenRows, JOURNAL_PARAMETERS, type JournalQuery } from '../journal-query.ts';
import { etag } from '../revision.ts';

const RevisionParameters = closed({ revision: Type.Integer({ minimum: 0 }) });
const RollbackBody = closed({
  revision: Type.Integer({ minimum: 0 }),
  keep: Type.Optional(
    Type.Array(oneOf(['certificates', 'states']), {
      maxItems: 2,
      description:
        'What stays as it is now: `certificates` that exist in both revisions, and `states` of backends (drained, in maintenance).',
    }),
  ),
});
const HistoryQuery = closed(JOURNAL_PARAMETERS);
const tags = ['configuration'];

export function configRoutes(app: FastifyInstance, context: ApiContext): void {
  app.get(
    '/v1/config',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: 'Get the configuration as JSON or YAML', querystring: ReadQuery },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      void reply.header('etag', etag(host.revision)).header('vary', 'accept');
      return sendDocument(request, reply, redactConfig(readConfig(host.state, clusterLevel(host.state))));
    },
  );
  app.put(
    '/v1/config',
    {
      config: { role: 'admin' },
      schema: {
        tags,
        summary: 'Replace the configuration; with `If-None-Match: *`, only if there is none',
        querystring: ConfigQuery,
        body: judgedLater(ConfigSchema),
      },
    },
    (request, reply) => replace(context, request, reply),
  );
  historyRoutes(app, context);
  app.post(
    '/v1/config/rollback',
    {
      config: { role: 'admin' },
      schema: { tags, summary: 'Restore an earlier revision', querystring: ConfigQuery, body: RollbackBody },
    },
    (request, reply) => {
      const command = { type: 'config.rollback', ...(request.body as RollbackRequest) } as const;
      return write(context, request, reply, rollbackDraft(context.host(), command));
    },
  );
}

type RollbackRequest = Pick<ConfigRollback, 'revision' | 'keep'>;

/** While a member does not know that anything can be kept, the document is sent as a whole: history then calls it that. */
function rollbackDraft({ state }: ClusterHost, command: RollbackRequest & { readonly type: 'config.rollback' }): Draft {
  if (command.keep === undefined || clusterLevel(state) >= KEEP_LEVEL) return command;
  const document = readRollback(state, command);
  if (document === undefined) return { type: command.type, revision: command.revision };
  return { type: 'config.replace', document: compact(ConfigSchema, document) };
}

function historyRoutes(app: FastifyInstance, context: ApiContext): void {
  app.get(
    '/v1/config/history',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: 'List revisions, newest first', querystring: HistoryQuery },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const rows = chosenRows(readHistory(host.state), request.query as JournalQuery);
      return list(host, request, rows.map(historyItem));
    },
  );
  app.get(
    '/v1/config/history/:revision',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: 'Get an earlier revision', params: RevisionParameters, querystring: ReadQuery },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const { revision } = request.params as { revision: number };
      const row = host.state.history.get(String(revision));
      const config = readConfigAt(host.state, revision, clusterLevel(host.state));
      if (config === undefined)
        throw new FlotillaError('NOT_FOUND', `revision ${revision} is not stored`, {
          hint: 'GET /v1/config/history lists the stored revisions (the latest 1,000).',
        });
      void reply.header('etag', etag(revision));
      const diff = diffOfRevision(host.state, revision) ?? null;
      return { ...(row === undefined ? { revision } : historyItem(row)), diff, config: redactConfig(config) };
    },
  );
}

function replace(context: ApiContext, request: FastifyRequest, reply: FastifyReply): Promise<unknown> {
  if (request.body === undefined || request.body === null)
    throw new FlotillaError('BAD_REQUEST', 'the body must be a configuration');
  return write(context, request, reply, { type: 'config.replace', document: request.body });
}

async function write(
  context: ApiContext,
  request: FastifyRequest,
  reply: FastifyReply,
  draft: Draft,
): Promise<unknown> {
  const host = context.host();
  const sealed = sealDraft(context.sealing, draft);
  const given = conditions(request, host, () => host.revision > 0);
  // Before the first configuration the revision is 0, which the log compares.
  const full = { ...sealed, ...given, ...(createsOnly(request) ? { ifMatch: 0 } : {}) } as Draft;
  const { keyring } = context.sealing;
  const query = request.query as WriteParameters;
  const bgpWarnings = checkBgpDraft(host, full, query.force === true);
  if (query.dryRun === true)
    return dryRun(host, full, { keyring, warned: [...bgpWarnings, ...(await takenPorts(context, request, full))] });
  await checkBeforeProposal(host, full, keyring);
  await refuseTakenPorts(context, request, full);
  return commit(context, request, reply, full);
}

function sendDocument(request: FastifyRequest, reply: FastifyReply, document: object): unknown {
  const accept = request.headers.accept ?? '';
  if (!/application\/(x-)?yaml|text\/yaml/i.test(accept)) return document;
  return reply.type('application/yaml; charset=utf-8').send(stringify(document));
}

function historyItem(row: HistoryRow): object {
  const { revision, previousRevision, timeMs, author, source, action, summary } = row;
  return { revision, previousRevision, at: timeMs, author, source, action, summary };
}
