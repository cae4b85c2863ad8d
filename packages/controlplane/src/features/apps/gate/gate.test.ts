/** Which writes need a decision about apps, and what their refusals and results say. */
import { beforeEach, expect, it, vi } from 'vitest';
import { providedRivals, takenHosts } from './rivals.ts';
import { AppLog } from '../testing/app-log.ts';
import { ACME, appOf, certificateOf, refusalOf, routesOf, warningsOf } from '../testing/samples.ts';

const [shop, renewed, other] = await Promise.all([
  certificateOf('shop', 'shop.test'),
  certificateOf('shop', 'shop.test'),
  certificateOf('shop', 'other.test'),
]);
const DAY_MS = 24 * 3_600_000;
const OLD = { name: 'old', backends: ['127.0.0.1:2'] };
const LOGIN = { filters: [{ type: 'basic-auth', users: 'staff' }] };
const clusterWith = (routes: object[], fields = {}) => ({
  listeners: [{ name: 'http', port: 80, protocol: 'http', routes, ...fields }],
  pools: [OLD],
  secrets: [{ name: 'staff', value: 'ann:{SHA}x' }],
});
const put = (kind: 'secret' | 'certificate', name: string, value: object) =>
  log.write({ type: 'resource.put', kind, name, value });
const putRoute = (name: string, value: object) =>
  log.write({ type: 'resource.put', kind: 'route', listener: 'http', name, value });

let log: AppLog;
beforeEach(() => {
  log = new AppLog();
  log.applyCluster(clusterWith([]));
});

it('says what an old cluster file would take from an app, and applies it only with a decision that lists the app', () => {
  log.apply(appOf('shop', { ...LOGIN, hosts: ['shop.test', 'www.test'] }));
  const file = clusterWith([{ match: { host: 'shop.test' }, pool: 'old' }]);
  expect(refusalOf(() => log.applyCluster(file, 'blog'))).toMatch(
    /app shop: http:\/\/shop.test loses a route[^]*loses a login[^]*gets pool old instead of pool shop/,
  );
  log.applyCluster(file, 'blog,shop');
  expect(routesOf(log).map(({ match, pool }) => `${match.host} ${pool}`)).toEqual(['shop.test old', 'www.test shop']);
});

const outcomeOf = (write: () => { affectedApps: readonly object[] }): string => {
  let listed = 0;
  const refusal = refusalOf(() => (listed = write().affectedApps.length));
  return refusal === 'accepted' ? (listed > 0 ? 'listed' : 'unaffected') : refusal;
};

it.for<[string, string, object]>([
  ['a default route', 'unaffected', { routes: [{ pool: 'old' }] }],
  ['another site', 'unaffected', { routes: [{ match: { host: 'other.test' }, pool: 'old' }] }],
  ['an expression for other hosts', 'unaffected', { routes: [{ match: { hostRegex: '^pr-' }, pool: 'old' }] }],
  ['another name', 'unaffected', { name: 'web' }],
  ['a limit', 'listed', { maxConnections: 50 }],
  ['an address rule', 'listed', { allow: ['10.0.0.0/8'] }],
  ['a filter', 'listed', LOGIN],
  ['a trusted proxy', 'listed', { trustedProxies: ['0.0.0.0/0'] }],
  ['a refusal for all hosts', 'listed', { routes: [{ match: { pathPrefix: '/.git' }, respond: { status: 404 } }] }],
  ['another port', 'http://shop.test is no longer served', { port: 81 }],
])('a cluster file that gives the listener of an app %s: %s', ([_name, outcome, fields]) => {
  log.apply(appOf('shop'));
  expect(outcomeOf(() => log.applyCluster(clusterWith([], fields)))).toContain(outcome);
  expect(outcomeOf(() => log.applyCluster(clusterWith([])))).not.toContain('loses');
});

it('refuses to remove an access rule from the listener of an app, but not to add one', () => {
  log.apply(appOf('shop', { httpPort: 81, plainHttp: true, listener: { deny: ['10.0.0.1'] } }));
  const patch = (deny: string[]) =>
    log.write({ type: 'resource.patch', kind: 'listener', name: 'shop', patch: { deny } });
  expect(outcomeOf(() => patch(['10.0.0.1', '10.0.0.2']))).toBe('listed');
  expect(outcomeOf(() => patch(['10.0.0.2']))).toContain('loses a login or access rule');
});

it.for<[object, object, string]>([
  [{}, { pool: 'old' }, 'listed'],
  [LOGIN, { respond: { status: 410 } }, 'listed'],
  [LOGIN, { pool: 'old', ...LOGIN }, 'listed'],
  [LOGIN, { pool: 'old' }, 'loses a login'],
  [{ routes: [{ match: { pathPrefix: '/cart/admin' }, respond: { status: 404 } }] }, { pool: 'old' }, 'access rule'],
  [{ routes: [{ match: { pathPrefix: '/cart/api' } }] }, { pool: 'old' }, 'loses a route'],
])('ahead of an app with %j, the route %j: %s', ([fields, route, outcome]) => {
  log.apply(appOf('shop', fields));
  const routes = [{ match: { host: 'shop.test', pathPrefix: '/cart' }, ...route }, ...routesOf(log)];
  expect(
    outcomeOf(() => log.write({ type: 'resource.patch', kind: 'listener', name: 'http', patch: { routes } })),
  ).toContain(outcome);
});

it('takes a route as an edit if it has the name of a route of the app, or its pool', () => {
  log.apply(appOf('shop', LOGIN));
  const match = { host: 'shop.test', pathPrefix: '/cart' };
  putRoute('cart', { match, pool: 'shop' });
  putRoute('cart', { match, pool: 'old' });
  expect(log.describe('shop').isEdited).toBe(true);
});

it('names the apps of a rotated secret and of a renewed certificate, and refuses a certificate for other hosts', () => {
  log.apply([appOf('shop', { certificates: [shop] }), appOf('blog', LOGIN)]);
  expect(put('secret', 'staff', { value: 'bob:{SHA}x' }).affectedApps).toEqual([
    { name: 'blog', effects: ['http://blog.test uses a new value of secret staff'], needsDecision: false },
  ]);
  expect(put('certificate', 'shop', renewed).affectedApps).toMatchObject([{ name: 'shop' }]);
  expect(refusalOf(() => put('certificate', 'shop', other))).toContain('loses its valid certificate');
  expect(outcomeOf(() => put('certificate', 'shop', { acme: { ...ACME, domains: ['shop.test'] } }))).toBe('listed');
});

it.for<[string, number]>([
  ['has expired', -7],
  ['is not valid yet', 7],
])('refuses as a renewal a certificate that %s', async ([_fault, days]) => {
  log.apply(appOf('shop', { certificates: [shop] }));
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + days * DAY_MS });
  const certificate = await certificateOf('shop', 'shop.test');
  vi.useRealTimers();
  expect(refusalOf(() => put('certificate', 'shop', certificate))).toContain('loses its valid certificate');
});

it('needs no decision to renumber the virtual address at which an app is served', () => {
  const at = (address: string) => ({
    ...clusterWith([], { addresses: ['public'] }),
    steering: { addresses: [{ name: 'public', address }] },
  });
  log.applyCluster(at('10.0.0.9/24'));
  log.apply(appOf('shop', { address: 'public' }));
  expect(outcomeOf(() => log.applyCluster(at('10.0.0.8/24')))).toBe('unaffected');
});

it('reports for a day that an app has taken a name from the wildcard of another', () => {
  log.apply(appOf('early', { hosts: ['early.saas.test'] }));
  log.apply(appOf('tenants', { hosts: ['*.saas.test'] }));
  expect(takenHosts(log.state)).toEqual([]);
  log.apply(appOf('acme', { hosts: ['acme.saas.test'] }));
  const { meta } = log.state;
  expect(takenHosts(log.state)).toMatchObject([{ summary: expect.stringContaining('*.saas.test of app tenants') }]);
  expect(takenHosts({ ...log.state, meta: { ...meta, logTimeMs: meta.logTimeMs + DAY_MS } })).toEqual([]);
});

it('needs a decision for a file that leaves an app none of its hosts', () => {
  log.apply(appOf('shop', { hosts: ['shop.test', 'www.test'] }));
  log.apply(appOf('shop'));
  const copy = appOf('shop', { hosts: ['staging.test'] });
  expect(refusalOf(() => log.apply(copy, { takeOver: true }))).toContain('http://shop.test is no longer served');
  log.apply(copy, { changeApps: 'shop' });
});

it.for<[object, string, string]>([
  [{ pool: 'old' }, 'shop.test', 'accepted'],
  [{ match: { host: '*.test' }, pool: 'old' }, 'shop.test', 'accepted'],
  [{ respond: { status: 403 } }, 'shop.test', 'accepted'],
  [{ match: { hostRegex: '^pr-' }, pool: 'old', ...LOGIN }, 'shop.test', 'accepted'],
  [{ match: { hostRegex: '^pr-' }, pool: 'old', ...LOGIN }, 'pr-1.test', 'pr-1.test from behind a login'],
  [{ pool: 'old', ...LOGIN }, '*.shop.test', '*.shop.test from behind a login'],
  [{ match: { host: '*.test' }, pool: 'old', ...LOGIN }, 'shop.test', 'shop.test from behind a login'],
  [{ match: { host: '*.test' }, respond: { status: 403 } }, 'shop.test', 'shop.test from behind a login'],
])('behind the route %j, a new app for %s: %s', ([route, host, text]) => {
  log.applyCluster(clusterWith([route]));
  const file = appOf('shop', { hosts: [host] });
  expect(refusalOf(() => log.apply(file))).toContain(text);
  log.apply(file, { takeOver: true });
  expect(log.apply(file).changed).toBe(false);
});

it('lets an exact host leave a wildcard or a default route with a login only if it keeps that login', () => {
  log.applyCluster(clusterWith([{ pool: 'old', ...LOGIN }]));
  const wild = appOf('wild', { hosts: ['*.test'], ...LOGIN });
  log.apply(wild);
  expect(refusalOf(() => log.apply(appOf('shop')))).toContain('app wild: http://shop.test loses a login');
  log.apply(appOf('shop', LOGIN));
  log.apply(appOf('blog'), { changeApps: 'wild' });
  expect(refusalOf(() => log.apply([wild, appOf('wiki')]))).toContain('app wild: http://wiki.test loses a login');
});

it('takes the host and the containers of a label with takeOver, and reports the label as long as it has the host', () => {
  const item = (kind: 'pool' | 'endpoints' | 'route', value: object) =>
    ({ kind, name: 'shop', object: 'container shop', value, fingerprint: '1' }) as const;
  const resources = [
    item('pool', {}),
    item('endpoints', [{ address: '127.0.0.1:3', state: 'ready' }]),
    item('route', { listener: 'http', order: '1', route: { match: { host: 'shop.test' }, pool: 'shop' } }),
  ];
  const source = { type: 'provider.update', provider: 'docker', node: 'n1' } as const;
  log.must({ ...source, put: resources, remove: [] });
  const [file, backend] = [appOf('shop', { backends: [] }), log.state.backends.get('shop/127-0-0-1-3')];
  for (const host of ['shop.test', '*.test'])
    expect(refusalOf(() => log.apply(appOf('web', { hosts: [host] })))).toContain('from container shop of docker');
  expect(warningsOf(log.apply(file, { takeOver: true }))).toBe('');
  expect(backend).toBeDefined();
  expect(log.state.backends.get('shop/127-0-0-1-3')).toEqual(backend);
  expect(providedRivals(log.state).join()).toContain('container shop gets no requests for shop.test, because app shop');
  log.must({ ...source, put: [], remove: [{ kind: 'route', name: 'shop' }] });
  expect(providedRivals(log.state)).toEqual([]);
});

it('warns of a host that the certificate lacks, as for a cluster file', () => {
  put('certificate', 'shop', shop);
  const file = appOf('shop', { certificate: 'shop' });
  expect(warningsOf(log.apply(file))).toBe('');
  expect(warningsOf(log.apply({ ...file, hosts: ['shop.test', 'www.test'] }))).toContain('is valid for www.test');
});
