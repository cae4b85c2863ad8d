/**
 * Certificate expiry metrics and re-encryption of private keys. The certificates themselves are stored in the
 * configuration.
 */
import type { Feature } from '../../node/feature.ts';
import { chainFamily, expiryFamily } from './metrics.ts';
import { resealRoutes } from './routes.ts';

export const certificates: Feature = ({ api, credentials }) => ({
  routes: (app) => resealRoutes(app, api),
  metrics() {
    const ages = credentials.ages(Date.now());
    return [expiryFamily(ages), chainFamily(ages)];
  },
});
