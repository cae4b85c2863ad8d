/** Tests what a guard concludes from the requests before its change, and from the earlier runs of a shift. */
import { describe, expect, it } from 'vitest';
import { counts } from '../testing/counts.ts';
import { GuardedCluster, type Load, pool, sites } from '../testing/guarded-cluster.ts';

const GUARD = { watchMs: 4_000 };
const [GOOD, BAD] = [{ routes: { x: counts() } }, { routes: { x: counts({ errors: 10 }) } }];

describe('a pool with failOpen whose checks fail', () => {
  const site = (route: string, more = {}) =>
    sites([route], { pools: [pool('a', { failOpen: true, ...more }), pool('b')] });
  const MOVED = site('x=a', { backends: [{ id: 'b1', address: '10.0.0.1:81' }] });
  const EDITED = site('x=a', { algorithm: 'random' });

  function failingOpen(load: Load, level?: number): GuardedCluster {
    const cluster = new GuardedCluster(site('x=a'), level);
    cluster.run(20_000, GOOD);
    cluster.run(2_000, {});
    cluster.log.observe('n1', false, 'a/b1', 'a/b2');
    cluster.run(1_000, load);
    return cluster;
  }

  function statusAfter(cluster: GuardedCluster, document: object, load: Load): string {
    const revision = cluster.apply(document, GUARD);
    for (let round = 0; round < 200 && cluster.guard(revision).endedAt === null; round++) cluster.run(200, load);
    return cluster.guard(revision).status;
  }

  it.each([
    ['address', MOVED],
    ['setting', EDITED],
    ['route', site('x=b')],
  ])('undoes a harmful %s each time if clients were served', (_, document) => {
    const cluster = failingOpen(GOOD);
    for (let attempt = 0; attempt < 2; attempt++) expect(statusAfter(cluster, document, BAD)).toBe('undone');
  });

  it('calls a harmless change healthy', () => {
    expect(statusAfter(failingOpen(GOOD), EDITED, GOOD)).toBe('healthy');
  });

  it.each([
    ['requests have failed since the verdict', BAD, 8],
    ['no request has arrived since the verdict', {}, 8],
    ['the cluster is at level 7', GOOD, 7],
  ])('keeps an attempt at a repair if %s', (_, load, level) => {
    expect(statusAfter(failingOpen(load, level), MOVED, BAD)).toBe('inconclusive');
  });
});

/** Each run is given as the errors and requests of the new pool, and has another leader. */
it.each([
  ['undoes a canary that keeps failing', 8, '3/3 3/3 3/3', 'failing 10, failing 10, undone 10'],
  ['keeps the failures through an idle run', 8, '5/5 0/0 3/3', 'failing 10, failing 10, undone 10'],
  ['keeps the failures for the next step', 8, '4/4 0/1 4/6', 'failing 10, unseen 10, undone 50'],
  ['continues after a repair', 8, '7/7 0/30', 'failing 10, unseen 50'],
  ['tolerates an error after a repair', 8, '7/7 1/15', 'failing 10, unseen 10'],
  ['keeps nothing at level 7', 7, '5/5 5/5', 'failing 10, failing 10'],
])('a repeated shift %s', (_, level, runs, expected) => {
  const cluster = new GuardedCluster(sites(['x=a']), level);
  const { log } = cluster;
  cluster.run(10_000, GOOD);
  const outcomes = runs.split(' ').map((run) => {
    const [errors = 0, shifted = 0] = run.split('/').map(Number);
    const { revision } = log.run({ type: 'guard.shift', to: 'b', steps: [10, 50, 100], guard: GUARD });
    cluster.changeLeader({ isRestart: cluster.verdicts.length > 0 });
    cluster.run(200, { routes: { x: counts({ requests: 40, errors, shifted, shiftedErrors: errors }) } });
    cluster.run(30_000, {});
    const { status, doubt, shift } = cluster.guard(revision);
    expect(cluster.config.listeners[0]?.routes[0]?.split).toHaveLength(status === 'undone' ? 0 : 1);
    return `${doubt ?? status} ${shift?.percent}`;
  });
  expect(outcomes.join(', ')).toBe(expected);
});
