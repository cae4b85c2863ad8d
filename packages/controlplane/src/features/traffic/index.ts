/** Traffic series: recent request rates and latencies, kept in memory for the charts. */
import type { Feature } from '../../node/feature.ts';
import { seriesRoutes } from './routes.ts';
import { TrafficSampler } from './sampler.ts';

export const traffic: Feature = ({ api, links, publisher, gate, status, scrape }) => {
  const series = new TrafficSampler({
    publisher,
    memory: links.memory,
    member: () => gate.member,
    connections: () => status.connections,
    onStats: (stats) => scrape.sampleShares(stats),
  });
  series.start();
  return {
    routes: (app) => seriesRoutes(app, { ...api, series }),
    recentLoad: () => series.last,
    close: () => series.close(),
  };
};
