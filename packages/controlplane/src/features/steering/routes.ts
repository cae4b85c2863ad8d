/** Steering: who holds which virtual address, and the word of a dead node's companion that its addresses are free. */
import { createHash, timingSafeEqual } from 'node:crypto';
import { FlotillaError } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { fresh, idParameter, NoQuery, ReadQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import { NO_OVERLAY } from './dns/endpoints.ts';
import { steeringStatus } from './status.ts';
import type { Steering } from './steering.ts';

export interface SteeringContext extends ApiContext {
  /** Undefined until the state is complete. */
  steering(): Steering | undefined;
}

const hex = (maxLength: number) => Type.String({ pattern: '^[0-9a-f]+$', maxLength });
const LeaveBody = closed({ node: idParameter, session: hex(64), secret: hex(128) });
const MemoryQuery = closed({
  service: Type.String({
    pattern: '^l_[A-Za-z0-9_]+$',
    maxLength: 256,
    description: 'A listener and a family of addresses.',
  }),
});
const tags = ['steering'];

export function steeringRoutes(app: FastifyInstance, context: SteeringContext): void {
  addRoute(
    app,
    'GET /v1/steering',
    {
      config: { role: 'viewer' },
      schema: {
        tags,
        summary: 'Show who holds which virtual address, the BGP sessions, and what DNS names answer with',
        querystring: ReadQuery,
      },
    },
    async (request, reply) => {
      const { state } = await fresh(context, request, reply);
      const steering = context.steering();
      const sessions = (steering?.status?.neighbors ?? []).map((neighbor) => ({ node: context.nodeId, ...neighbor }));
      return { ...steeringStatus(state, steering?.dns.overlay ?? NO_OVERLAY), sessions };
    },
  );
  addRoute(
    app,
    'GET /v1/steering/memory',
    {
      config: { role: 'viewer' },
      schema: {
        tags,
        summary: 'For the nodes: connections that the kernel remembers because backends changed',
        querystring: MemoryQuery,
      },
    },
    async (request) => {
      const { service } = request.query as { service: string };
      return { memory: await (context.steering()?.recall(service) ?? 'silent') };
    },
  );
  // Without a token: the secret, whose hash is in the replicated state, says who speaks. It frees nothing but that node's own addresses.
  addRoute(
    app,
    'POST /v1/steering/leave',
    {
      schema: {
        tags,
        summary: 'For the nodes: free the addresses of a node that died',
        querystring: NoQuery,
        body: LeaveBody,
      },
    },
    async (request) => {
      const { node, session, secret } = request.body as { node: string; session: string; secret: string };
      const host = context.host();
      const known = host.state.steerers.get(node);
      const hash = createHash('sha256').update(secret).digest();
      const expected = Buffer.from(known?.secretHash ?? '', 'hex');
      if (known?.session !== session || expected.length !== hash.length || !timingSafeEqual(expected, hash))
        throw new FlotillaError('FORBIDDEN', 'this is not the secret of that node');
      await host.proposeOwn({ type: 'steerer.leave', id: node, session });
      return { node, left: true };
    },
  );
}
