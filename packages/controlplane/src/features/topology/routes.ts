/** `GET /v1/topology`. */
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../../api/context.ts';
import { fresh, hasCurrentCopy, ReadQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import { type TopologyCache, topologyTag } from './topology-cache.ts';

export function topologyRoutes(app: FastifyInstance, context: ApiContext, cache: TopologyCache): void {
  addRoute(
    app,
    'GET /v1/topology',
    {
      config: { role: 'viewer' },
      schema: {
        tags: ['observation'],
        summary:
          'All listeners, routes, pools and backends, including provided ones; 304 if `If-None-Match` is current',
        querystring: ReadQuery,
      },
    },
    async (request, reply) => {
      const { state } = await fresh(context, request, reply);
      const tag = topologyTag(state, context.version);
      void reply.header('etag', tag);
      if (!hasCurrentCopy(request, tag))
        return reply.type('application/json; charset=utf-8').send(await cache.read(state));
      cache.keep();
      return reply.code(304).send();
    },
  );
}
