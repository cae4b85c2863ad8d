/**
 * The API routes of steering: its status, flow table sync, and the leave notification that the agent of a dead node
 * sends.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { type ApiResponse, FlotillaError, type OwnAddress } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { callerOf, idParameter } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Caller } from '../../rpc/delegated-call.ts';
import { NO_OVERLAY } from './dns/endpoints.ts';
import { FAILING_NODES_PATH } from './dns/failing-nodes.ts';
import { type Observations, observedPlacement } from './observed-holders.ts';
import { steeringStatus } from './status.ts';
import type { Steering } from './steering.ts';

export interface SteeringContext extends ApiContext {
  /** Returns undefined until the node has loaded its state. */
  steering(): Steering | undefined;
}

const hex = (maxLength: number) => Type.String({ pattern: '^[0-9a-f]+$', maxLength });
const LeaveBody = closed({ node: idParameter, session: hex(64), secret: hex(128) });
const FlowTableQuery = closed({
  service: Type.String({
    pattern: '^l_[A-Za-z0-9_]+$',
    maxLength: 256,
    description: 'Identifies a listener and an IP family.',
  }),
});
const OWN_PATH = '/v1/steering/own';
const OWN_TIMEOUT_MS = 1_000;

export function steeringRoutes(app: FastifyInstance, context: SteeringContext): void {
  const routes = routeGroup(app, context, 'steering');
  routes.read('GET /v1/steering', {
    summary: 'Show the holders of virtual addresses, the BGP sessions and the current DNS answers',
    async handle({ state }, request) {
      const steering = context.steering();
      const sessions = (steering?.status?.neighbors ?? []).map((neighbor) => ({ node: context.nodeId, ...neighbor }));
      const status = { ...steeringStatus(state, steering?.dns.overlay ?? NO_OVERLAY), sessions };
      if (status.addresses.length === 0 || !context.views.ready().stale) return status;
      const observations = await observeAddresses(context, callerOf(request));
      const addresses = status.addresses.map((stored) => observedPlacement(stored, observations));
      return { ...status, addresses, isObserved: true };
    },
  });
  routes.add('GET /v1/steering/own', {
    summary: "Internal: get the virtual addresses on this node's machine",
    role: 'viewer',
    handle: () => ({ items: ownAddresses(context) }),
  });
  routes.add('GET /v1/steering/memory', {
    summary: 'Internal: get the flow table, the connections that the kernel tracks because backends changed',
    role: 'viewer',
    querystring: FlowTableQuery,
    async handle(request) {
      const { service } = request.query as { service: string };
      return { memory: await (context.steering()?.flowTable(service) ?? 'silent') };
    },
  });
  // The route is for peers only, so it is not part of the OpenAPI document.
  app.get(FAILING_NODES_PATH, { config: { role: 'viewer' }, schema: { hide: true } }, () => {
    const steering = context.steering();
    if (steering === undefined) throw new FlotillaError('CONFLICT', 'this node has not loaded its state yet');
    return { items: steering.dns.failingNodes() };
  });
  // This route needs no API token. The caller authenticates with a secret whose hash is in the replicated state, and
  // can release only that node's addresses.
  routes.add('POST /v1/steering/leave', {
    summary: 'Internal: release the addresses of a dead node',
    role: 'public',
    body: LeaveBody,
    async handle(request) {
      const { node, session, secret } = request.body as { node: string; session: string; secret: string };
      const host = context.host();
      const known = host.state.steerers.get(node);
      const hash = createHash('sha256').update(secret).digest();
      const expected = Buffer.from(known?.secretHash ?? '', 'hex');
      if (known?.session !== session || expected.length !== hash.length || !timingSafeEqual(expected, hash))
        throw new FlotillaError('FORBIDDEN', 'invalid session or secret for this node');
      await host.proposeOwn({ type: 'steerer.leave', id: node, session });
      return { node, left: true };
    },
  });
}

function ownAddresses(context: SteeringContext): OwnAddress[] {
  const addresses = context.steering()?.status?.addresses ?? [];
  return addresses.map(({ name, held, foreign, interface: device }) => ({ name, held, foreign, interface: device }));
}

/** Queries all members for the addresses that are on their machines. */
export async function observeAddresses(context: SteeringContext, caller: Caller): Promise<Observations> {
  const { nodeId } = context;
  const members = await context.views.polledMembers();
  const call = { method: 'GET', path: OWN_PATH, caller, timeoutMs: OWN_TIMEOUT_MS } as const;
  const query = async (id: string): Promise<[string, readonly OwnAddress[]][]> => {
    // A peer that does not respond, or whose version lacks the route, is reported as unknown.
    const response = await context.callMember(id, { ...call, keepAlive: true }).catch(() => null);
    return response === null ? [] : [[id, (response as ApiResponse<'GET /v1/steering/own'>).items]];
  };
  const peers = await Promise.all(members.filter(({ id }) => id !== nodeId).map(({ id }) => query(id)));
  const reports = new Map([[nodeId, ownAddresses(context)], ...peers.flat()]);
  return { nodeId, members, reports, hasStore: context.host().status().store !== undefined };
}
