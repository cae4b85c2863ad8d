/** Tests that an undo leads to a state that can serve, and never gives access back silently. */
import type { HarmKind } from '@flotilla/shared';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { GuardedCluster, pool, sites } from '../testing/guarded-cluster.ts';

function changed(before: object, after: object, settings: object = {}) {
  const cluster = new GuardedCluster(before);
  const revision = cluster.apply(after, { watchMs: 10_000, ...settings });
  const reject = (result: HarmKind = 'errors') => {
    cluster.log.run({ type: 'guard.verdict', revision, stepRevision: revision, result, evidence: ['it failed'] });
    return cluster.guard(revision);
  };
  return { cluster, reject };
}

const refused = (text: string) => ({
  status: 'undo-failed',
  undoRevision: null,
  evidence: ['it failed', expect.stringContaining(text)],
});

describe('an undo', () => {
  const single = sites(['x=a'], { pools: [pool('a', { backends: [pool('a').backends[0]] })] });

  it('does not remove the last backend in service', () => {
    const { cluster, reject } = changed(single, sites(['x=a']));
    cluster.log.run({ type: 'backend.set', pool: 'a', id: 'b1', state: 'draining' });
    expect(reject()).toMatchObject(refused('pool a would have no backend in service'));
  });

  it('does not remove the last healthy backend', () => {
    const { cluster, reject } = changed(single, sites(['x=a']));
    cluster.log.observe('n1', false, 'a/b1');
    expect(reject()).toMatchObject(refused('pool a would have no healthy backend'));
  });

  it('moves no traffic to a pool that is down, but restores a removed route of one', () => {
    const outcomes = [['x=b', 'y=b'], []].map((routes) => {
      const { cluster, reject } = changed(sites(['x=a', 'y=b']), sites(routes));
      cluster.log.observe('n1', false, 'a/b1', 'a/b2');
      return reject();
    });
    expect(outcomes).toMatchObject([refused('traffic would move to pool a'), { status: 'undone' }]);
  });

  it('returns a standby pool to its idle state', () => {
    const idle = pool('b', { backends: [] });
    const { cluster, reject } = changed(sites(['x=a'], { pools: [pool('a'), idle] }), sites(['x=b']));
    expect([reject().status, cluster.routes]).toEqual(['undone', ['x=a']]);
  });

  const withIdleB = { pools: [pool('a'), pool('b', { backends: [] })] };

  it('returns a standby pool to a share of zero', () => {
    const split = (weight: number) => [{ pool: 'a', split: [{ pool: 'b', weight }] }];
    expect(changed(sites(split(0), withIdleB), sites(split(50))).reject().status).toBe('undone');
  });

  const withRecord = (name: string) =>
    sites([], { steering: { dns: { zones: [{ name: 'lb.test', records: [{ name: 'api', pool: name }] }] } } });
  const withAuth = (name: string) => sites([{ pool: 'a', filters: [{ type: 'forward-auth', pool: name, path: '/' }] }]);

  describe.each([
    ['a DNS record', withRecord],
    ['an access filter', withAuth],
  ])('with %s', (_, using) => {
    it('does not empty its pool', () => {
      expect(changed({ ...using('b'), ...withIdleB }, using('b')).reject()).toMatchObject(refused('pool b would'));
    });

    it('does not move it to a pool that is down', () => {
      const { cluster, reject } = changed(using('b'), using('c'));
      cluster.log.observe('n1', false, 'b/b1', 'b/b2');
      expect(reject()).toMatchObject(refused('traffic would move to pool b'));
    });
  });

  it.each([
    ['pool b would have no backend', sites([])],
    ['traffic would move to pool b', sites(['x=a'], withIdleB)],
  ])('sees from a provided route that %s', (text, after) => {
    const { cluster, reject } = changed(sites([], withIdleB), after);
    const value = { listener: 'web', order: '', route: { match: { host: 'x' }, pool: 'b' } };
    const put = [{ kind: 'route' as const, name: 'x', object: 'x', fingerprint: '', value }];
    cluster.log.run({ type: 'provider.update', provider: 'test', put, remove: [] });
    expect(cluster.log.state.providedRoutes.size).toBe(1);
    expect(reject()).toMatchObject(refused(text));
  });

  it.each([
    [{ host: 'x', pathPrefix: '/old' }, 'undone'],
    [{ host: 'x', path: '/api/old' }, 'undone'],
    [{ host: 'x', pathPrefix: '/api' }, 'undo-failed'],
    [{ pathPrefix: '/api' }, 'undo-failed'],
  ])('of a new route, while the pool of %o is down, ends as %s', (match, status) => {
    const routes = [{ match, pool: 'c' }, 'x=a'];
    const added = { match: { host: 'x', pathPrefix: '/api/new' }, pool: 'b' };
    const { cluster, reject } = changed(sites(routes), sites([added, ...routes]));
    cluster.log.observe('n1', false, 'c/b1', 'c/b2');
    expect(reject().status).toBe(status);
  });

  it('ignores health verdicts that were made with a certificate which it reverts', () => {
    const document = (certificate: object, route: string) =>
      sites(['x=a', route], {
        certificates: [{ name: 'client', ...certificate }],
        pools: [pool('a', { upstream: { tls: { clientCertificate: 'client' } } }), pool('b')],
      });
    const { cluster, reject } = changed(document(CERTIFICATE_ONE, 'y=a'), document(CERTIFICATE_TWO, 'y=b'));
    cluster.log.observe('n1', false, 'a/b1', 'a/b2');
    expect(reject('pool').status).toBe('undone');
  });

  it('restores the only secret without a copy in the public tables', () => {
    const { cluster, reject } = changed(sites([], { secrets: [{ name: 'users', value: 'hunter2' }] }), sites([]));
    expect(JSON.stringify([...cluster.log.state.guardedChanges.entries(), reject()])).not.toContain('hunter2');
    expect(cluster.config.secrets).toMatchObject([{ value: 'hunter2' }]);
  });

  it("restores a pool's client certificate", () => {
    const document = (certificate: object, connectTimeoutMs: number) =>
      sites(['x=a'], {
        certificates: [{ name: 'client', ...certificate }],
        pools: [pool('a', { upstream: { connectTimeoutMs, tls: { clientCertificate: 'client' } } })],
      });
    const { cluster, reject } = changed(document(CERTIFICATE_ONE, 2_000), document(CERTIFICATE_TWO, 3_000));
    expect([reject().status, cluster.config.certificates[0]?.certPem]).toEqual(['undone', CERTIFICATE_ONE.certPem]);
  });
});

describe('access', () => {
  const withListener = (fields: object, more: object = {}) => {
    const document = sites(['x=a'], more);
    return { ...document, listeners: [{ ...document.listeners[0], ...fields }] };
  };
  const withCa = ({ certPem }: { certPem: string }) =>
    withListener(
      { protocol: 'https', tls: { certificates: ['site'], clientCa: 'ca' } },
      {
        certificates: [
          { name: 'site', ...CERTIFICATE_ONE },
          { name: 'ca', certPem },
        ],
      },
    );
  const closed = { match: { host: 'x' }, pool: 'a', filters: [{ type: 'deny' }] };
  const exception = { match: { host: 'x', pathPrefix: '/public' }, pool: 'a' };
  const withSecret = (value: string, route = 'x=a') => sites([route], { secrets: [{ name: 'users', value }] });

  it.each([
    ['secrets.users', withSecret('old'), withSecret('new')],
    ['certificates.ca', withCa(CERTIFICATE_ONE), withCa(CERTIFICATE_TWO)],
    ['listeners.web.routes[removed]', sites([exception, closed]), sites([closed])],
    ['listeners.web.deny', sites(['x=a']), withListener({ deny: ['10.0.0.0/8'] })],
    ['listeners.web.filters', sites(['x=a']), withListener({ filters: [{ type: 'deny' }] })],
    ['listeners.web.routes[0]', sites(['x=a']), sites([{ match: { path: '/a' }, respond: { status: 403 } }, 'x=a'])],
  ])('in %s is given back only by a guard that was asked for, which says so', (path, before, after) => {
    expect(changed(before, after).reject()).toMatchObject({ status: 'undone', reopened: [path] });
    expect(changed(before, after, { isDefault: true }).reject()).toMatchObject(refused(path));
  });

  it('is given back with the rest of a change that fails requests, but not because clients are rejected', () => {
    const outcomes = (['errors', '4xx'] as const).map((cause) =>
      changed(withSecret('old'), withSecret('new', 'x=b'), { isDefault: true }).reject(cause),
    );
    expect(outcomes).toMatchObject([{ status: 'undone', reopened: ['secrets.users'] }, refused('secrets.users')]);
  });
});
