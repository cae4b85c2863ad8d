/**
 * Routes that trace requests by client, path or request id on all nodes for a few minutes. Traces must work without a
 * quorum, so they are not replicated: the receiving node queries its peers.
 */
import { randomBytes } from 'node:crypto';
import { type ApiResponse, FlotillaError, type Trace, type TracedRequest } from '@flotilla/shared';
import { closed, isCidr } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fanOut, type PeerResult } from '../../api/fan-out.ts';
import { routeGroup } from '../../api/route.ts';
import { matchesAny, outOfScope } from '../tokens/index.ts';
import { APPS_FIELD } from './apps-field.ts';
import { TRACE_DEFAULT_SECONDS, TRACE_MAX_SECONDS } from './limits.ts';
import type { TraceStore, TraceTerms } from './trace-store.ts';

export interface TraceContext extends ApiContext {
  readonly traces: TraceStore;
}

const ID_BYTES = 4;
const traceId = Type.String({ pattern: '^[0-9a-f]{8}$' });
const IdParameters = closed({ id: traceId });
const here = Type.Optional(Type.Boolean({ description: 'Only this node; for calls between nodes.' }));
const HereQuery = closed({ here });
const ReadQuery = closed({
  here,
  after: Type.Optional(
    Type.String({
      maxLength: 4_096,
      pattern: '^[a-z0-9-]+:\\d{1,15}(,[a-z0-9-]+:\\d{1,15})*$',
      description: 'The last `number` already received from each node, such as `n1:12,n2:7`.',
    }),
  ),
});
const text = (maxLength: number, description: string) =>
  Type.Optional(Type.Union([Type.String({ minLength: 1, maxLength, description }), Type.Null()]));
const StartBody = closed({
  id: Type.Optional(traceId),
  client: text(64, 'Address or network of clients, such as 203.0.113.7 or 2001:db8::/64.'),
  path: text(1_024, 'Path prefix.'),
  requestId: text(128, '`X-Request-Id` as the client or a trusted proxy sends it.'),
  apps: APPS_FIELD,
  seconds: Type.Optional(
    Type.Integer({ minimum: 1, maximum: TRACE_MAX_SECONDS, description: `Default: ${TRACE_DEFAULT_SECONDS}.` }),
  ),
});

export function traceRoutes(app: FastifyInstance, context: TraceContext): void {
  const routes = routeGroup(app, context, 'observation');
  routes.add('POST /v1/traces', {
    summary: 'Start tracing requests on all nodes',
    role: 'operator',
    querystring: HereQuery,
    body: StartBody,
    async handle(request) {
      const terms = parseTerms(request.body as Partial<TraceTerms>);
      const call = { method: 'POST', path: '/v1/traces?here=true', body: terms } as const;
      const own = context.traces.start(terms);
      return { ...own, nodes: nodesOf(await callPeers(context, request, call)) };
    },
  });
  routes.add('GET /v1/traces', {
    summary: 'List the traces on this node',
    role: 'operator',
    handle: (request) => ({ items: context.traces.list().filter((trace) => maySee(request, trace)) }),
  });
  routes.add('GET /v1/traces/:id', {
    summary: 'Show the requests of a trace, from all nodes',
    role: 'operator',
    params: IdParameters,
    querystring: ReadQuery,
    handle: (request) => read(context, request),
  });
  routes.add('POST /v1/traces/:id/end', {
    summary: 'End a trace; its recorded requests are kept',
    role: 'operator',
    params: IdParameters,
    querystring: HereQuery,
    async handle(request) {
      const { id } = request.params as { id: string };
      if (request.caller?.scope !== undefined) await read(context, request);
      const results = await callPeers(context, request, { method: 'POST', path: `/v1/traces/${id}/end?here=true` });
      return { ...context.traces.end(id), nodes: nodesOf(results) };
    },
  });
}

function parseTerms(given: Partial<TraceTerms>): TraceTerms {
  const { client = null, requestId = null, seconds = TRACE_DEFAULT_SECONDS, apps } = given;
  // A trace of apps without another filter covers all their paths.
  const path = given.path ?? (apps !== undefined && client === null && requestId === null ? '/' : null);
  if (client === null && path === null && requestId === null)
    throw new FlotillaError('BAD_REQUEST', 'specify an app, a client, a path or a request id to trace');
  if (client !== null && !isCidr(client))
    throw new FlotillaError('BAD_REQUEST', `client: "${client}" is not an IP address or network`);
  return {
    id: given.id ?? randomBytes(ID_BYTES).toString('hex'),
    client,
    path,
    requestId,
    seconds,
    ...(apps && { apps }),
  };
}

function maySee({ caller }: FastifyRequest, { apps }: Trace): boolean {
  const scope = caller?.scope;
  return scope === undefined || apps?.split(',').every((app) => matchesAny(scope.apps, app)) === true;
}

type Reading = Trace & { readonly items: readonly TracedRequest[] };

async function read(context: TraceContext, request: FastifyRequest): Promise<ApiResponse<'GET /v1/traces/:id'>> {
  const { id } = request.params as { id: string };
  const { after = '' } = request.query as { after?: string };
  const known = after === '' ? '' : `&after=${encodeURIComponent(after)}`;
  const number = Number(
    after
      .split(',')
      .find((part) => part.startsWith(`${context.nodeId}:`))
      ?.split(':')[1] ?? 0,
  );
  const results = await callPeers<Reading>(context, request, {
    method: 'GET',
    path: `/v1/traces/${id}?here=true${known}`,
  });
  const found = results.flatMap(({ response }) => response ?? []);
  // This node may have lost the trace in a restart. In that case, use the copies of its peers.
  const isHere = context.traces.list().some((trace) => trace.id === id);
  const all = isHere || found.length === 0 ? [context.traces.read(id, number), ...found] : found;
  const [first] = all as [Reading];
  if (!all.every((trace) => maySee(request, trace)))
    throw outOfScope(`trace ${id} is not limited to the apps of this token`);
  const sum = (of: (reading: Reading) => number): number => all.reduce((total, reading) => total + of(reading), 0);
  return {
    ...first,
    active: all.some(({ active }) => active),
    count: sum(({ count }) => count),
    skipped: sum(({ skipped }) => skipped),
    items: all.flatMap(({ items }) => items).sort((a, b) => (a.time < b.time ? -1 : Number(a.time > b.time))),
    nodes: nodesOf(results),
  };
}

/** Forwards the call to all peers, unless it came from a peer (`here=true`). */
async function callPeers<T = object>(
  context: TraceContext,
  request: FastifyRequest,
  call: { readonly method: 'GET' | 'POST'; readonly path: string; readonly body?: object },
): Promise<readonly PeerResult<T>[]> {
  return (request.query as { here?: boolean }).here === true ? [] : fanOut<T>(context, request, call);
}

const nodesOf = (results: readonly PeerResult<unknown>[]) => results.map(({ id, error }) => ({ id, error }));
