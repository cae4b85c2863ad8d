/** API routes for listing, adding, removing and draining members, and for transferring leadership. */
import { FlotillaError, LEVEL_OF, parseHostPort } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type, { type Static } from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import {
  callerOf,
  commit,
  conditions,
  ForceQuery,
  fresh,
  idParameter,
  list,
  NoQuery,
  originOf,
  ReadQuery,
  WriteQuery,
} from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import type { JoinRequest } from '../../rpc/node-call.ts';
import { clusterLevel, DRAIN_MAX_MS } from '../../state-machine/index.ts';
import { drainView } from '../../views/status.ts';
import { DRAIN_PROPAGATION_MAX_MS } from './limits.ts';
import { drainVoters } from './liveness-probe.ts';
import type { MemberChanges } from './member-changes.ts';

export interface MembershipContext extends ApiContext {
  readonly members: MemberChanges;
}

const IdParameters = closed({ id: idParameter });
const address = Type.String({ minLength: 3, maxLength: 280, pattern: '^[^\\s/]+:\\d{1,5}$', description: 'HOST:PORT' });
const JoinBody = closed({
  id: idParameter,
  raft: address,
  api: address,
  replica: Type.Optional(Type.String({ pattern: '^[a-z0-9][a-z0-9-]{0,62}#[0-9a-f]{4,64}$' })),
  version: Type.Optional(Type.String({ maxLength: 64 })),
  featureLevel: Type.Optional(Type.Integer({ minimum: 1, maximum: 1_000_000 })),
  clusterName: Type.Optional(idParameter),
});
const DrainBody = Type.Union([
  Type.Null(),
  closed({
    deadlineMs: Type.Optional(Type.Integer({ minimum: 0, maximum: DRAIN_MAX_MS })),
    propagationMs: Type.Optional(Type.Integer({ minimum: 0, maximum: DRAIN_PROPAGATION_MAX_MS })),
    reason: Type.Optional(Type.String({ maxLength: 200 })),
  }),
]);
const TransferBody = Type.Union([Type.Null(), closed({ to: Type.Optional(idParameter) })]);
const DrainQuery = closed({ ...WriteQuery.properties, ...ForceQuery.properties });
const tags = ['cluster'];

export function membershipRoutes(app: FastifyInstance, context: MembershipContext): void {
  memberRoutes(app, context);
  drainRoutes(app, context);
  addRoute(
    app,
    'POST /v1/leader/transfer',
    {
      config: { role: 'operator' },
      schema: { tags, summary: 'Transfer leadership', querystring: NoQuery, body: TransferBody },
    },
    async (request) => {
      const { to } = (request.body ?? {}) as { to?: string };
      const id = await context.members.transferLeadership(to ?? null, callerOf(request));
      const { leader, term } = context.host().status();
      return { id, api: context.views.apiOf(leader), term };
    },
  );
}

/** Throws BAD_REQUEST for an invalid address, which every node would otherwise try to connect to. */
function assertValidAddress(field: string, text: string): void {
  const { port } = parseHostPort(text) ?? { port: 0 };
  if (port === 0 || !URL.canParse(`http://${text}/`) || /[?#@\\]/.test(text))
    throw new FlotillaError('BAD_REQUEST', `${field}: "${text}" is not a valid address`, {
      hint: 'Use HOST:PORT (for IPv6: [::1]:7500) with a port from 1 to 65535.',
    });
}

function memberRoutes(app: FastifyInstance, context: MembershipContext): void {
  addRoute(
    app,
    'GET /v1/members',
    { config: { role: 'viewer' }, schema: { tags, summary: 'List members', querystring: ReadQuery } },
    async (request, reply) => list(await fresh(context, request, reply), request, await context.views.polledMembers()),
  );
  addRoute(
    app,
    'POST /v1/members',
    {
      config: { role: 'admin' },
      schema: { tags, summary: 'Add a node; it votes once it has caught up', querystring: NoQuery, body: JoinBody },
    },
    (request) => {
      const join = request.body as JoinRequest;
      for (const field of ['raft', 'api'] as const) assertValidAddress(field, join[field]);
      return context.members.join(join, originOf(request));
    },
  );
  addRoute(
    app,
    'DELETE /v1/members/:id',
    {
      config: { role: 'admin' },
      schema: { tags, summary: 'Remove a member', params: IdParameters, querystring: ForceQuery },
    },
    async (request) => {
      const { id } = request.params as { id: string };
      const force = (request.query as { force?: boolean }).force === true;
      await context.members.remove(id, force, originOf(request), callerOf(request));
      return { id, removed: true, revision: context.host().revision };
    },
  );
}

function drainRoutes(app: FastifyInstance, context: MembershipContext): void {
  addRoute(
    app,
    'GET /v1/members/:id/drain',
    {
      config: { role: 'viewer' },
      schema: { tags, summary: 'Show the progress of a drain', params: IdParameters, querystring: ReadQuery },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      const { id } = request.params as { id: string };
      const row = host.state.drains.get(id);
      if (row === undefined) throw new FlotillaError('NOT_FOUND', `${id} is not draining`);
      return drainView(row, host.state);
    },
  );
  addRoute(
    app,
    'PUT /v1/members/:id/drain',
    {
      config: { role: 'operator' },
      schema: {
        tags,
        summary: 'Drain a node',
        params: IdParameters,
        querystring: DrainQuery,
        body: DrainBody,
      },
    },
    async (request, reply) => {
      const host = context.host();
      const { id } = request.params as { id: string };
      const { deadlineMs, propagationMs, reason } = (request.body as Static<typeof DrainBody>) ?? {};
      const { force = false, dryRun = false } = request.query as { force?: boolean; dryRun?: boolean };
      if (!force) await context.members.assertSafeDrain(id, callerOf(request));
      if (dryRun && !force) {
        const { revision, state } = host;
        if (!state.members.has(id)) throw new FlotillaError('NOT_FOUND', `${id} is not a member`);
        return { revision, changed: false, created: false, replayed: false, index: state.meta.index };
      }
      const externalLog = host.status().store !== undefined && clusterLevel(host.state) >= LEVEL_OF.externalLogDrain;
      return commit(context, request, reply, {
        type: 'drain.set',
        id,
        force,
        ...(externalLog ? { externalLog } : {}),
        ...drainVoters(host),
        ...(deadlineMs === undefined ? {} : { deadlineMs }),
        ...(propagationMs === undefined ? {} : { propagationMs }),
        ...(reason === undefined ? {} : { reason }),
        ...conditions(request, host, () => true),
      });
    },
  );
  addRoute(
    app,
    'DELETE /v1/members/:id/drain',
    {
      config: { role: 'operator' },
      schema: { tags, summary: 'Return a node to service', params: IdParameters, querystring: WriteQuery },
    },
    (request, reply) => {
      const { id } = request.params as { id: string };
      return commit(context, request, reply, {
        type: 'drain.cancel',
        id,
        ...conditions(request, context.host(), () => true),
      });
    },
  );
}
