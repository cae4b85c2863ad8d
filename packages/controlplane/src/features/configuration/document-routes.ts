/** Routes for the whole configuration: get, replace, schema, applied files, history and rollback. */
import { FlotillaError, type RevisionSummary } from '@flotilla/shared';
import {
  closed,
  ConfigSchema,
  DOCUMENT_MAX_BYTES,
  documentWithPreviousDefaults,
  id,
  oneOf,
  schemaAt,
} from '@flotilla/shared/schema';
import { editorSchema, omitDefaults } from '@flotilla/shared/yaml';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { ConfigQuery, validatedLater, list, ReadQuery } from '../../api/exchange.ts';
import { filterRows, JOURNAL_PARAMETERS, type JournalQuery } from '../../api/journal-query.ts';
import { etag } from '../../api/revision.ts';
import { routeGroup } from '../../api/route.ts';
import { toYaml } from '../../api/yaml.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { type DocumentContext, replace, type Replacement, rollBack, type Rollback } from './document-writes.ts';
import { withGuardParameters } from './guard-query.ts';
import { KEEP_PARAMETERS, type ListedVersion } from './keep.ts';
import { storedInput, unpackInput } from './packed-input.ts';
import { readConfigAt } from './state/history.ts';
import { InputFileSchema } from './state/inputs.ts';
import { diffOfRevision } from './state/preview.ts';
import { readConfig, readHistory, redactConfig } from './state/reads.ts';

const RevisionParameters = closed({ revision: Type.Integer({ minimum: 0 }) });
const RollbackBody = closed({
  revision: Type.Integer({ minimum: 0 }),
  keep: Type.Optional(
    Type.Array(oneOf(['certificates', 'states', 'apps']), {
      maxItems: 3,
      description:
        'What keeps its current value: all `apps`, and with `exact` also `certificates` (including secrets) or the `states` of backends.',
    }),
  ),
  exact: Type.Optional(
    Type.Boolean({
      description:
        'If true, secrets, certificates and the states of backends (drained, in maintenance) are restored too. Otherwise they keep their current values, and a rollback that would change the maintenance of an app, or remove the newer login of a team, needs `changeApps`. So does every rollback that would delete an app, or undo the changes of several owners.',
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
  input: Type.Optional(Type.Integer({ minimum: 0, description: 'Like `base`, but the ID of an applied file.' })),
});
const InputBody = closed({
  file: InputFileSchema,
  document: Type.Unknown({ description: 'The content of the file.' }),
  merged: Type.Optional(Type.Unknown({ description: 'The new configuration, if it is not `document`.' })),
});
const InputsQuery = closed({
  ...ReadQuery.properties,
  id: Type.Optional(Type.Integer({ minimum: 0, description: 'Also return the content of this input.' })),
});
const OwnedQuery = closed({
  ...ReadQuery.properties,
  since: Type.Optional(
    Type.Integer({ minimum: 0, description: 'Include what apps have deleted after this revision.' }),
  ),
});
const HistoryQuery = closed({
  ...JOURNAL_PARAMETERS,
  app: Type.Optional(id('Only the versions of this app, which may have been deleted.')),
});

export function configRoutes(app: FastifyInstance, context: DocumentContext): void {
  const routes = routeGroup(app, context, 'configuration');
  routes.read('GET /v1/config', {
    summary: 'Get the configuration as JSON or YAML',
    querystring: GetQuery,
    handle(host, request, reply) {
      void reply.header('etag', etag(host.revision)).header('vary', 'accept');
      const document = redactConfig(readConfig(host.state, clusterLevel(host.state)));
      const isShort = (request.query as { omitDefaults?: boolean }).omitDefaults === true;
      const shown = isShort ? (omitDefaults(ConfigSchema, document) as object) : document;
      return sendDocument(request, reply, asFile(host.state, shown));
    },
  });
  routes.read('GET /v1/config/owned', {
    summary: 'List the parts of apps, which a cluster file leaves out',
    querystring: OwnedQuery,
    async handle({ state }, request) {
      const { since = Infinity } = request.query as { since?: number };
      return { apps: (await context.loadAppKeeper())?.ownedSince(state, since) ?? [] };
    },
  });
  routes.add('GET /v1/config/schema', {
    summary: "Get a JSON Schema for editors, with the fields of the cluster's feature level",
    role: 'viewer',
    querystring: null,
    handle: (_request, reply) => reply.type('application/json').send(schemaText(clusterLevel(context.host().state))),
  });
  routes.add('PUT /v1/config', {
    summary: 'Replace the configuration; with `If-None-Match: *`, only if there is none',
    querystring: withGuardParameters(ReplaceQuery),
    body: validatedLater(ConfigSchema),
    bodyLimit: DOCUMENT_MAX_BYTES,
    handle: (request, reply) => replace({ context, request, reply }, { document: request.body }),
  });
  routes.add('POST /v1/config/inputs', {
    summary: 'Replace the configuration, and store the file as the base of its next merge',
    querystring: withGuardParameters(ReplaceQuery),
    body: InputBody,
    bodyLimit: 2 * DOCUMENT_MAX_BYTES,
    handle: (request, reply) => replace({ context, request, reply }, request.body as Replacement),
  });
  routes.read('GET /v1/config/inputs', {
    summary: 'List the applied files, newest first',
    querystring: InputsQuery,
    handle({ state }, request) {
      const { id: wanted } = request.query as { id?: number };
      const rows = [...state.inputs.entries()].reverse();
      return {
        isSupported: true,
        storesBranches: true,
        inputs: rows.map(([, { id, file, result, isEqual, isUndone }]) => ({ id, file, result, isEqual, isUndone })),
        ...(wanted !== undefined && { config: asFile(state, unpackInput(storedInput(state, wanted))) }),
      };
    },
  });
  historyRoutes(app, context);
  routes.add('POST /v1/config/rollback', {
    summary: 'Restore an earlier revision',
    querystring: withGuardParameters(ConfigQuery),
    body: RollbackBody,
    handle: (request, reply) => rollBack({ context, request, reply }, request.body as Rollback),
  });
}

/**
 * Writes out the values that stored pools have from earlier defaults. Otherwise a client that reads the document, and
 * sends it back unchanged, would give those pools the current defaults.
 */
const asFile = <T>(state: ReadonlyState, document: T): T => documentWithPreviousDefaults(document, clusterLevel(state));

const schemaTexts = new Map<number, string>();

/** Deriving the schema is slow, and each open editor requests it after every change. */
function schemaText(level: number): string {
  return schemaTexts.getOrInsertComputed(level, () => JSON.stringify(editorSchema(schemaAt(ConfigSchema, level))));
}

function historyRoutes(app: FastifyInstance, context: DocumentContext): void {
  const routes = routeGroup(app, context, 'configuration');
  routes.read('GET /v1/config/history', {
    summary: 'List revisions, newest first',
    querystring: HistoryQuery,
    async handle(host, request) {
      const query = request.query as JournalQuery & { app?: string };
      const rows: ListedVersion[] =
        query.app === undefined
          ? readHistory(host.state)
          : ((await context.loadAppKeeper())?.historyOfApp(host.state, query.app) ?? []);
      return list(host, request, filterRows(rows, query).map(historyItem));
    },
  });
  routes.read('GET /v1/config/history/:revision', {
    summary: 'Get an earlier revision',
    params: RevisionParameters,
    handle(host, request, reply) {
      const { revision } = request.params as { revision: number };
      const row = host.state.history.get(String(revision));
      const config = readConfigAt(host.state, revision, clusterLevel(host.state));
      if (config === undefined)
        throw new FlotillaError('NOT_FOUND', `revision ${revision} is not stored`, {
          hint: 'GET /v1/config/history lists the stored revisions (the latest 1,000).',
        });
      void reply.header('etag', etag(revision));
      const diff = diffOfRevision(host.state, revision) ?? null;
      return {
        ...(row === undefined ? { revision } : historyItem(row)),
        diff,
        config: asFile(host.state, redactConfig(config)),
      };
    },
  });
}

async function sendDocument(request: FastifyRequest, reply: FastifyReply, document: object): Promise<FastifyReply> {
  const accept = request.headers.accept ?? '';
  if (!/application\/(x-)?yaml|text\/yaml/i.test(accept)) return reply.send(document);
  const text = await toYaml(document);
  return reply.type('application/yaml; charset=utf-8').send(text);
}

function historyItem(row: ListedVersion): RevisionSummary {
  const { revision, previousRevision, timeMs, author, source, action, summary, owners, isDiscarded } = row;
  const version = { ...(owners && { owners: [...owners] }), ...(isDiscarded === true && { isDiscarded }) };
  return { revision, previousRevision, at: timeMs, author, source, action, summary, ...version };
}
