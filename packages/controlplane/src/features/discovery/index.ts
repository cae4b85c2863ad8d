/** DNS discovery: the leader resolves the DNS names of pools and commits the backends that it finds. */
import type { Feature } from '../../node/feature.ts';
import { Discovery } from './discovery.ts';
import { discoveryFamilies } from './metrics.ts';
import { discoveryRoutes } from './routes.ts';
import { discoveryWarnings } from './views.ts';

export const discovery: Feature = ({ api, log }) => ({
  routes: (app) => discoveryRoutes(app, api),
  metrics: (member) => discoveryFamilies(member?.host.state.discoveries.entries() ?? []),
  clusterWarnings: discoveryWarnings,
  attach({ host }) {
    const resolver = new Discovery(host, log);
    return { leaderTasks: [{ order: 10, run: () => resolver.run() }] };
  },
});
