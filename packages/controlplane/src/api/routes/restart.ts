/**
 * Routes to inspect, restart and stop a member. Requests for another node are forwarded on the caller's behalf, so an
 * operator needs access to only one node.
 */
import { type ApiResponse, FlotillaError, type NodeStatus } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../context.ts';
import { callerOf, ForceQuery, idParameter } from '../exchange.ts';
import { routeGroup } from '../route.ts';

const IdParameters = closed({ id: idParameter });

export function restartRoutes(app: FastifyInstance, context: ApiContext): void {
  routeGroup(app, context, 'cluster').add('GET /v1/members/:id/status', {
    summary: 'Status of a member',
    role: 'viewer',
    params: IdParameters,
    handle(request) {
      const { id } = request.params as { id: string };
      if (id === context.nodeId) return context.views.status();
      return context.callMember(id, {
        method: 'GET',
        path: '/v1/status',
        keepAlive: true,
        caller: callerOf(request),
      }) as Promise<NodeStatus>;
    },
  });
  for (const verb of ['restart', 'stop'] as const) endRoute(app, context, verb);
}

const SUMMARIES = {
  restart: 'Restart the threads of a drained node',
  stop: 'Stop a drained node',
} as const;

function endRoute(app: FastifyInstance, context: ApiContext, verb: keyof typeof SUMMARIES): void {
  routeGroup(app, context, 'cluster').add(`POST /v1/members/:id/${verb}`, {
    summary: SUMMARIES[verb],
    role: 'operator',
    params: IdParameters,
    querystring: ForceQuery,
    async handle(request, reply) {
      const { id } = request.params as { id: string };
      const force = (request.query as { force?: boolean }).force === true;
      if (id !== context.nodeId) {
        const path = `/v1/members/${id}/${verb}${force ? '?force=true' : ''}`;
        return context.callMember(id, { method: 'POST', path, caller: callerOf(request) }) as Promise<
          ApiResponse<'POST /v1/members/:id/stop'>
        >;
      }
      const phase = context.host().state.drains.get(id)?.phase;
      if (phase !== 'drained' && !force)
        throw new FlotillaError('CONFLICT', `${id} is ${phase ?? 'in service'}; its open requests would fail`, {
          hint: `Drain it first: flotilla drain ${id} --wait. To skip this check, use ?force=true.`,
        });
      const { startedAt } = context.views.status().node;
      // Send the response before stopping the threads.
      reply.raw.once('close', () => context.end(verb));
      return { id, accepted: true, startedAt };
    },
  });
}
