/** Tests which markers of unfinished deployments the leader keeps. */
import { expect, it } from 'vitest';
import { markersInForce } from './deploy-markers.ts';

it('renews a marker only while its backend has stayed out of service', () => {
  const backend = (id: string, state: string, enabledSinceMs: number) =>
    [id, { pool: 'api', config: { id, state }, enabledSinceMs }] as const;
  const marker = (id: string, token: number) =>
    [`deploy-api-${id}-0a1b2c3d`, { holder: 'unfinished deployment (5); failed errors', token }] as const;
  const backends = [backend('b1', 'maintenance', 5), backend('b2', 'enabled', 5), backend('b3', 'maintenance', 6)];
  const lock = ['deploy-api-0a1b2c3d', { holder: 'host/1', token: 9 }] as const;
  const leases = [marker('b1', 1), marker('b2', 2), marker('b3', 3), marker('gone', 4), lock];
  expect(markersInForce(leases, backends)).toEqual([{ name: 'deploy-api-b1-0a1b2c3d', token: 1 }]);
});
