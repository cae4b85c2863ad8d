/** The routes that belong to no feature. */
import type { FastifyInstance } from 'fastify';
import type { ApiContext } from '../context.ts';
import { backupRoutes } from './backup.ts';
import { dashboardRoutes } from './dashboard.ts';
import { eventRoutes } from './events.ts';
import { nodeRoutes } from './node.ts';
import { restartRoutes } from './restart.ts';

export function coreRoutes(app: FastifyInstance, context: ApiContext): void {
  nodeRoutes(app, context);
  restartRoutes(app, context);
  eventRoutes(app, context);
  backupRoutes(app, context);
  dashboardRoutes(app, context);
}
