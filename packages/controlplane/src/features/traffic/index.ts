/**
 * Recent request rates and latencies, kept in memory: series for the charts, and current figures for the map.
 * @dependsOn configuration, overload
 */
import type { Feature } from '../../node/feature.ts';
import { currentTrafficRoutes } from './current-routes.ts';
import { outcomeRoutes } from './outcome-routes.ts';
import { ResponseLog } from './response-log.ts';
import { RouteMetrics } from './route-metrics.ts';
import { seriesRoutes } from './routes.ts';
import { TrafficSampler } from './sampler.ts';

export { ownOutcomes } from './outcome-routes.ts';

export const traffic: Feature = (node) => {
  const { api, publisher, gate } = node;
  const series = new TrafficSampler(node);
  const routeMetrics = new RouteMetrics(() => gate.member?.host.state);
  const responses = new ResponseLog();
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
      outcomeRoutes(app, node, responses);
    },
    // The first periodic sample may be seconds away, and traffic before it would be missed.
    attach: () => ({ start: () => void series.measure(), onRouting: () => routeMetrics.invalidate() }),
    metrics: () => routeMetrics.families(),
    recentLoad: () => series.last,
    close: () => series.close(),
  };
};
