/**
 * Limits a token for apps to what its apps own. README.md describes the design.
 * @dependsOn apps, cache, configuration, deployments, guards, tokens
 */
import type { Feature } from '../../node/feature.ts';
import { admit, check, show } from './gate.ts';

export const teams: Feature = ({ api }) => ({
  scopeGate: {
    admit,
    check: (reply, endpoint) => check(api, reply, endpoint),
    show: (request, endpoint, body) => show(api, request, endpoint, body),
  },
});
