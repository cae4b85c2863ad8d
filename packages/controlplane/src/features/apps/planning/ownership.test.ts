/** What an app may claim, take over and remove, and what it leaves to other sites. */
import { LEVEL_OF } from '@flotilla/shared';
import { beforeEach, describe, expect, it } from 'vitest';
import { AppLog } from '../testing/app-log.ts';
import { ACME, appOf, backendOf, certificateOf, namesIn, refusalOf, routesOf, warningsOf } from '../testing/samples.ts';

const [shop, blog, wild] = await Promise.all([
  certificateOf('shop', 'shop.test'),
  certificateOf('blog', 'blog.test'),
  certificateOf('wild', '*.test'),
]);
const site = (host: string, pool = 'old') => ({ match: { host }, pool });
const http = (routes: object[], fields = {}) => ({ name: 'http', port: 80, protocol: 'http', routes, ...fields });
const https = (routes: object[], tls: object, fields = {}) => ({
  name: 'https',
  port: 443,
  protocol: 'https',
  tls,
  routes,
  ...fields,
});
const OLD = { name: 'old', backends: [{ id: 'b1', address: '127.0.0.1:1' }] };

let log: AppLog;
beforeEach(() => void (log = new AppLog()));

describe('names', () => {
  it.for<[string, object]>([
    ['hosts[0]: shop.test belongs to app shop', { hosts: ['shop.test'] }],
    ['pools[0].name: pool shop belongs to app shop', { pools: [{ name: 'shop' }] }],
    ['routes[0].pool: pool shop belongs to app shop', { routes: [{ match: { path: '/x' }, pool: 'shop' }] }],
    ['certificate: certificate shop belongs to app shop', { certificate: 'shop' }],
    ['certificates[0].name: certificate shop belongs to app shop', { certificates: [{ ...blog, name: 'shop' }] }],
    ['httpsPort: port 8443 belongs to app shop', { certificates: [blog], httpsPort: 8443 }],
  ])('refuses an app with %s, alone and in one request with the owner', ([text, fields]) => {
    const owner = appOf('shop', { certificates: [shop], httpsPort: 8443, listener: { allow: ['10.0.0.0/8'] } });
    expect(refusalOf(() => log.apply([owner, appOf('blog', fields)]))).toContain(`apps[1].${text}`);
    log.apply(owner);
    expect(refusalOf(() => log.apply(appOf('blog', fields), { takeOver: true }))).toContain(text);
  });

  it('refuses the name of a pool that another site uses, and needs takeOver for an unused one', () => {
    log.applyCluster({ listeners: [http([site('other.test')])], pools: [OLD, { name: 'shop' }] });
    expect(refusalOf(() => log.apply(appOf('old'), { takeOver: true }))).toContain(
      'pool old is used by host other.test',
    );
    expect(refusalOf(() => log.apply(appOf('shop')))).toContain('takes over pool shop');
    log.apply(appOf('shop', { routes: [{ match: { path: '/x' }, pool: 'old' }] }), { takeOver: true });
    log.delete('shop');
    expect(namesIn(log, 'pools')).toEqual(['old']);
  });

  it('rejects a command whose app or names have changed since it was computed, and accepts that of another app', () => {
    const [first, second, rival, other] = [
      appOf('shop'),
      appOf('shop', { algorithm: 'random' }),
      appOf('copy', { hosts: ['shop.test'] }),
      appOf('blog'),
    ].map((file) => log.commandOf(log.propose(file)));
    expect([first, second, rival, other].map((command) => log.run(command!))).toMatchObject([
      { ok: true },
      { code: 'VERSION_MISMATCH' },
      { code: 'VERSION_MISMATCH' },
      { ok: true },
    ]);
    expect(
      log.run(log.commandOf({ ...log.propose(appOf('new')), records: [{ name: 'blog', owns: ['pool/shop'] }] })),
    ).toMatchObject({
      message: 'pool shop belongs to app shop',
    });
  });

  it('renames an app, and moves a host between two apps, without touching their pools and certificates', () => {
    log.apply(appOf('shop', { hosts: ['shop.test', 'www.test'], acme: ACME }));
    const rows = () => [
      log.state.pools.get('shop'),
      ...namesIn(log, 'certificates').map((name) => log.state.certificates.get(name)),
    ];
    const before = rows();
    const store = appOf('store', { renamedFrom: 'shop', hosts: ['shop.test', 'www.test'], acme: ACME });
    log.apply(store);
    expect([log.names, log.apply(store).changed]).toEqual([['store'], false]);
    log.apply([appOf('www', { acme: ACME }), { ...store, hosts: ['shop.test'] }]);
    expect(rows().every((row, at) => row === before[at])).toBe(true);
    log.delete('store');
    expect([namesIn(log, 'certificates'), routesOf(log, 'https').map(({ name }) => name)]).toEqual([
      ['www-test'],
      ['www'],
    ]);
  });

  it('takes a name from a wildcard app, and is listed as affected by a route that is put ahead of it', () => {
    log.apply(appOf('wild', { hosts: ['*.test'] }));
    log.apply(appOf('shop'));
    const { affectedApps } = log.write({
      type: 'resource.put',
      kind: 'route',
      listener: 'http',
      name: 'all',
      before: 'shop',
      value: { match: { pathPrefix: '/static' }, pool: 'wild' },
    });
    expect(affectedApps).toContainEqual(
      expect.objectContaining({ name: 'shop', effects: ['http://shop.test gets other routes or rules'] }),
    );
  });

  it('warns if a wildcard app keeps the host on a port that the app does not use', () => {
    log.apply(appOf('wild', { hosts: ['*.test'], certificates: [wild] }));
    expect(warningsOf(log.apply(appOf('shop')))).toContain('https://shop.test stays with app wild');
    expect(warningsOf(log.apply(appOf('blog', { certificates: [blog] })))).not.toContain('stays with');
    expect(warningsOf(log.apply(appOf('blog', { plainHttp: true })))).toContain(
      'https://blog.test stays with app wild',
    );
  });

  it('warns once if a later wildcard app gets a host on a port that its app does not use', () => {
    log.apply([appOf('shop'), appOf('blog', { certificates: [blog] })]);
    const file = appOf('wild', { hosts: ['*.test'], certificates: [wild] });
    expect(warningsOf(log.apply(file))).toBe(
      'hosts[0]: https://shop.test goes to this app, because app shop does not use that port',
    );
    expect(warningsOf(log.apply({ ...file, algorithm: 'maglev' }))).toBe('');
  });

  it('reports its certificates and its own listener, whatever their names', () => {
    log.applyCluster({ listeners: [http([], { name: 'shop' }), http([], { name: 'shop-9', port: 81 })] });
    log.apply(appOf('shop', { certificates: [shop], httpsPort: 8443, listener: { allow: ['10.0.0.0/8'] } }));
    log.apply(appOf('blog'));
    expect(['shop', 'blog'].map((name) => log.describe(name))).toMatchObject([
      { certificates: ['shop'], listener: 'shop-2' },
      { certificates: [], listener: null },
    ]);
  });
});

describe('listeners', () => {
  it('rewrites no listener for a change of backends, and no route of another app', () => {
    log.apply([appOf('shop', { certificates: [shop] }), appOf('blog')]);
    const [rows, other] = [[...log.state.listeners.entries()].map(([, row]) => row), routesOf(log)[1]];
    log.apply(appOf('shop', { certificates: [shop], backends: ['127.0.0.1:2'] }));
    expect(rows.map((row) => log.state.listeners.get(row.name) === row)).toEqual([true, true]);
    log.apply(appOf('shop', { plainHttp: true }));
    expect(routesOf(log)[1]).toBe(other);
  });

  it('needs a decision if a listener of its own takes an address from other sites, and removes it with the app', () => {
    log.apply(appOf('blog'));
    const admin = appOf('admin', { address: '127.0.0.2', listener: { allow: ['10.0.0.0/8'] } });
    expect(refusalOf(() => log.apply(admin))).toContain('http://blog.test at 127.0.0.2 is no longer served');
    log.must({
      type: 'resource.put',
      kind: 'route',
      listener: 'http',
      name: 'a',
      value: { respond: { status: 404 }, match: { host: 'a.test' } },
    });
    expect(refusalOf(() => log.apply(admin, { changeApps: 'blog' }))).toContain('from the sites of listener http');
    log.apply(admin, { changeApps: 'blog', takeOver: true });
    log.apply(appOf('shop'));
    log.apply(appOf('admin', { address: '*' }));
    expect([namesIn(log, 'listeners'), routesOf(log).length]).toEqual([['http'], 4]);
  });

  it('keeps the settings of a shared listener when its last app and certificate go', () => {
    log.apply(appOf('shop', { certificates: [shop] }));
    for (const name of ['http', 'https'])
      log.must({ type: 'resource.patch', kind: 'listener', name, patch: { allow: ['10.0.0.0/8'] } });
    expect(warningsOf(log.delete('shop'))).toContain('certificate shop stays');
    expect([...log.state.listeners.entries()].map(([, { allow, routes }]) => [allow, routes])).toEqual(
      Array(2).fill([['10.0.0.0/8'], []]),
    );
    log.apply(appOf('shop', { certificates: [shop] }));
  });

  it('redirects to the published HTTPS port, whichever node applies the app, and warns of an unpublished one', () => {
    const published = (first: number) => [80, 443].map((target, at) => ({ target, published: first + at }));
    log.node = { ...log.node, publishedPorts: published(8_000) };
    expect(log.apply(appOf('shop', { certificates: [shop] })).apps[0]?.hosts[0]?.url).toBe('https://shop.test:8001/');
    expect(routesOf(log)[0]?.redirect?.port).toBe(8_001);
    log.node = { ...log.node, publishedPorts: published(9_000) };
    expect(log.apply(appOf('shop', { certificates: [shop] })).changed).toBe(false);
    expect(warningsOf(log.apply(appOf('blog', { httpPort: 81 })))).toContain(
      'httpPort: port 81 of n1 is not published',
    );
  });
});

describe('certificates', () => {
  it('refuses one that another site would get during an upgrade, and one that has none of its hosts', () => {
    log = new AppLog(LEVEL_OF.assignedCertificates - 1);
    log.applyCluster({
      listeners: [https([site('other.test')], { certificates: ['wild'] })],
      pools: [OLD],
      certificates: [wild],
    });
    const both = { name: 'both', acme: { ...ACME, domains: ['shop.test', 'other.test'] } };
    for (const certificate of [both, { ...wild, name: 'own' }])
      expect(refusalOf(() => log.apply(appOf('shop', { certificates: [certificate] })))).toContain(
        'also be presented for other.test',
      );
    expect(refusalOf(() => log.apply(appOf('shop', { certificates: [blog] })))).toContain(
      "certificates[0]: has none of the app's hosts",
    );
  });

  it('refuses a host for which the certificate of another app would be presented during an upgrade', () => {
    log = new AppLog(LEVEL_OF.assignedCertificates - 1);
    log.apply(
      appOf('shop', { certificates: [{ name: 'both', acme: { ...ACME, domains: ['shop.test', 'blog.test'] } }] }),
    );
    expect(refusalOf(() => log.apply(appOf('blog', { certificates: [blog] })))).toContain(
      'would get certificate both of app shop',
    );
  });

  it('keeps the default certificate of other sites, and refuses a successor that it would hide', () => {
    log.apply([appOf('shop', { certificates: [shop] }), appOf('blog', { certificates: [blog] })]);
    log.must({
      type: 'resource.put',
      kind: 'route',
      listener: 'https',
      name: 'rest',
      value: { respond: { status: 404 } },
    });
    const successor = appOf('shop', { certificates: [{ ...shop, name: 'next' }] });
    expect(refusalOf(() => log.apply(successor))).toContain('would keep certificate shop');
    log.delete('shop');
    expect(log.state.listeners.get('https')?.tls?.certificates).toEqual(['shop', 'blog']);
  });

  it('adds and removes its entry in certificateByName', () => {
    const certificateByName = { 'other.test': 'wild' };
    log.applyCluster({
      listeners: [https([site('other.test')], { certificates: ['wild'], certificateByName })],
      pools: [OLD],
      certificates: [wild],
    });
    log.apply(appOf('shop', { certificates: [shop] }));
    expect(log.state.listeners.get('https')?.tls?.certificateByName).toEqual({
      ...certificateByName,
      'shop.test': 'shop',
    });
    log.delete('shop');
    expect(log.state.listeners.get('https')?.tls).toMatchObject({ certificates: ['wild'], certificateByName });
  });

  it('leaves the pool and the certificate of a deleted app to a site that has come to use them', () => {
    log.apply(appOf('wild', { hosts: ['*.test'], certificates: [wild] }));
    log.must({
      type: 'resource.put',
      kind: 'route',
      listener: 'https',
      name: 'other.test',
      value: site('other.test', 'wild'),
    });
    expect(warningsOf(log.delete('wild'))).toMatch(/pool wild stays.*host other.test.*\n.*certificate wild stays/);
    expect([log.names, namesIn(log, 'pools'), namesIn(log, 'certificates')]).toEqual([[], ['wild'], ['wild']]);
  });
});

describe('a takeover', () => {
  it('keeps the pool, its IDs, states and verdicts and the certificate, and removes what only the old routes used', () => {
    const routes = [{ match: { host: 'shop.test', pathPrefix: '/api' }, pool: 'api' }, site('shop.test')];
    const order = { name: 'order', acme: { ...ACME, domains: ['shop.test'] } };
    log.applyCluster({
      listeners: [https(routes, { certificates: ['order'] })],
      pools: [OLD, { name: 'api' }],
      certificates: [order],
    });
    log.observe('n1', true, 'old/b1');
    log.must({ type: 'backend.set', pool: 'old', id: 'b1', state: 'draining' });
    const certificate = log.state.certificates.get('order');
    expect(refusalOf(() => log.apply(appOf('shop')))).toContain('takes over shop.test');
    log.apply(appOf('shop'), { takeOver: true });
    expect([namesIn(log, 'pools'), backendOf(log, 'old/b1')?.state, log.verdict('old/b1')]).toEqual([
      ['old'],
      'draining',
      'up',
    ]);
    expect(log.state.certificates.get('order')).toBe(certificate);
    expect(log.apply(appOf('shop')).changed).toBe(false);
    log.delete('shop');
    expect([namesIn(log, 'pools'), namesIn(log, 'certificates')]).toEqual([[], []]);
  });

  it('gets a pool of its own if another site uses the old one, and warns of a listener that it leaves', () => {
    const listeners = [
      http([site('shop.test'), site('other.test')]),
      http([site('shop.test')], { name: 'alt', port: 8080 }),
    ];
    log.applyCluster({ listeners, pools: [OLD] });
    expect(warningsOf(log.apply(appOf('shop'), { takeOver: true }))).toContain('no longer be served by listener alt');
    expect(routesOf(log).map(({ pool }) => pool)).toEqual(['shop', 'old']);
  });

  it('keeps the old certificate until the ordered one is issued', () => {
    log.applyCluster({
      listeners: [http([site('shop.test')]), https([site('shop.test')], { certificates: ['shop'] })],
      pools: [OLD],
      certificates: [shop],
    });
    const file = appOf('shop', { acme: ACME });
    log.apply(file, { takeOver: true });
    log.settle();
    expect(namesIn(log, 'certificates')).toEqual(['shop', 'shop-test']);
    log.issue('shop-test', shop);
    log.settle();
    expect([routesOf(log)[0]?.redirect?.scheme, namesIn(log, 'certificates')]).toEqual(['https', ['shop-test']]);
  });
});

describe('a whole-cluster file', () => {
  const login = { filters: [{ type: 'basic-auth', users: 'staff' }], routes: [{ match: { path: '/x' }, pool: 'old' }] };
  const allow = ['10.0.0.0/8'];

  it('that lacks what an app needs keeps it, but gives its listener the default settings', () => {
    const secrets = [
      { name: 'staff', value: 'users' },
      { name: 'unused', value: 'text' },
    ];
    log.applyCluster({
      listeners: [https([site('other.test')], { certificates: ['wild'] }, { allow })],
      pools: [OLD],
      certificates: [wild],
      secrets,
    });
    log.apply(appOf('shop', { ...login, certificate: 'wild' }));
    expect(log.applyCluster({}).kept).toEqual([
      'apps.shop',
      'listeners.https',
      'listeners.http',
      'pools.old',
      'certificates.wild',
      'secrets.staff',
    ]);
    expect(log.state.listeners.get('https')).toMatchObject({ routes: [{ name: 'shop.0' }, { name: 'shop' }] });
    expect(log.state.listeners.get('https')?.allow).toBeUndefined();
    expect([log.describe('shop').edits, log.applyCluster({}).changed]).toEqual([[], false]);
  });

  it("that lacks the CA of an app's filter keeps it, although the app does not need it to be valid", () => {
    log.apply(appOf('shop', { certificates: [shop], filters: [{ type: 'client-certificate', ca: 'staff' }] }));
    log.applyCluster({ certificates: [{ name: 'staff', certPem: blog.certPem }] });
    expect(log.applyCluster({}).kept).toContain('certificates.staff');
  });

  it("whose wildcard certificate covers an app leaves the app's own certificate on the listener", () => {
    log.apply(appOf('shop', { certificates: [shop] }));
    log.applyCluster({ listeners: [https([], { certificates: ['wild'] })], certificates: [wild] });
    expect(log.state.listeners.get('https')?.tls?.certificates).toEqual(['wild', 'shop']);
  });

  it('lists an app whose pool it changes, and cannot overwrite an app that was applied meanwhile', () => {
    log.apply(appOf('shop'));
    expect(log.applyCluster({ pools: [{ name: 'shop' }] }).affectedApps).toMatchObject([{ name: 'shop' }]);
    expect(log.run({ type: 'config.replace', document: {}, ifApps: '0.0' })).toMatchObject({ code: 'CONFLICT' });
  });

  it('that removes an app frees its names, and a rollback brings the app back', () => {
    const { revision } = log.apply(appOf('shop'));
    log.must({ type: 'config.replace', document: {} });
    log.applyCluster({ listeners: [http([site('shop.test')])], pools: [OLD] });
    expect(log.names).toEqual([]);
    log.must({ type: 'config.rollback', revision });
    expect(log.describe('shop')).toMatchObject({ isEdited: false });
    expect(log.apply(appOf('shop')).apps[0]?.edits).toEqual([]);
  });
});
