/** API routes for listing, adding, removing and draining members, and for transferring leadership. */
import { FlotillaError, parseHostPort } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type, { type Static } from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import {
  callerOf,
  commit,
  conditions,
  ForceQuery,
  idParameter,
  list,
  originOf,
  WriteQuery,
} from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { JoinRequest } from '../../rpc/node-call.ts';
import { DRAIN_MAX_MS } from '../../state-machine/index.ts';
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

export function membershipRoutes(app: FastifyInstance, context: MembershipContext): void {
  memberRoutes(app, context);
  drainRoutes(app, context);
  routeGroup(app, context, 'cluster').add('POST /v1/leader/transfer', {
    summary: 'Transfer leadership',
    role: 'operator',
    body: TransferBody,
    async handle(request) {
      const { to } = (request.body ?? {}) as { to?: string };
      const id = await context.members.transferLeadership(to ?? null, callerOf(request));
      const { leader, term } = context.host().status();
      return { id, api: context.views.apiOf(leader), term };
    },
  });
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
  const routes = routeGroup(app, context, 'cluster');
  routes.read('GET /v1/members', {
    summary: 'List members',
    handle: async (host, request) => list(host, request, await context.views.polledMembers()),
  });
  routes.add('POST /v1/members', {
    summary: 'Add a node; it votes once it has caught up',
    body: JoinBody,
    handle(request) {
      const join = request.body as JoinRequest;
      for (const field of ['raft', 'api'] as const) assertValidAddress(field, join[field]);
      return context.members.join(join, originOf(request));
    },
  });
  routes.add('DELETE /v1/members/:id', {
    summary: 'Remove a member',
    params: IdParameters,
    querystring: ForceQuery,
    async handle(request) {
      const { id } = request.params as { id: string };
      const force = (request.query as { force?: boolean }).force === true;
      await context.members.remove(id, force, originOf(request), callerOf(request));
      return { id, removed: true, revision: context.host().revision };
    },
  });
}

function drainRoutes(app: FastifyInstance, context: MembershipContext): void {
  const routes = routeGroup(app, context, 'cluster');
  routes.read('GET /v1/members/:id/drain', {
    summary: 'Show the progress of a drain',
    params: IdParameters,
    handle(host, request) {
      const { id } = request.params as { id: string };
      const row = host.state.drains.get(id);
      if (row === undefined) throw new FlotillaError('NOT_FOUND', `${id} is not draining`);
      return drainView(row, host.state);
    },
  });
  routes.add('PUT /v1/members/:id/drain', {
    summary: 'Drain a node',
    role: 'operator',
    params: IdParameters,
    querystring: DrainQuery,
    body: DrainBody,
    async handle(request, reply) {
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
      const externalLog = host.status().store !== undefined;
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
  });
  routes.add('DELETE /v1/members/:id/drain', {
    summary: 'Return a node to service',
    role: 'operator',
    params: IdParameters,
    querystring: WriteQuery,
    handle(request, reply) {
      const { id } = request.params as { id: string };
      return commit(context, request, reply, {
        type: 'drain.cancel',
        id,
        ...conditions(request, context.host(), () => true),
      });
    },
  });
}
