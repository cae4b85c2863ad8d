/**
 * Apps: sites that are applied as units, and own their routes, pools and certificates. README.md describes the design.
 * @dependsOn configuration, health
 */
import type { Feature } from '../../node/feature.ts';
import { configContext } from '../configuration/index.ts';
import { appRoutes } from './routes.ts';

export const apps: Feature = (services) => ({
  routes: (app) => appRoutes(app, configContext(services), services.settings),
  loadAppKeeper: async () => (await import('./keep-apps.ts')).keepApps,
});
