/**
 * Shows which limits are exceeded, and by which clients. Unlike the sharing of limits, this also runs on a witness. The
 * use of limits is not replicated, so the receiving node queries its peers.
 */
import type { RateLimitStatus } from '@flotilla/shared';
import { closed } from '@flotilla/shared/schema';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { ApiContext } from '../../api/context.ts';
import { callerOf } from '../../api/exchange.ts';
import { fanOut } from '../../api/fan-out.ts';
import { routeGroup } from '../../api/route.ts';
import { peerErrors } from '../../api/peer-errors.ts';
import type { Feature } from '../../node/feature.ts';
import { LimitCatalog, type LimitDescription } from './limit-catalog.ts';
import { HISTORY_MS, RATE_WINDOW_MS, UsageHistory } from './usage-history.ts';
import { NO_USAGE, shownKeys, sumUsage, type Usage } from './usage-sum.ts';

const OWN_PATH = '/v1/rate-limits/own';

const RateLimitsQuery = closed({
  limit: Type.Optional(Type.Integer({ minimum: 1, description: 'The most items to return. Default: all.' })),
});

/** Keys identify clients, so they need the same role as failed requests and traces. */
const maySeeKeys = (request: FastifyRequest): boolean => callerOf(request).role !== 'viewer';

export const limitUsage: Feature = ({ api, publisher }) => {
  const catalog = new LimitCatalog();
  const history = new UsageHistory();
  publisher.subscribe({ onLimitUsage: (limits, periodMs) => history.add(limits, periodMs, performance.now()) });
  return {
    routes: (app) => usageRoutes(app, api, catalog, history),
    attach: () => ({
      onRouting: (snapshot, removed) => catalog.update(snapshot, removed),
      onNodeRound: () => history.expire(performance.now()),
    }),
  };
};

function usageRoutes(app: FastifyInstance, context: ApiContext, catalog: LimitCatalog, history: UsageHistory): void {
  const config = { role: 'viewer' } as const;
  function ownUsage(request: FastifyRequest): Usage[] {
    const items = history.read(performance.now());
    return maySeeKeys(request) ? items : items.map((usage) => ({ ...usage, keys: [] }));
  }

  // This route is for peers only, so it is not part of the OpenAPI document.
  app.get(OWN_PATH, { config, schema: { hide: true } }, (request) => ({ items: ownUsage(request) }));

  routeGroup(app, context, 'observation').add('GET /v1/rate-limits', {
    summary: 'List the rate limits, with their use on all nodes and the clients that exceed them',
    role: 'viewer',
    querystring: RateLimitsQuery,
    async handle(request) {
      // While the state is loading, an empty list would claim that there are no limits.
      context.refuseUnopened();
      const peers = await fanOut<{ items: Usage[] }>(context, request, { method: 'GET', path: OWN_PATH });
      const parts = [...ownUsage(request), ...peers.flatMap(({ response }) => response?.items ?? [])];
      const sums = new Map(sumUsage(parts).map((usage) => [usage.id, usage]));
      const limits = catalog.list().map((limit) => ({ limit, usage: sums.get(limit.id) ?? NO_USAGE }));
      limits.sort(
        (a, b) => b.usage.exceededCount - a.usage.exceededCount || b.usage.admittedRate - a.usage.admittedRate,
      );
      const shown = limits.slice(0, (request.query as { limit?: number }).limit);
      const hasKeys = maySeeKeys(request);
      return {
        windowMs: RATE_WINDOW_MS,
        historyMs: HISTORY_MS,
        total: limits.length,
        items: shown.map(({ limit, usage }) => statusOf(limit, usage, hasKeys)),
        nodes: peerErrors(context, peers),
      };
    },
  });
}

function statusOf(limit: LimitDescription, usage: Usage, hasKeys: boolean): RateLimitStatus {
  const { admittedRate, exceededRate, exceededCount, keys, countError } = usage;
  return {
    ...limit,
    admittedRate: limit.type === 'connections' ? null : rounded(admittedRate),
    exceededRate: rounded(exceededRate),
    exceededCount,
    keys: hasKeys ? shownKeys(keys) : null,
    countError,
  };
}

const rounded = (rate: number): number => Math.round(rate * 100) / 100;
