/** `GET /v1/discoveries`: the backends that pools have discovered through DNS. */
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { fresh, list, ReadQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import { discoveryViews } from './views.ts';

const tags = ['observation'];

export function discoveryRoutes(app: FastifyInstance, context: ApiContext): void {
  addRoute(
    app,
    'GET /v1/discoveries',
    {
      config: { role: 'viewer' },
      schema: {
        tags,
        summary: 'List the backends discovered by DNS. `fault` explains why they may be stale or incomplete',
        querystring: ReadQuery,
      },
    },
    async (request, reply) => {
      const host = await fresh(context, request, reply);
      return list(host, request, discoveryViews(host));
    },
  );
}
