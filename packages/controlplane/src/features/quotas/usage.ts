/** Shows which limits are exceeded, and by which clients. Unlike the sharing of limits, this also runs on a witness. */
import type { Feature } from '../../node/feature.ts';
import { LimitCatalog } from './limit-catalog.ts';
import { UsageHistory } from './usage-history.ts';
import { usageRoutes } from './usage-routes.ts';

export const limitUsage: Feature = ({ api, publisher }) => {
  const catalog = new LimitCatalog();
  const history = new UsageHistory();
  publisher.subscribe({ onLimitUsage: (limits, periodMs) => history.add(limits, periodMs, performance.now()) });
  return {
    routes: (app) => usageRoutes(app, { ...api, catalog, history }),
    attach: () => ({
      onRouting: (snapshot, removed) => catalog.update(snapshot, removed),
      onNodeRound: () => history.expire(performance.now()),
    }),
  };
};
