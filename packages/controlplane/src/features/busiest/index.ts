/**
 * The busiest clients and paths. The proxy threads keep the counts, so this feature works only during a query.
 * @dependsOn blocks
 */
import type { Feature } from '../../node/feature.ts';
import { blockOf } from '../blocks/index.ts';
import { busiestRoutes } from './routes.ts';
import { ThreadReports } from './thread-reports.ts';

export const busiest: Feature = ({ api, gate, publisher }) => {
  const threads = new ThreadReports(publisher);
  const isBlocked = (client: string): boolean => gate.member !== null && blockOf(gate.member, client) !== null;
  return { routes: (app) => busiestRoutes(app, { ...api, isBlocked }, threads) };
};
