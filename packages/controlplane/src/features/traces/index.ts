/**
 * Request traces and the log of recent failed requests. Both are kept in memory on each node and are not replicated.
 * @dependsOn apps, tokens
 */
import type { Feature } from '../../node/feature.ts';
import { FailureLogs } from './failure-log.ts';
import { failureRoutes } from './failure-routes.ts';
import { traceRoutes } from './trace-routes.ts';
import { TraceStore } from './trace-store.ts';

export const traces: Feature = ({ api, publisher }) => {
  const store = new TraceStore(api.nodeId, publisher, () => api.host().state);
  const failures = new FailureLogs(api.nodeId);
  publisher.subscribe({ onFailure: (line) => failures.add(line) });
  return {
    routes(app) {
      traceRoutes(app, { ...api, traces: store });
      failureRoutes(app, api, failures);
    },
  };
};
