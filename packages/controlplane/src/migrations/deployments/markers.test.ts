/** Tests which markers of unfinished deployments the leader keeps. */
import { expect, it } from 'vitest';
import { markersInForce } from './markers.ts';

it('renews a marker only while its backend has stayed out of service', () => {
  const backend = (id: string, state: string, enabledSinceMs: number) =>
    [id, { pool: 'api', config: { id, state }, enabledSinceMs }] as const;
  const marker = (id: string, token: number) =>
    [`deploy-api-${id}-0a1b2c3d`, { holder: 'unfinished deployment (5); failed errors', token }] as const;
  const backends = [backend('b1', 'maintenance', 5), backend('b2', 'enabled', 5), backend('b3', 'maintenance', 6)];
  const lock = ['deploy-api-0a1b2c3d', { holder: 'host/1', token: 9 }] as const;
  const leases = [marker('b1', 1), marker('b2', 2), marker('b3', 3), marker('gone', 4), lock];
  expect(markersInForce(leases, backends, [])).toEqual([{ name: 'deploy-api-b1-0a1b2c3d', token: 1 }]);
});

it('renews the marker of a backend that DNS omits, and the release record of any known backend', () => {
  const lease = (id: string, holder: string, token: number) =>
    [`deploy-api-${id}-0000000${token}`, { holder, token }] as const;
  const leases = [
    lease('absent', 'unfinished deployment (5)', 1),
    lease('absent', 'release: new', 2),
    lease('b1', 'release: new; pages 1', 3),
    lease('gone', 'release: new', 4),
    lease('drained', 'unfinished deployment (5)', 5),
  ];
  const backends = [['api/b1', { pool: 'api', config: { id: 'b1', state: 'enabled' }, enabledSinceMs: 6 }]] as const;
  const absentees = [
    ['api/absent', { markedMs: 5 }],
    ['api/drained', {}],
  ] as const;
  expect(markersInForce(leases, backends, absentees).map(({ token }) => token)).toEqual([1, 2, 3]);
});
