/**
 * Deployments: the record of each `deploy` and `shift`, and of the release that each backend has. Problems, rollbacks and
 * the routing of requests between mixed releases follow from it.
 * @dependsOn configuration, discovery, guards, locks
 */
import type { Feature } from '../../node/feature.ts';
import { deploymentFindings } from './findings.ts';
import { renewMarkers } from './renew-markers.ts';
import { deploymentRoutes } from './routes.ts';

export { hasDoubtfulRelease } from './findings.ts';
export { currentDeployments } from './routes.ts';
export { findPoolReturns, findShiftBack } from './shift-back.ts';

export const deployments: Feature = ({ api }) => ({
  routes: (app) => deploymentRoutes(app, api),
  clusterFindings: deploymentFindings,
  attach: ({ host }) => ({ leaderTasks: [{ run: renewMarkers(host) }] }),
});
