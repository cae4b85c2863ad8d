/**
 * GET, PUT, PATCH and DELETE routes for individual listeners, routes, pools, backends, certificates and secrets. All
 * kinds share the same handlers, and the state machine validates the resources.
 */
import { type ApiResponse, FlotillaError, isObject, KIND_OF, LIST_NAMES } from '@flotilla/shared';
import {
  BackendPatchSchema,
  BackendSchema,
  checkShape,
  closed,
  complete,
  ErrorCollector,
  id,
  RouteSchema,
  schemaAt,
} from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import Type, { type TSchema } from 'typebox';
import {
  commit,
  conditions,
  ConfigQuery,
  createsOnly,
  idParameter,
  validatedLater,
  list as listed,
  type WriteParameters,
  WriteQuery,
} from '../../api/exchange.ts';
import { etag } from '../../api/revision.ts';
import { routeGroup } from '../../api/route.ts';
import type { Draft } from '../../host/cluster-host.ts';
import { clusterLevel, type ReadonlyState } from '../../state-machine/index.ts';
import { confirmState } from './backend-state.ts';
import { canonicalResource } from './canonical.ts';
import { defaultsLevel } from './current-defaults.ts';
import { type GuardParameters, hasGuardParameters, withGuardParameters } from './guard-query.ts';
import { servedItems, withoutProvided } from './served-items.ts';
import type { ResourceRef } from './state/commands.ts';
import { backendIds } from './state/found-backends.ts';
import { KINDS } from './state/kinds.ts';
import { poolWithDefaults } from './state/pool-defaults.ts';
import { readBackend, servedNames } from './state/reads.ts';
import { nameOf, resourceVersion, VERSION_PATTERN } from './state/resource-version.ts';
import { ambiguousKey, ROUTE_KEY_MAX_CHARS, routesWithKey } from './state/route-keys.ts';
import { type ConfigContext, submit, type WriteResult } from './submit.ts';

type ResourcePath =
  | `/v1/${(typeof LIST_NAMES)[number]}/:name`
  | '/v1/pools/:pool/backends/:name'
  | '/v1/listeners/:listener/routes/:name';

const routeKey = (description: string) =>
  Type.String({ pattern: '^[!-~]+$', maxLength: ROUTE_KEY_MAX_CHARS, description });
const before = Type.Optional(routeKey('Put the route before this one.'));
const RouteParameters = closed({ listener: idParameter, name: routeKey('Its name, or its host if it has no name.') });
const NameParameters = closed({ name: idParameter });
const BackendParameters = closed({ pool: idParameter, name: idParameter });
const ifVersion = Type.Optional(
  Type.String({
    pattern: VERSION_PATTERN,
    description:
      'Write only if the resource still has this `X-Flotilla-Resource-Version`. Other resources may have changed.',
  }),
);

const OWNERSHIP_PARAMETERS = {
  app: Type.Optional(id('The app that is to own it. By default, the owner stays.')),
  allow: Type.Optional(
    Type.String({
      pattern: '^[a-z0-9][a-z0-9-]{0,62}(,[a-z0-9][a-z0-9-]{0,62}){0,99}$',
      description: 'Further apps that may use it, separated by commas.',
    }),
  ),
};

export function resourceRoutes(app: FastifyInstance, context: ConfigContext): void {
  const routes = routeGroup(app, context, 'configuration');
  for (const list of LIST_NAMES) {
    const kind = KIND_OF[list];
    const path = `/v1/${list}` as const;
    routes.read(`GET ${path}`, {
      summary: `List ${list}`,
      handle(host, request, reply) {
        void reply.header('etag', etag(host.revision));
        const items = servedItems(host.state, list, servedNames(host.state, list));
        return listed(host, request, items) as ApiResponse<`GET ${typeof path}`>;
      },
    });
    itemRoutes(app, context, {
      kind,
      path: `${path}/:name`,
      parameters: NameParameters,
      schema: KINDS[list].schema,
      read: (state, { name }) => servedItems(state, list, [name])[0],
    });
  }
  itemRoutes(app, context, {
    kind: 'route',
    path: '/v1/listeners/:listener/routes/:name',
    parameters: RouteParameters,
    schema: RouteSchema,
    read(state, ref, level) {
      const [route, second] = routesWithKey(state, ref);
      if (second !== undefined) throw new FlotillaError('CONFLICT', ambiguousKey(state, ref));
      return route && complete(schemaAt(RouteSchema, level), route);
    },
  });
  routes.read('GET /v1/pools/:name/backends', {
    summary: 'List the backends of a pool, including discovered and provided ones',
    params: NameParameters,
    handle(host, request, reply) {
      const { name } = request.params as { name: string };
      const level = clusterLevel(host.state);
      const pool = host.state.pools.get(name);
      if (pool === undefined) throw notFound({ kind: 'pool', name });
      void reply.header('etag', etag(host.revision));
      const backends = backendIds(host.state, pool).flatMap((each) => readBackend(host.state, name, each, level) ?? []);
      return listed(host, request, backends);
    },
  });
  itemRoutes(app, context, {
    kind: 'backend',
    path: '/v1/pools/:pool/backends/:name',
    parameters: BackendParameters,
    schema: BackendSchema,
    read: (state, { pool, name }, level) => readBackend(state, pool ?? '', name, level),
  });
}

interface ResourceRoute {
  readonly kind: ResourceRef['kind'];
  readonly path: ResourcePath;
  readonly parameters: TSchema;
  readonly schema: TSchema;
  /** Omits the fields above the cluster's feature `level`, because the result may be written back through a node of the previous release. */
  readonly read: (
    state: ReadonlyState,
    ref: ResourceRef,
    level: number,
  ) => ApiResponse<`GET ${ResourcePath}`> | undefined;
}

function itemRoutes(app: FastifyInstance, context: ConfigContext, route: ResourceRoute): void {
  const routes = routeGroup(app, context, 'configuration');
  const { path, kind, parameters: params, read } = route;
  const isConfidential = kind === 'certificate' || kind === 'secret';
  const { properties } = isConfidential ? WriteQuery : ConfigQuery;
  const write = { params, querystring: withGuardParameters(closed({ ...properties, ifVersion })) };
  routes.read(`GET ${path}`, {
    params,
    summary: `Get a ${kind}`,
    handle(host, request, reply) {
      const ref = refOf(kind, request);
      const found = read(host.state, ref, clusterLevel(host.state));
      if (found === undefined) throw notFound(ref);
      void reply.header('etag', etag(host.revision));
      // The version is a hash, with which a viewer could test guesses of a secret that is stored unencrypted.
      if (!isConfidential || request.caller?.role === 'admin')
        void reply.header('x-flotilla-resource-version', resourceVersion(host.state, ref));
      return found;
    },
  });
  routes.add(`PUT ${path}`, {
    ...write,
    querystring: withGuardParameters(
      closed({
        ...properties,
        ifVersion,
        ...(kind === 'route' && { before }),
        ...(isConfidential && OWNERSHIP_PARAMETERS),
      }),
    ),
    summary: `Create or replace a ${kind}; with \`If-None-Match: *\`, only create`,
    body: validatedLater(route.schema),
    handle: (request, reply) =>
      changeWithBody(context, route, { request, reply }, (ref, body) =>
        putDraft(context.host().state, ref, request, body),
      ),
  });
  routes.add(`PATCH ${path}`, {
    role: kind === 'backend' ? 'operator' : 'admin',
    ...write,
    summary: `Change a ${kind} (JSON merge patch)`,
    body: validatedLater(route.schema),
    handle: (request, reply) =>
      changeWithBody(context, route, { request, reply }, (ref, body) => patchDraft(ref, request, body)),
  });
  routes.add(`DELETE ${path}`, {
    ...write,
    summary: `Delete a ${kind}`,
    handle: (request, reply) =>
      change(context, route, { request, reply }, (ref) => ({ type: 'resource.delete', ...ref })),
  });
}

interface Exchange {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
}

type Body = Readonly<Record<string, unknown>>;

function changeWithBody(
  context: ConfigContext,
  route: ResourceRoute,
  exchange: Exchange,
  draft: (ref: ResourceRef, body: Body) => Draft,
): Promise<WriteResult> {
  const { request } = exchange;
  const body = route.kind === 'listener' ? withoutProvided(objectBody(request)) : objectBody(request);
  // Fast path: a number has no other spelling to convert.
  if (route.kind === 'backend' && Number.isInteger(body['weight']) && Object.keys(body).length === 1)
    return change(context, route, exchange, (ref) => draft(ref, body));
  const write = (usesTls: boolean): Promise<WriteResult> =>
    change(context, route, exchange, (ref) => draft(ref, canonicalResource(route.schema, body, usesTls))).then(
      (result) => (route.kind === 'backend' && 'state' in body ? confirmState(context, request, result) : result),
    );
  const keepsPool = route.kind === 'backend' || (route.kind === 'pool' && request.method === 'PATCH');
  const addresses = keepsPool ? (body['address'] ?? body['backends']) : undefined;
  if (addresses === undefined || !JSON.stringify(addresses).includes('://')) return write(false);
  // The scheme of a backend's URL must agree with the stored pool, which may just have changed through another node.
  const host = context.host();
  const ref = refOf(route.kind, request);
  return host.read('linearizable').then(() => {
    const name = ref.pool ?? ref.name;
    const pool = host.state.pools.get(name);
    if (pool === undefined) throw notFound({ kind: 'pool', name });
    return write(pool.upstream.tls !== null);
  });
}

function change(
  context: ConfigContext,
  route: ResourceRoute,
  { request, reply }: Exchange,
  draft: (ref: ResourceRef) => Draft,
): Promise<WriteResult> {
  const host = context.host();
  const ref = refOf(route.kind, request);
  const exists = (): boolean => route.read(host.state, ref, clusterLevel(host.state)) !== undefined;
  // The state machine evaluates the condition, so only one of several concurrent creators succeeds.
  const absent = createsOnly(request) ? { ifAbsent: true } : {};
  const full = { ...draft(ref), ...absent, ...conditions(request, host, exists) } as Draft;
  const { ifVersion: version } = request.query as { readonly ifVersion?: string };
  if (version !== undefined)
    return submitVersioned(context, { request, reply }, { ...full, ifVersion: version } as Draft);
  // Fast path: the command for weight and state has no content to check.
  if (full.type === 'backend.set' && (request.query as WriteParameters).dryRun !== true)
    return commit(context, request, reply, full);
  return submit(context, request, reply, full);
}

async function submitVersioned(
  context: ConfigContext,
  { request, reply }: Exchange,
  draft: Draft,
): Promise<WriteResult> {
  const host = context.host();
  // A dry run uses the state of this node, which may be behind the node that reported the version.
  if ((request.query as WriteParameters).dryRun === true) await host.read('linearizable');
  return submit(context, request, reply, draft);
}

function putDraft(state: ReadonlyState, ref: ResourceRef, request: FastifyRequest, body: Body): Draft {
  const value = ref.kind === 'pool' ? poolWithDefaults(state, ref.name, body, defaultsLevel(state)) : body;
  const { app, allow } = request.query as { readonly app?: string; readonly allow?: string };
  const ownership = { ...(app && { app }), ...(allow && { allow: allow.split(',') }) };
  return { type: 'resource.put', ...ref, value, ...((app ?? allow) !== undefined && { ownership }) };
}

/**
 * Builds the command for a PATCH. Weight and state changes use a smaller command, which is the most frequent one and
 * the only one allowed for operators.
 */
function patchDraft(ref: ResourceRef, request: FastifyRequest, body: Body): Draft {
  const { name, pool = '' } = ref;
  if (ref.kind === 'backend' && isWeightOrStateOnly(body) && !hasGuardParameters(request.query as GuardParameters)) {
    checkWeightAndState(body);
    return { type: 'backend.set', pool, id: name, ...body } as Draft;
  }
  if (request.caller?.role !== 'admin')
    throw new FlotillaError('FORBIDDEN', 'the role operator can change only weight and state, and without a guard');
  return { type: 'resource.patch', ...ref, patch: body };
}

function isWeightOrStateOnly(body: Body): boolean {
  for (const field in body) {
    if (body[field] === null || (field !== 'weight' && field !== 'state')) return false;
  }
  return true;
}

/** Validates weight and state with the rules for a whole document, so that the errors are the same. */
function checkWeightAndState(body: Body): void {
  const errors = new ErrorCollector();
  checkShape(BackendPatchSchema, body, errors);
  if (errors.any) throw new FlotillaError('INVALID_CONFIG', 'weight or state is not valid', { details: errors.all() });
}

function objectBody(request: FastifyRequest): Body {
  const { body } = request;
  if (!isObject(body)) throw new FlotillaError('BAD_REQUEST', 'the body must be an object');
  return body;
}

function refOf(kind: ResourceRef['kind'], request: FastifyRequest): ResourceRef {
  const { name, pool, listener } = request.params as Omit<ResourceRef, 'kind'>;
  const { before: next } = request.query as Pick<ResourceRef, 'before'>;
  if (listener !== undefined) return { kind, name, listener, ...(next !== undefined && { before: next }) };
  return pool === undefined ? { kind, name } : { kind, name, pool };
}

function notFound(ref: ResourceRef): FlotillaError {
  return new FlotillaError('NOT_FOUND', `there is no ${nameOf(ref)}`);
}
