/** Tests what later changes, repeated shifts, upgrades and restores do to an active guard. */
import { describe, expect, it } from 'vitest';
import { GuardedCluster, pool, sites } from '../testing/guarded-cluster.ts';

const [WATCH, CONFIRM] = [{ watchMs: 60_000 }, { confirmWithinMs: 2_000 }];
const SHIFT = { type: 'guard.shift', to: 'b', steps: [10, 50, 100], guard: WATCH } as const;

describe('a later change', () => {
  it.each([CONFIRM, WATCH])('with the guard %o takes over, so that the accepted values return', (guard) => {
    const cluster = new GuardedCluster(sites(['x=a', 'y=a']));
    const revision = cluster.apply(sites(['x=b', 'y=b']), CONFIRM);
    const successor = cluster.apply(sites(['x=c', 'y=b']), guard);
    expect(cluster.guard(revision)).toMatchObject({ status: 'inconclusive', doubt: 'replaced', successor });
    expect(cluster.log.run({ type: 'guard.confirm', revision })).toMatchObject({ code: 'CONFLICT' });
    cluster.run(4_000, {});
    expect(cluster.routes).toEqual(['x=a', 'y=a']);
  });

  it('takes over if it removes the pool that the undo needs', () => {
    const cluster = new GuardedCluster(sites(['x=a']));
    const { config } = cluster;
    cluster.apply(sites(['x=b']), CONFIRM);
    cluster.log.run({ type: 'resource.delete', kind: 'pool', name: 'a', guard: WATCH });
    cluster.run(4_000, {});
    expect(cluster.config).toEqual(config);
  });

  it('without a guard is accepted, even if it writes the guarded value again', () => {
    const cluster = new GuardedCluster(sites(['x=a', 'y=a']));
    cluster.apply(sites(['x=b', 'y=b']), CONFIRM);
    cluster.apply(sites(['x=a', 'y=b']));
    cluster.apply(sites(['x=b', 'y=b']));
    cluster.run(4_000, {});
    expect(cluster.routes).toEqual(['x=b', 'y=a']);
  });

  it.each([[[]], [['x=c']]])(
    'to %j is kept, although the guarded one removed a route with equal conditions',
    (routes) => {
      const cluster = new GuardedCluster(sites(['x=a', 'x=b']));
      cluster.apply(sites(['x=b']), CONFIRM);
      cluster.apply(sites(routes));
      cluster.run(4_000, {});
      expect(cluster.routes).toEqual(routes);
    },
  );

  it('of the weight does not accept a new backend', () => {
    const cluster = new GuardedCluster(sites([], { pools: [pool('a', { backends: [pool('a').backends[0]] })] }));
    cluster.apply(sites([], { pools: [pool('a')] }), CONFIRM);
    cluster.log.run({ type: 'backend.set', pool: 'a', id: 'b2', weight: 5 });
    cluster.run(4_000, {});
    expect(cluster.config.pools[0]?.backends).toMatchObject([{ id: 'b1' }]);
  });

  it('ends a shift that it rolls back, and is refused if it has a guard', () => {
    const cluster = new GuardedCluster(sites(['x=a']));
    const { revision } = cluster.log.run(SHIFT);
    expect(() => cluster.apply(sites(['x=c']), WATCH)).toThrow('the shift to b is still running');
    const rollback = cluster.log.run({ type: 'config.rollback', revision: cluster.guard(revision).previousRevision });
    expect(cluster.guard(revision)).toMatchObject({ status: 'undone', undoRevision: rollback.revision });
  });
});

describe('a repeated shift', () => {
  it('does not undo what was accepted while it was stopped', () => {
    const document = (...split: object[]) =>
      sites([{ match: { host: 'x' }, pool: 'a', split }], { pools: ['a', 'b', 'c', 'd'].map((name) => pool(name)) });
    const cluster = new GuardedCluster(document({ pool: 'c', weight: 20 }));
    const { log } = cluster;
    const { revision } = log.run(SHIFT);
    log.run({ type: 'guard.verdict', revision, stepRevision: revision, result: 'inconclusive', evidence: [] });
    cluster.apply(document({ pool: 'd', weight: 20 }, { pool: 'b', weight: 8 }));
    log.run({ type: 'guard.abort', revision: log.run(SHIFT).revision });
    expect(cluster.config.listeners[0]?.routes[0]?.split).toEqual([{ pool: 'd', weight: 20 }]);
  });

  it('changes nothing in any step, or after the last', () => {
    const cluster = new GuardedCluster(sites(['x=a']));
    const { revision } = cluster.log.run(SHIFT);
    expect(cluster.log.run({ ...SHIFT, steps: [100] })).toMatchObject({ code: 'CONFLICT' });
    for (const percent of [...SHIFT.steps, 100]) {
      expect(cluster.log.run(SHIFT)).toMatchObject({ ok: true, changed: false });
      expect(cluster.guard(revision).shift?.percent).toBe(percent);
      cluster.log.run({ type: 'guard.confirm', revision });
    }
  });

  it.each([
    ['unseen', 50],
    ['failing', 10],
  ] as const)('resumes one that stopped as %s at %i percent, and is undone as a whole', (doubt, percent) => {
    const cluster = new GuardedCluster(sites(['x=a']));
    const { config, log } = cluster;
    const { revision: first } = log.run(SHIFT);
    log.run({
      type: 'guard.verdict',
      revision: first,
      stepRevision: first,
      result: 'inconclusive',
      doubt,
      evidence: [],
    });
    const { revision } = log.run(SHIFT);
    expect(cluster.guard(revision).shift?.percent).toBe(percent);
    log.run({ type: 'guard.abort', revision });
    expect(cluster.config).toEqual(config);
  });
});

it.each([6, 7])('undoes a change from level 6 at level %i', (level) => {
  const document = (routes: string[], value: string) => sites(routes, { secrets: [{ name: 'users', value }] });
  const cluster = new GuardedCluster(document(['x=a', 'y=a'], 'old'), 6);
  cluster.apply(document(['x=b', 'y=b'], 'new'), CONFIRM);
  cluster.apply(document(['x=b', 'y=c'], 'new'));
  cluster.log.announce('n1', level);
  expect(cluster.log.run({ type: 'features.raise', level }).ok).toBe(true);
  cluster.run(4_000, {});
  expect([cluster.routes, cluster.config.secrets[0]?.value]).toEqual([['x=a', 'y=c'], 'old']);
});

describe('a confirmation', () => {
  function confirmedAtLevel6() {
    const cluster = new GuardedCluster(sites(['x=a']), 6);
    const revision = cluster.apply(sites(['x=b']), { ...WATCH, confirmWithinMs: 120_000 });
    cluster.log.run({ type: 'guard.confirm', revision });
    cluster.log.announce('n1', 7);
    cluster.log.run({ type: 'features.raise', level: 7 });
    return { cluster, revision };
  }

  it('ends a watch that has outlasted one at level 6', () => {
    const { cluster, revision } = confirmedAtLevel6();
    cluster.log.run({ type: 'guard.confirm', revision });
    expect(cluster.guard(revision).status).toBe('confirmed');
  });

  it('from level 6 is not needed again after a takeover', () => {
    const { cluster } = confirmedAtLevel6();
    expect(cluster.guard(cluster.apply(sites(['x=c']), WATCH)).confirmUntilMs).toBeNull();
  });

  it('of a partly replaced change can be repeated', () => {
    const cluster = new GuardedCluster(sites(['x=a', 'y=a']));
    const revision = cluster.apply(sites(['x=b', 'y=b']), { watchMs: 4_000, confirmWithinMs: 120_000 });
    cluster.apply(sites(['x=b', 'y=c']));
    cluster.run(6_000, {});
    const confirm = () => cluster.log.run({ type: 'guard.confirm', revision }).ok;
    expect([confirm(), confirm()]).toEqual([true, true]);
  });
});

it('ends the guards of a restored backup, and keeps their changes', () => {
  const cluster = new GuardedCluster(sites(['x=a']));
  const revision = cluster.apply(sites(['x=b']), CONFIRM);
  cluster.log.machine.prepareNewCluster(cluster.log.nowMs);
  cluster.run(4_000, {});
  expect([cluster.guard(revision).status, cluster.routes]).toEqual(['inconclusive', ['x=b']]);
});
