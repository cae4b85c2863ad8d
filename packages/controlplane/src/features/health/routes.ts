/** `GET /v1/health`: the verdict on each backend, with the observations behind it. */
import { overlayVerdicts } from '@flotilla/shared';
import { closed, oneOf } from '@flotilla/shared/schema';
import type { FastifyInstance } from 'fastify';
import Type, { type Static } from 'typebox';
import { idParameter, ReadQuery, watchedList } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import type { NodeServices } from '../../node/feature.ts';
import { readHealthNow } from './state/current-health.ts';

const HealthQuery = closed({
  ...ReadQuery.properties,
  pool: Type.Optional({ ...idParameter, description: 'Only backends of this pool.' }),
  backend: Type.Optional({ ...idParameter, description: 'Only backends with this id.' }),
  observers: Type.Optional(
    oneOf(['all', 'failing'] as const, 'failing: only results of nodes whose check fails. The default is all.'),
  ),
});

export function healthRoutes(app: FastifyInstance, { api, publisher }: NodeServices): void {
  routeGroup(app, api, 'observation').read('GET /v1/health', {
    summary:
      'Health of all backends, with the result of each observer. `state`: whether it is drained. `avoidedHere` and `usedHere`: this node deviates from the verdict',
    querystring: HealthQuery,
    handle(host, request, reply) {
      const { pool, backend, observers } = request.query as Static<typeof HealthQuery>;
      const items = readHealthNow(host.state).filter(
        (item) => (pool === undefined || item.pool === pool) && (backend === undefined || item.backend === backend),
      );
      const here = overlayVerdicts(publisher.overlay);
      const results = items.map((item) => ({
        ...item,
        observers: observers === 'failing' ? item.observers.filter(({ ok }) => !ok) : item.observers,
        avoidedHere: (here(item.pool, item.backend) ?? 'up') !== 'up',
        ...(here(item.pool, item.backend) === 'up' ? { usedHere: true } : {}),
      }));
      return watchedList(host, { request, reply }, results);
    },
  });
}
