/** Routes for the whole configuration: get, replace, schema, history and rollback. */
import { FlotillaError, LEVEL_OF, type RevisionSummary } from '@flotilla/shared';
import { closed, compact, ConfigSchema, DOCUMENT_MAX_BYTES, oneOf, schemaAt } from '@flotilla/shared/schema';
import { editorSchema, omitDefaults } from '@flotilla/shared/yaml';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { conditions, ConfigQuery, createsOnly, fresh, validatedLater, list, ReadQuery } from '../../api/exchange.ts';
import { filterRows, JOURNAL_PARAMETERS, type JournalQuery } from '../../api/journal-query.ts';
import { hasLargeBody } from '../../api/long-work.ts';
import { etag } from '../../api/revision.ts';
import { addRoute } from '../../api/route.ts';
import { toYaml } from '../../api/yaml.ts';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';
import { clusterLevel, type HistoryRow } from '../../state-machine/index.ts';
import { canonicalConfig } from './canonical.ts';
import { withLocatedDetails } from './examine.ts';
import { withGuardParameters } from './guard-query.ts';
import { inputRoutes, storedInput } from './input-routes.ts';
import { disputedValues, intentOf, intentSince, withoutDoubt } from './intent.ts';
import { KEEP_PARAMETERS, type KeepApps, type KeptApps, keptValuesIn } from './keep.ts';
import { packInput } from './packed-input.ts';
import type { ConfigRollback } from './state/commands.ts';
import { readConfigAt } from './state/history.ts';
import { InputFileSchema } from './state/inputs.ts';
import { keepCurrent } from './state/keep-current.ts';
import { diffOfRevision } from './state/preview.ts';
import { readConfig, readHistory, redactConfig } from './state/reads.ts';
import { readRollback } from './state/rollback.ts';
import type { Input } from './state/tables.ts';
import { type ConfigContext, needLevel, submit, type WriteResult } from './submit.ts';

const RevisionParameters = closed({ revision: Type.Integer({ minimum: 0 }) });
const RollbackBody = closed({
  revision: Type.Integer({ minimum: 0 }),
  keep: Type.Optional(
    Type.Array(oneOf(['certificates', 'states']), {
      maxItems: 2,
      description:
        'Current values to keep: `certificates` (including secrets) that exist in both revisions, and `states` of backends (drained, in maintenance).',
    }),
  ),
});
const GetQuery = closed({
  ...ReadQuery.properties,
  omitDefaults: Type.Optional(Type.Boolean({ description: 'Omit the fields that have their default value.' })),
});
const ReplaceQuery = closed({
  ...ConfigQuery.properties,
  ...KEEP_PARAMETERS,
  keepDoubtful: Type.Optional(
    Type.Boolean({ description: 'If false, `keep` omits what a dry run lists as `doubtful`.' }),
  ),
  input: Type.Optional(Type.Integer({ minimum: 0, description: 'Like `base`, but the ID of an applied file.' })),
});
const InputBody = closed({
  file: InputFileSchema,
  document: Type.Unknown({ description: 'The content of the file.' }),
  merged: Type.Optional(Type.Unknown({ description: 'The new configuration, if it is not `document`.' })),
});
const HistoryQuery = closed(JOURNAL_PARAMETERS);
const tags = ['configuration'];

interface DocumentContext extends ConfigContext {
  readonly loadAppKeeper: () => Promise<KeepApps | undefined>;
}

export function configRoutes(app: FastifyInstance, context: DocumentContext): void {
  addRoute(
    app,
    'GET /v1/config',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: 'Get the configuration as JSON or YAML', querystring: GetQuery },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      void reply.header('etag', etag(host.revision)).header('vary', 'accept');
      const document = redactConfig(readConfig(host.state, clusterLevel(host.state)));
      const isShort = (request.query as { omitDefaults?: boolean }).omitDefaults === true;
      return sendDocument(request, reply, isShort ? (omitDefaults(ConfigSchema, document) as object) : document);
    },
  );
  addRoute(
    app,
    'GET /v1/config/schema',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: "Get a JSON Schema for editors, with the fields of the cluster's feature level" },
    },
    (_request, reply) => reply.type('application/json').send(schemaText(clusterLevel(context.host().state))),
  );
  addRoute(
    app,
    'PUT /v1/config',
    {
      config: { role: 'admin' },
      schema: {
        tags,
        summary: 'Replace the configuration; with `If-None-Match: *`, only if there is none',
        querystring: withGuardParameters(ReplaceQuery),
        body: validatedLater(ConfigSchema),
      },
      bodyLimit: DOCUMENT_MAX_BYTES,
    },
    (request, reply) => replace(context, request, reply, { document: request.body }),
  );
  addRoute(
    app,
    'POST /v1/config/inputs',
    {
      config: { role: 'admin' },
      schema: {
        tags,
        summary: 'Replace the configuration, and store the file as the base of its next merge',
        querystring: withGuardParameters(ReplaceQuery),
        body: InputBody,
      },
      bodyLimit: 2 * DOCUMENT_MAX_BYTES,
    },
    async (request, reply) => {
      await needLevel(context.host(), LEVEL_OF.storedInputs, 'stored inputs');
      if ((request.body as Replacement).file?.branch !== undefined)
        await needLevel(context.host(), LEVEL_OF.inputBranches, 'the branches of inputs');
      return replace(context, request, reply, request.body as Replacement);
    },
  );
  inputRoutes(app, context);
  historyRoutes(app, context);
  addRoute(
    app,
    'POST /v1/config/rollback',
    {
      config: { role: 'admin' },
      schema: {
        tags,
        summary: 'Restore an earlier revision',
        querystring: withGuardParameters(ConfigQuery),
        body: RollbackBody,
      },
    },
    (request, reply) => {
      const command = { type: 'config.rollback', ...(request.body as RollbackRequest) } as const;
      return write(context, request, reply, rollbackDraft(context.host(), command));
    },
  );
}

const schemaTexts = new Map<number, string>();

/** Deriving the schema is slow, and each open editor requests it after every change. */
function schemaText(level: number): string {
  return schemaTexts.getOrInsertComputed(level, () => JSON.stringify(editorSchema(schemaAt(ConfigSchema, level))));
}

type RollbackRequest = Pick<ConfigRollback, 'revision' | 'keep'>;

/**
 * Builds the rollback command. If a member does not support `keep` yet, the resulting document is sent instead, and the
 * history records a replacement.
 */
function rollbackDraft({ state }: ClusterHost, command: RollbackRequest & { readonly type: 'config.rollback' }): Draft {
  if (command.keep === undefined || clusterLevel(state) >= LEVEL_OF.rollbackKeep) return command;
  const document = readRollback(state, command);
  if (document === undefined) return { type: command.type, revision: command.revision };
  return { type: 'config.replace', document: compact(ConfigSchema, document) };
}

function historyRoutes(app: FastifyInstance, context: ConfigContext): void {
  addRoute(
    app,
    'GET /v1/config/history',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: 'List revisions, newest first', querystring: HistoryQuery },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const rows = filterRows(readHistory(host.state), request.query as JournalQuery);
      return list(host, request, rows.map(historyItem));
    },
  );
  addRoute(
    app,
    'GET /v1/config/history/:revision',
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

const NOT_STORED = {
  path: 'file',
  message:
    'the file is too large to store, or invalid without the merge, so the next merge cannot revert its edits. Save it again before you edit it',
};

interface Replacement {
  readonly document: unknown;
  readonly merged?: unknown;
  readonly file?: Input['file'];
}

/**
 * Only a plain `PUT` replaces the apps too. The command line of older versions cannot ask to keep them, and is recognized
 * by its missing `User-Agent`: `apply` sends YAML, and commands such as `expose` send an edit with `If-Match`.
 */
function replacesApps({ method, query, headers }: FastifyRequest): boolean {
  const isEdit = headers['if-match'] !== undefined && headers.accept === 'application/json';
  const isCommand = headers['user-agent'] === undefined && (isEdit || headers['content-type'] === 'application/yaml');
  return method === 'PUT' && (query as { keep?: string }).keep === undefined && !isCommand;
}

async function replace(
  context: DocumentContext,
  request: FastifyRequest,
  reply: FastifyReply,
  body: Replacement,
): Promise<WriteResult> {
  if (body.document === undefined || body.document === null)
    throw new FlotillaError('BAD_REQUEST', 'the body must be a configuration');
  const own = canonicalConfig(body.document);
  const given = body.merged ? canonicalConfig(body.merged) : own;
  const { keep, base, input: parent } = request.query as { keep?: string; base?: number; input?: number };
  const host = context.host();
  const { keyring } = context.sealing;
  const isReplacement = replacesApps(request);
  const keepApps = isReplacement ? undefined : await context.loadAppKeeper();
  // Both compare the document with the stored configuration, which must therefore be current.
  const hasApps = !isReplacement && (await context.loadAppGate()) !== undefined;
  if (keep !== undefined || hasApps || hasLargeBody(request)) await host.read('linearizable');
  const { state } = host;
  const send = async (document: unknown, isEqual: boolean, apps?: KeptApps): Promise<WriteResult> => {
    const { file } = body;
    const content = file && packInput(own, keyring);
    const input = file && content && { file, ...(parent !== undefined && { parent }), isEqual, ...content };
    const draft = {
      type: 'config.replace',
      document,
      ...(input && { input }),
      ...(apps && { ifApps: apps.ifApps }),
      isReplacement,
    } as const;
    const writing = write(context, request, reply, draft);
    const written = await (apps === undefined ? writing : withLocatedDetails(apps.locate, writing));
    if (content !== null || typeof written !== 'string') return written;
    const { warnings = [], ...rest } = JSON.parse(written) as { warnings?: unknown[] };
    return JSON.stringify({ ...rest, warnings: [...warnings, NOT_STORED] });
  };
  const withApps = (document: unknown) =>
    clusterLevel(state) >= LEVEL_OF.apps ? keepApps?.(state, document) : undefined;
  if (keep === undefined) {
    const apps = withApps(given);
    return send(apps?.document ?? given, given === own && !apps?.kept.length, apps);
  }
  const intent =
    parent === undefined ? intentOf(state, base, keyring) : intentSince(state, storedInput(state, parent), keyring);
  const { keepDoubtful = true, dryRun } = request.query as { keepDoubtful?: boolean; dryRun?: boolean };
  const keeping = { keep: keptValuesIn(keep), intent };
  const current = keepCurrent(
    state,
    given,
    keepDoubtful ? keeping : { ...keeping, intent: withoutDoubt(state, intent, keyring) },
  );
  const disputes = dryRun === true && disputedValues(state, given, keeping, keyring);
  const apps = withApps(current.document);
  const kept = [...current.kept, ...(apps?.kept ?? [])];
  const result = await send((apps ?? current).document, given === own && kept.length === 0, apps);
  return typeof result === 'string' ? result : { ...result, kept, ...disputes };
}

function write(
  context: ConfigContext,
  request: FastifyRequest,
  reply: FastifyReply,
  draft: Draft,
): Promise<WriteResult> {
  const host = context.host();
  const given = conditions(request, host, () => host.revision > 0);
  // The revision is 0 until there is a configuration, so `ifMatch: 0` means "create only".
  return submit(context, request, reply, {
    ...draft,
    ...given,
    ...(createsOnly(request) ? { ifMatch: 0 } : {}),
  } as Draft);
}

async function sendDocument(request: FastifyRequest, reply: FastifyReply, document: object): Promise<FastifyReply> {
  const accept = request.headers.accept ?? '';
  if (!/application\/(x-)?yaml|text\/yaml/i.test(accept)) return reply.send(document);
  const text = await toYaml(document);
  return reply.type('application/yaml; charset=utf-8').send(text);
}

function historyItem(row: HistoryRow): RevisionSummary {
  const { revision, previousRevision, timeMs, author, source, action, summary } = row;
  return { revision, previousRevision, at: timeMs, author, source, action, summary };
}
