/**
 * Apps: sites that are applied as units, and own their routes, pools and certificates. README.md describes the design.
 * @dependsOn configuration, health
 */
import type { Feature } from '../../node/feature.ts';
import { configContext, type DocumentCheck } from '../configuration/index.ts';
import { appRoutes } from './routes.ts';

export const apps: Feature = (services) => ({
  routes: (app) => appRoutes(app, configContext(services), services.settings),
  loadAppKeeper: async () => (await import('./keep-apps.ts')).keepApps,
});

/** Validates a parsed app file offline. Rejects with INVALID_CONFIG. */
export const checkApp = async (value: unknown): Promise<DocumentCheck> =>
  (await import('./parse.ts')).checkOffline(value);
