/** All routes of the API. */
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../context.ts';
import { clusterRoutes } from './cluster.ts';
import { configRoutes } from './config.ts';
import { dashboardRoutes } from './dashboard.ts';
import { failureRoutes } from './failures.ts';
import { leaseRoutes } from './leases.ts';
import { lookRoutes } from './look.ts';
import { nodeRoutes } from './node.ts';
import { observeRoutes } from './observe.ts';
import { resealRoutes } from './reseal.ts';
import { resourceRoutes } from './resources.ts';
import { restartRoutes } from './restart.ts';
import { seriesRoutes } from './series.ts';
import { sessionRoutes } from './sessions.ts';
import { steeringRoutes } from './steering.ts';
import { traceRoutes } from './traces.ts';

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
