/** All routes of the API. */
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../context.ts';
import { clusterRoutes } from '../../features/membership/routes.ts';
import { configRoutes } from '../../features/configuration/document-routes.ts';
import { dashboardRoutes } from './dashboard.ts';
import { failureRoutes } from '../../features/traces/failure-routes.ts';
import { leaseRoutes } from '../../features/locks/routes.ts';
import { lookRoutes } from '../../features/explain/routes.ts';
import { nodeRoutes } from './node.ts';
import { observeRoutes } from './events.ts';
import { resealRoutes } from '../../features/certificates/routes.ts';
import { resourceRoutes } from '../../features/configuration/resource-routes.ts';
import { restartRoutes } from './restart.ts';
import { seriesRoutes } from '../../features/traffic/routes.ts';
import { sessionRoutes } from '../../features/sessions/routes.ts';
import { steeringRoutes } from '../../features/steering/routes.ts';
import { traceRoutes } from '../../features/traces/trace-routes.ts';

export function routes(app: FastifyInstance, context: ApiContext): void {
  nodeRoutes(app, context);
  clusterRoutes(app, context);
  restartRoutes(app, context);
  configRoutes(app, context);
  resealRoutes(app, context);
  resourceRoutes(app, context);
  observeRoutes(app, context);
  lookRoutes(app, context);
  seriesRoutes(app, context);
  sessionRoutes(app, context);
  steeringRoutes(app, context);
  leaseRoutes(app, context);
  traceRoutes(app, context);
  failureRoutes(app, context);
  dashboardRoutes(app, context);
}
