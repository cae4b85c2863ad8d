/**
 * Recent request rates and latencies, kept in memory: series for the charts, and current figures for the map.
 * @dependsOn configuration, overload
 */
import type { Feature } from '../../node/feature.ts';
import { currentTrafficRoutes } from './current-routes.ts';
import { outcomeRoutes, type OwnOutcomes, ownOutcomesOf } from './outcome-routes.ts';
import { ResponseLog } from './response-log.ts';
import { type OwnResponses, responseRoutes } from './response-routes.ts';
import { RouteMetrics } from './route-metrics.ts';
import { seriesRoutes } from './routes.ts';
import { TrafficSampler } from './sampler.ts';

declare module '../../node/feature-hooks.ts' {
  interface FeatureHooks {
    readonly ownOutcomes?: OwnOutcomes;
    readonly ownResponses?: OwnResponses;
  }
}

export const traffic: Feature = (node) => {
  const { api, publisher, gate } = node;
  const series = new TrafficSampler(node);
  const routeMetrics = new RouteMetrics(() => gate.member?.host.state);
  const responses = new ResponseLog();
  const ownOutcomes = ownOutcomesOf(node, responses);
  const ownResponses: OwnResponses = (routes, after) => responses.read({ routes }, after, performance.now());
  publisher.subscribe({
    onRouteCounts(routes) {
      series.window.addRoutes(routes, performance.now());
      routeMetrics.add(routes);
      responses.add(routes, performance.now());
    },
  });
  return {
    routes: (app) => {
      seriesRoutes(app, { ...api, series });
      currentTrafficRoutes(app, api, () => series.measure());
      outcomeRoutes(app, node, ownOutcomes);
      responseRoutes(app, api, ownResponses);
    },
    // The first periodic sample may be seconds away, and traffic before it would be missed.
    attach: () => ({ start: () => void series.measure(), onRouting: () => routeMetrics.invalidate() }),
    metrics: () => routeMetrics.families(),
    ownOutcomes,
    ownResponses,
    recentLoad: () => series.last,
    close: () => series.close(),
  };
};
