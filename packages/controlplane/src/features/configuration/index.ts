/** The configuration: listeners, pools, backends, certificates and secrets, with their history. */
import type { Feature } from '../../node/feature.ts';
import { BackendDrains } from './backend-drains.ts';
import { Bootstrap } from './bootstrap.ts';
import { configRoutes } from './document-routes.ts';
import { resourceRoutes } from './resource-routes.ts';
import type { ConfigContext } from './submit.ts';

export { findContentErrors } from './content-checks.ts';
export { guardOf, type GuardParameters, withGuardParameters } from './guard-query.ts';
export { needGuardLevel, needLevel } from './submit.ts';

export const configuration: Feature = ({ api, settings, log, features }) => ({
  routes(app) {
    const checkChange: ConfigContext['checkChange'] = async (request, draft) =>
      (await Promise.all(features().flatMap((feature) => feature.checkChange?.(request, draft) ?? []))).flat();
    const context = { ...api, checkChange };
    configRoutes(app, context);
    resourceRoutes(app, context);
  },
  attach({ host }) {
    const bootstrap = new Bootstrap({ host, seedConfig: settings.seedConfig, sealing: api.sealing, log });
    const backendDrains = new BackendDrains(host);
    return {
      leaderTasks: [{ phase: 'bootstrap', run: () => bootstrap.run() }, { run: () => backendDrains.run() }],
    };
  },
});
