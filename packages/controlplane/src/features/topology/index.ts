/**
 * The topology: all listeners, routes, pools and backends in a short form, for the dashboard's map.
 * @dependsOn configuration, providers
 */
import { fresh, hasCurrentCopy, ReadQuery } from '../../api/exchange.ts';
import { addRoute } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { TopologyCache, topologyTag } from './topology-cache.ts';

export { describeRoute } from './describe-route.ts';

const schema = {
  tags: ['observation'],
  summary: 'All listeners, routes, pools and backends, including provided ones; 304 if `If-None-Match` is current',
  querystring: ReadQuery,
};

export const topology: Feature = ({ api }) => {
  const cache = new TopologyCache();
  return {
    routes: (app) =>
      addRoute(app, 'GET /v1/topology', { config: { role: 'viewer' }, schema }, async (request, reply) => {
        const { state } = await fresh(api, request, reply);
        const tag = topologyTag(state, api.version);
        void reply.header('etag', tag);
        if (!hasCurrentCopy(request, tag))
          return reply.type('application/json; charset=utf-8').send(await cache.read(state));
        cache.keep();
        return reply.code(304).send();
      }),
    close: () => cache.clear(),
  };
};
