/**
 * The reports about a new site, which `apply` prints for apps too.
 *
 * @entry These modules load the schemas, which the definitions of the commands do not need.
 */
export { backendLine, readBackends } from './backend-health.ts';
export { waitForCertificate } from './order-progress.ts';
