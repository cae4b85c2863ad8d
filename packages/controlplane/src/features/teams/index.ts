/**
 * Limits a token for apps, or a request with the parameter `app`, to what the apps own. README.md describes the design.
 * @dependsOn apps, cache, configuration, deployments, guards, tokens
 */
import type { Feature } from '../../node/feature.ts';
import { admit, canSelect, check, show } from './gate.ts';

export const teams: Feature = ({ api }) => ({
  scopeGate: {
    admit,
    canSelect,
    check: (reply, endpoint) => check(api, reply, endpoint),
    show: (request, endpoint, body) => show(api, request, endpoint, body),
  },
});
