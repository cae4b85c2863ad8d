/**
 * Reports whether the nodes use a backend and what they have open there, so that a deployment can wait for both.
 * @dependsOn configuration, health, steering
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { FlotillaError } from '@flotilla/shared';
import { closed, oneOf } from '@flotilla/shared/schema';
import Type from 'typebox';
import { callerOf, idParameter } from '../../api/exchange.ts';
import { routeGroup } from '../../api/route.ts';
import { WAIT_DEFAULT_MS, WAIT_MAX_MS } from '../../limits.ts';
import type { Feature } from '../../node/feature.ts';
import { clusterUsage } from './cluster-usage.ts';
import { type BackendRef, ownUsage } from './own-usage.ts';

const POLL_MS = 200;

const UsageQuery = closed({
  until: Type.Optional(oneOf(['idle', 'used'] as const, 'Wait until this field is true, or respond with 504.')),
  timeoutMs: Type.Optional(Type.Integer({ minimum: 0, maximum: WAIT_MAX_MS, description: 'Timeout for `until`.' })),
});
const OwnQuery = closed({
  index: Type.Optional(Type.Integer({ minimum: 0, description: 'The log index that must be in force.' })),
});
const params = closed({ pool: idParameter, name: idParameter });

export const backendUsage: Feature = (node) => ({
  routes(app) {
    const routes = routeGroup(app, node.api, 'observation');
    routes.add('GET /v1/pools/:pool/backends/:name/usage', {
      summary: 'Whether the nodes use a backend, and what they have open there',
      role: 'viewer',
      params,
      querystring: UsageQuery,
      async handle(request) {
        const ref = request.params as BackendRef;
        const { until, timeoutMs = WAIT_DEFAULT_MS } = request.query as { until?: 'idle' | 'used'; timeoutMs?: number };
        const endMs = performance.now() + timeoutMs;
        for (;;) {
          const usage = await clusterUsage(node, ref, callerOf(request));
          if (until === undefined || usage[until]) return usage;
          const subject = `${ref.pool}/${ref.name} is not ${until}`;
          if ((usage.state === 'enabled') !== (until === 'used'))
            throw new FlotillaError('CONFLICT', `${subject}: its state is ${usage.state}`, {
              hint: 'Change its state first.',
            });
          if (performance.now() >= endMs || request.socket.destroyed)
            throw new FlotillaError('NOT_SERVED', `${subject}: ${usage.waitsFor}`, {
              hint: 'Repeat the request to wait longer.',
            });
          await sleep(POLL_MS);
        }
      },
    });
    routes.add('GET /v1/pools/:pool/backends/:name/usage/own', {
      summary: 'Whether this node uses a backend, and what it has open there',
      role: 'viewer',
      params,
      querystring: OwnQuery,
      handle: (request) =>
        ownUsage(node, request.params as BackendRef, (request.query as { index?: number }).index ?? 0),
    });
  },
});
