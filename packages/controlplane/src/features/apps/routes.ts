/** The API routes of apps. Their handlers are loaded on demand, because many clusters have no apps. */
import { AppSchema } from '@flotilla/shared/apps';
import {
  CLIENT_NETWORKS_MAX_COUNT,
  closed,
  DOCUMENT_MAX_BYTES,
  DURATION_MAX_MS,
  oneOf,
  RESPONSE_BODY_MAX_CHARS,
  TEXT_MAX_CHARS,
} from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import Type from 'typebox';
import { ConfigQuery, fresh, idParameter, list, ReadQuery, validatedLater } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import { type ConfigContext, KEEP_PARAMETERS, withGuardParameters } from '../configuration/index.ts';
import type { NodePorts } from './client-ports.ts';
import type * as Handlers from './handlers.ts';
import type { Visitor } from './visits.ts';

/** More apps would not fit into one command of the log. */
const REQUEST_APPS_MAX_COUNT = 10_000;

const flag = (description: string) => Type.Optional(Type.Boolean({ description }));
const params = closed({ name: idParameter });
const tags = ['apps'];

const ChangeQuery = closed({
  ...ConfigQuery.properties,
  ifVersion: Type.Optional(
    Type.String({
      pattern: '^[0-9a-f]{32}$',
      description: 'Write only if the apps still have this `version`, from a dry run or a read.',
    }),
  ),
});
const ApplyQuery = withGuardParameters(
  closed({
    ...ChangeQuery.properties,
    edits: Type.Optional(
      oneOf(['merge', 'overwrite'], 'Whether to keep or discard changes that were made to the app by other means.'),
    ),
    takeOver: flag('Take hosts, addresses, pools and certificates from what is no app.'),
    exact: flag('Also reset the states of backends, maintenance and renewed certificates.'),
  }),
);
const AppsBody = closed({
  apps: Type.Array(Type.Unknown(), {
    maxItems: REQUEST_APPS_MAX_COUNT,
    description: 'Apps like the body of `PUT /v1/apps/{name}`.',
  }),
  config: Type.Optional(
    Type.Object(
      {},
      { additionalProperties: true, description: 'Replaces the rest of the configuration. Other apps stay.' },
    ),
  ),
});
const RollbackBody = closed({
  revision: Type.Optional(
    Type.Integer({ minimum: 0, description: 'By default, the previous version, or the last one of a deleted app.' }),
  ),
});
const MaintenanceBody = closed({
  body: Type.Optional(
    Type.String({
      maxLength: RESPONSE_BODY_MAX_CHARS,
      description: 'Replaces the built-in page. Needs the role `admin`.',
    }),
  ),
  contentType: Type.Optional(
    Type.String({ minLength: 1, maxLength: TEXT_MAX_CHARS, description: 'The media type of `body`.' }),
  ),
  retryAfterMs: Type.Optional(
    Type.Integer({ minimum: 0, maximum: DURATION_MAX_MS, description: 'The time in Retry-After. 0 omits the header.' }),
  ),
  except: Type.Optional(
    Type.Array(Type.String({ maxLength: 64 }), {
      maxItems: CLIENT_NETWORKS_MAX_COUNT,
      description: 'The networks whose clients still reach the app.',
    }),
  ),
});

/** Lets a client omit a body whose fields are all optional. */
async function defaultBody(request: FastifyRequest): Promise<void> {
  request.body ??= {};
}

export function appRoutes(app: FastifyInstance, context: ConfigContext, node: NodePorts & Visitor): void {
  readRoutes(app, context, node);
  writeRoutes(app, context, node);
}

function readRoutes(app: FastifyInstance, context: ConfigContext, node: NodePorts & Visitor): void {
  addRoute(
    app,
    'GET /v1/apps',
    { config: { role: 'viewer' }, schema: { tags, summary: 'List the apps', querystring: ReadQuery } },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const items =
        host.state.appClaims.size === 0 ? [] : await (await import('./views.ts')).listApps(host.state, node);
      return list(host, request, items);
    },
  );
  addRoute(
    app,
    'GET /v1/apps/:name',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: 'Get an app, its edits and its versions', params, querystring: ReadQuery },
    },
    async (request, reply) => {
      const { describeApp } = await import('./views.ts');
      return describeApp((await fresh(context, request, reply)).state, (request.params as { name: string }).name, node);
    },
  );
  addRoute(
    app,
    'GET /v1/apps/:name/visits',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: 'Connect to each host of an app as a client does', params, querystring: ReadQuery },
    },
    async (request, reply) => {
      const { visitHosts } = await import('./visits.ts');
      const host = await fresh(context, request, reply);
      return list(host, request, await visitHosts(host.state, (request.params as { name: string }).name, node));
    },
  );
}

function writeRoutes(app: FastifyInstance, context: ConfigContext, node: NodePorts): void {
  const handler = (name: keyof typeof Handlers) => async (request: FastifyRequest, reply: FastifyReply) =>
    (await import('./handlers.ts'))[name]({ context, request, reply, node });
  const [admin, operator] = [{ role: 'admin' }, { role: 'operator' }] as const;
  const body = validatedLater({ ...AppSchema, required: ['hosts'] });
  addRoute(
    app,
    'PUT /v1/apps/:name',
    {
      config: admin,
      schema: { tags, summary: 'Create an app, or make it equal to the body', params, querystring: ApplyQuery, body },
    },
    handler('putApp'),
  );
  const querystring = closed({ ...ApplyQuery.properties, ...KEEP_PARAMETERS });
  addRoute(
    app,
    'POST /v1/apps',
    {
      config: admin,
      schema: { tags, summary: 'Apply several apps in one revision', querystring, body: AppsBody },
      bodyLimit: DOCUMENT_MAX_BYTES,
    },
    handler('postApps'),
  );
  addRoute(
    app,
    'DELETE /v1/apps/:name',
    {
      config: admin,
      schema: {
        tags,
        summary: 'Delete an app and what only it uses',
        params,
        querystring: withGuardParameters(ChangeQuery),
      },
    },
    handler('deleteApp'),
  );
  addRoute(
    app,
    'POST /v1/apps/:name/rollback',
    {
      config: admin,
      schema: {
        tags,
        summary: 'Restore an earlier version of an app',
        params,
        querystring: ApplyQuery,
        body: RollbackBody,
      },
      preValidation: defaultBody,
    },
    handler('rollBackApp'),
  );
  const maintenance = { tags, params, querystring: withGuardParameters(ChangeQuery) };
  addRoute(
    app,
    'PUT /v1/apps/:name/maintenance',
    {
      config: operator,
      schema: { ...maintenance, summary: 'Respond to the requests of an app with 503', body: MaintenanceBody },
      preValidation: defaultBody,
    },
    handler('setMaintenance'),
  );
  addRoute(
    app,
    'DELETE /v1/apps/:name/maintenance',
    { config: operator, schema: { ...maintenance, summary: 'End the maintenance of an app' } },
    handler('setMaintenance'),
  );
}
