/** The busiest clients and paths. The proxy threads keep the counts, so this feature works only during a query. */
import type { Feature } from '../../node/feature.ts';
import { busiestRoutes } from './routes.ts';
import { ThreadReports } from './thread-reports.ts';

export const busiest: Feature = ({ api, publisher }) => {
  const threads = new ThreadReports(publisher);
  return { routes: (app) => busiestRoutes(app, api, threads) };
};
