/** Tests undos and shifts of routes that are reordered, restricted, provided or already split. */
import { expect, it } from 'vitest';
import { GuardedCluster, pool, sites } from '../testing/guarded-cluster.ts';

const guard = { watchMs: 10_000 };

function judge(cluster: GuardedCluster, revision: number, result: 'errors' | 'no-route' | 'inconclusive') {
  cluster.log.run({ type: 'guard.verdict', revision, stepRevision: revision, result, evidence: [] });
  return cluster.guard(revision).status;
}

it('does not hide an accepted route when it restores an order', () => {
  const cluster = new GuardedCluster(sites(['x=a', 'y=b']));
  const revision = cluster.apply(sites(['y=b', 'x=a']), guard);
  cluster.apply(sites([{ match: { host: 'x', pathPrefix: '/admin' }, pool: 'c' }, 'y=b', 'x=a']));
  expect([judge(cluster, revision, 'errors'), cluster.routes]).toEqual(['undone', ['x=c', 'x=a', 'y=b']]);
});

it.each([
  [{ clientIp: ['10.0.0.0/8'] }, 'undo-failed'],
  [{ pathPrefix: '/a' }, 'undone'],
])('ends the default guard of a route that was narrowed to %o as %s', (condition, status) => {
  const cluster = new GuardedCluster(sites(['x=a']));
  const narrowed = sites([{ match: { host: 'x', ...condition }, pool: 'a' }]);
  expect(judge(cluster, cluster.apply(narrowed, { ...guard, isDefault: true }), 'no-route')).toBe(status);
});

it('does not empty a pool that a provided listener needs', () => {
  const cluster = new GuardedCluster(sites([], { pools: [pool('b', { backends: [] })] }));
  const revision = cluster.apply(sites([]), guard);
  const origin = { name: 'edge', object: 'edge', fingerprint: '' };
  const put = [
    { ...origin, kind: 'listener' as const, value: { name: 'edge', port: 81, protocol: 'http' } },
    { ...origin, kind: 'route' as const, value: { listener: 'edge', order: '', route: { pool: 'b' } } },
  ];
  cluster.log.run({ type: 'provider.update', provider: 'test', put, remove: [] });
  expect([cluster.log.state.providedRoutes.size, judge(cluster, revision, 'errors')]).toEqual([1, 'undo-failed']);
});

it('resumes a shift at the next step although a third pool has a share', () => {
  const cluster = new GuardedCluster(sites([{ pool: 'a', split: [{ pool: 'c', weight: 50 }] }]));
  const percents = [1, 2, 3].map(() => {
    cluster.log.run({ type: 'guard.shift', to: 'b', steps: [10, 50, 100], guard });
    const { revision } = cluster.log.state.meta;
    judge(cluster, revision, 'inconclusive');
    return cluster.guard(revision).shift?.percent;
  });
  expect(percents).toEqual([10, 50, 100]);
});
