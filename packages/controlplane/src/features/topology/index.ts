/**
 * The topology: all listeners, routes, pools and backends in a short form, for the dashboard's map.
 * @dependsOn apps, configuration, providers
 */
import { hasCurrentCopy } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { Feature } from '../../node/feature.ts';
import { TopologyCache, topologyTag } from './topology-cache.ts';

export { describeRoute } from './describe-route.ts';

export const topology: Feature = ({ api }) => {
  const cache = new TopologyCache();
  return {
    routes: (app) =>
      routeGroup(app, api, 'observation').read('GET /v1/topology', {
        summary:
          'All listeners, routes, pools and backends, including provided ones; 304 if `If-None-Match` is current',
        async handle({ state }, request, reply) {
          const tag = topologyTag(state, api.version);
          void reply.header('etag', tag);
          if (!hasCurrentCopy(request, tag))
            return reply.type('application/json; charset=utf-8').send(await cache.read(state));
          cache.keep();
          return reply.code(304).send();
        },
      }),
    close: () => cache.clear(),
  };
};
