/** Tests that a guard undoes only its own change, and how confirmations and shifts work. */
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { KEPT_SETTINGS } from '@flotilla/shared/schema';
import { describe, expect, it } from 'vitest';
import { GUARDS_ACTIVE_MAX_COUNT, GUARDS_ENDED_MAX_COUNT } from './limits.ts';
import { counts } from '../testing/counts.ts';
import { GuardedCluster, pool, sites } from '../testing/guarded-cluster.ts';

const GUARD = { watchMs: 10_000 };

function reject({ log }: GuardedCluster, revision: number) {
  return log.run({
    type: 'guard.verdict',
    revision,
    stepRevision: revision,
    result: 'errors',
    evidence: ['it failed'],
  });
}

describe('undoing', () => {
  it('restores the document once, and gives the reason in the history', () => {
    const cluster = new GuardedCluster(sites(['x=a', 'y=b', 'z=c']));
    const { config } = cluster;
    const revision = cluster.apply(
      sites(['z=a', 'w=d'], { pools: [pool('d'), pool('a', { backends: [] })], settings: { viaName: 'v' } }),
      GUARD,
    );
    const undo = reject(cluster, revision);
    expect(cluster.config).toEqual(config);
    expect(cluster.log.state.history.get(String(undo.revision))).toMatchObject({
      action: 'guard.undo',
      author: 'guard',
      summary: expect.stringContaining(`revision ${revision} undone: it failed`),
    });
    cluster.apply(sites(['z=a']));
    expect([reject(cluster, revision), cluster.routes]).toMatchObject([{ changed: false }, ['z=a']]);
  });

  it.each(KEPT_SETTINGS)('undoes the first choice of %s, which a document without it would keep', (name) => {
    const cluster = new GuardedCluster(sites(['x=a']));
    reject(cluster, cluster.apply(sites(['x=a'], { settings: { [name]: false } }), GUARD));
    expect(cluster.config.settings[name]).toBe(true);
  });

  it('keeps later changes, also after more of them than the history holds', () => {
    const cluster = new GuardedCluster(sites(['x=a', 'y=a', 'z=a']));
    const revision = cluster.apply(sites(['x=b', 'y=b']), GUARD);
    cluster.apply(sites(['x=b', 'w=c', 'y=c']));
    cluster.log.run({ type: 'backend.set', pool: 'a', id: 'b2', state: 'draining' });
    cluster.log.isChecked = false;
    for (let at = 0; at < 1_100; at++)
      cluster.log.run({ type: 'backend.set', pool: 'a', id: 'b1', weight: 1 + (at % 2) });
    reject(cluster, revision);
    expect(cluster.routes).toEqual(['x=a', 'w=c', 'y=c', 'z=a']);
    expect(cluster.config.pools[0]?.backends).toMatchObject([{ weight: 2 }, { state: 'draining' }]);
    expect(cluster.guard(revision).kept).toEqual(['listeners.web.routes[2].pool']);
  });

  it('keeps a pool that it added if a later change uses it', () => {
    const cluster = new GuardedCluster(sites(['x=a']));
    const pools = [pool('a'), pool('new')];
    const revision = cluster.apply(sites(['x=new'], { pools }), GUARD);
    cluster.apply(sites(['x=new', 'y=new'], { pools }));
    reject(cluster, revision);
    expect([cluster.routes, cluster.guard(revision).kept]).toEqual([['x=a', 'y=new'], ['pools.new']]);
  });

  it('changes nothing and reports it if the earlier values no longer fit', () => {
    const cluster = new GuardedCluster(sites(['x=a']));
    const revision = cluster.apply(sites(['x=b']), GUARD);
    cluster.log.run({ type: 'resource.delete', kind: 'pool', name: 'a' });
    reject(cluster, revision);
    expect(cluster.routes).toEqual(['x=b']);
    expect(cluster.guard(revision)).toMatchObject({
      status: 'undo-failed',
      evidence: ['it failed', expect.stringContaining('"a"')],
    });
  });

  it('restores a backend that it drained, but keeps a server certificate, which cannot cause errors', () => {
    const document = (route: string, certificate: object, state: string) =>
      sites([route], {
        certificates: [{ name: 'site', ...certificate }],
        pools: [{ name: 'a', backends: [{ ...pool('a').backends[0], state }, pool('a').backends[1]] }, pool('b')],
      });
    const undone = (route: string) => {
      const cluster = new GuardedCluster(document('x=a', CERTIFICATE_ONE, 'enabled'));
      reject(cluster, cluster.apply(document(route, CERTIFICATE_TWO, 'draining'), GUARD));
      const { certificates, pools } = cluster.config;
      return [cluster.routes, certificates[0]?.certPem, pools[0]?.backends[0]?.state];
    };
    expect(undone('x=b')).toEqual([['x=a'], CERTIFICATE_TWO.certPem, 'enabled']);
    expect(undone('x=a')).toEqual([['x=a'], CERTIFICATE_TWO.certPem, 'enabled']);
  });

  it('restores a secret from the history unless it has changed again, and keeps no copy of it', () => {
    const secrets = (one: string, two: string) =>
      sites([], {
        secrets: [
          { name: 'one', value: one },
          { name: 'two', value: two },
        ],
      });
    const cluster = new GuardedCluster(secrets('hidden-1', 'hidden-1'));
    const revision = cluster.apply(secrets('hidden-2', 'hidden-2'), GUARD);
    expect(JSON.stringify([...cluster.log.state.guardedChanges.entries()])).not.toContain('hidden');
    cluster.apply(secrets('hidden-2', 'hidden-3'));
    reject(cluster, revision);
    expect(cluster.config.secrets.map(({ value }) => value)).toEqual(['hidden-1', 'hidden-3']);
  });

  it('bounds the number of active and ended guards', () => {
    const { log } = new GuardedCluster(sites([]));
    const put = (at: number) =>
      log.run({ type: 'resource.put', kind: 'secret', name: `s${at}`, value: { value: 'v' }, guard: GUARD });
    const revisions = Array.from({ length: GUARDS_ACTIVE_MAX_COUNT }, (_, at) => put(at).revision);
    expect([put(-1), log.state.secrets.size]).toMatchObject([{ code: 'CONFLICT' }, GUARDS_ACTIVE_MAX_COUNT]);
    for (const revision of revisions) log.run({ type: 'guard.confirm', revision });
    expect(log.state.guards.size).toBe(GUARDS_ENDED_MAX_COUNT);
  });
});

describe('confirmation', () => {
  it('undoes a change when its time is over, and then refuses the confirmation', () => {
    const cluster = new GuardedCluster(sites(['x=a']));
    const revision = cluster.apply(sites(['x=b']), { confirmWithinMs: 5_000 });
    cluster.run(4_000, {});
    expect([cluster.log.run({ type: 'guard.expire', revision }), cluster.routes]).toMatchObject([
      { changed: false },
      ['x=b'],
    ]);
    cluster.run(2_000, {});
    expect(cluster.routes).toEqual(['x=a']);
    expect(cluster.log.run({ type: 'guard.confirm', revision })).toMatchObject({
      message: `revision ${revision} was already undone: not confirmed within 5 s`,
    });
  });

  it('never undoes a confirmed change, and keeps waiting for the confirmation of a healthy one', () => {
    const outcome = (isConfirmed: boolean, x: number[]) => {
      const cluster = new GuardedCluster(sites(['x=a']));
      const revision = cluster.apply(sites(['x=b']), { ...GUARD, confirmWithinMs: 15_000 });
      if (isConfirmed) cluster.log.run({ type: 'guard.confirm', revision });
      cluster.run(17_000, { routes: { x } });
      return cluster.guard(revision).cause;
    };
    expect([outcome(true, [10]), outcome(true, [10, 10]), outcome(false, [10])]).toEqual([null, null, 'unconfirmed']);
  });
});

describe('shifts', () => {
  /** One of the ten requests reaches the new pool. */
  const GOOD = { routes: { x: counts({ shifted: 1 }) } };

  function shifting() {
    const cluster = new GuardedCluster(sites(['x=a', 'y=a']));
    cluster.run(10_000, GOOD);
    const shift = { type: 'guard.shift', route: 'x', to: 'b', steps: [10, 50, 100], guard: GUARD } as const;
    const { revision } = cluster.log.run(shift);
    const percent = () => cluster.config.listeners[0]?.routes[0]?.split[0]?.weight;
    return { cluster, shift, revision, percent };
  }

  it('moves one route through all steps', () => {
    const { cluster, revision, percent } = shifting();
    const seen = new Set<number | undefined>();
    cluster.run(35_000, () => (seen.add(percent()), GOOD));
    expect([...seen]).toEqual([10, 50, undefined]);
    expect([cluster.routes, cluster.guard(revision).status]).toEqual([['x=b', 'y=a'], 'healthy']);
  });

  it('undoes the first step within three seconds if the new pool fails all of its share', () => {
    const { cluster, percent } = shifting();
    expect(percent()).toBe(10);
    cluster.run(2_800, { routes: { x: counts({ errors: 1, shifted: 1, shiftedErrors: 1 }) } });
    expect(percent()).toBeUndefined();
  });

  it('undoes all steps on an abort, and keeps a change of another route between them', () => {
    const { cluster, revision, percent } = shifting();
    const [listener] = cluster.config.listeners;
    cluster.apply(sites([listener!.routes[0]!, 'y=c']));
    cluster.run(12_000, GOOD);
    expect(percent()).toBe(50);
    cluster.log.run({ type: 'guard.abort', revision });
    expect([cluster.routes, percent()]).toEqual([['x=a', 'y=c'], undefined]);
  });

  it('stops if the new pool gets no requests, and continues from there when it is started again', () => {
    const { cluster, shift, revision, percent } = shifting();
    cluster.run(40_000, { routes: { x: [10] } });
    expect([cluster.guard(revision).status, percent()]).toEqual(['inconclusive', 10]);
    cluster.log.run(shift);
    expect(percent()).toBe(50);
  });

  it('stops if a later change edits the share', () => {
    const { cluster, revision } = shifting();
    cluster.run(8_000, GOOD);
    cluster.apply(sites(['x=c', 'y=a']));
    cluster.run(8_000, GOOD);
    expect([cluster.guard(revision).status, cluster.routes]).toEqual(['inconclusive', ['x=c', 'y=a']]);
  });

  it.each([
    [{ to: 'none' }, 'there is no pool none'],
    [{ to: 'c', route: 'x' }, 'clients would switch'],
    [{ to: 'c' }, 'several pools'],
    [{ to: 'a', route: 'x' }, 'no such route'],
  ])('refuses %o', (selection, message) => {
    const pools = [pool('a'), pool('b'), pool('c', { affinity: { type: 'cookie' } })];
    const { log } = new GuardedCluster(sites(['x=a', 'y=b'], { pools }));
    expect(log.run({ type: 'guard.shift', steps: [50], guard: GUARD, ...selection })).toMatchObject({
      message: expect.stringContaining(message),
    });
  });
});
