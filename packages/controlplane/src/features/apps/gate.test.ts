/** Which writes need a decision about apps, and what their refusals and results say. */
import { beforeEach, expect, it, vi } from 'vitest';
import { providedRivals, takenHosts } from './rivals.ts';
import { AppLog } from './testing/app-log.ts';
import { ACME, appOf, certificateOf, refusalOf, routesOf, warningsOf } from './testing/samples.ts';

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
  expect(refusalOf(() => log.applyCluster(file, 'blog'))).toContain(
    'app shop: http://shop.test gets pool old instead of pool shop, and loses its filter basic-auth',
  );
  log.applyCluster(file, 'blog,shop');
  expect(routesOf(log).map(({ match, pool }) => `${match.host} ${pool}`)).toEqual(['shop.test old', 'www.test shop']);
});

it.for<[string, object, boolean]>([
  ['a limit', { maxConnections: 50 }, false],
  ['a default route', { routes: [{ pool: 'old' }] }, false],
  ['another site', { routes: [{ match: { host: 'other.test' }, pool: 'old' }] }, false],
  ['an expression for other hosts', { routes: [{ match: { hostRegex: '^pr-' }, pool: 'old' }] }, false],
  ['an expression for its host', { routes: [{ match: { hostRegex: '^sh' }, respond: { status: 403 } }] }, true],
  ['another name', { name: 'web' }, false],
  ['an address rule', { allow: ['10.0.0.0/8'] }, true],
  ['a trusted proxy', { trustedProxies: ['0.0.0.0/0'] }, true],
  ['a refusal for all hosts', { routes: [{ match: { pathPrefix: '/.git' }, respond: { status: 404 } }] }, true],
  ['another port', { port: 81 }, true],
])('a cluster file that gives the listener of an app %s: decision %#', ([_name, fields, isNeeded]) => {
  log.apply(appOf('shop'));
  expect(refusalOf(() => log.applyCluster(clusterWith([], fields))).includes('app shop')).toBe(isNeeded);
});

it('takes a route as an edit only if it has the name of a route of the app, or its pool', () => {
  log.apply(appOf('shop'));
  const match = { host: 'shop.test', pathPrefix: '/cart' };
  expect(refusalOf(() => putRoute('cart', { match, pool: 'old' }))).toContain('shop.test gets other routes');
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
  expect(refusalOf(() => put('certificate', 'shop', other))).toContain('which is not valid for it');
  expect(refusalOf(() => put('certificate', 'shop', { acme: { ...ACME, domains: ['shop.test'] } }))).toContain(
    'another CA',
  );
});

it.for<[string, number]>([
  ['has expired', -7],
  ['is not valid yet', 7],
])('refuses as a renewal a certificate that %s', async ([fault, days]) => {
  log.apply(appOf('shop', { certificates: [shop] }));
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + days * DAY_MS });
  const certificate = await certificateOf('shop', 'shop.test');
  vi.useRealTimers();
  expect(refusalOf(() => put('certificate', 'shop', certificate))).toContain(`certificate shop, which ${fault}`);
});

it('needs a decision to remove a virtual address at which an app is served, but not to add one', () => {
  log.apply(appOf('shop'));
  log.applyCluster({ ...clusterWith([]), steering: { addresses: [{ name: 'public', address: '10.0.0.9/24' }] } });
  expect(refusalOf(() => log.applyCluster(clusterWith([])))).toContain('shop.test at 10.0.0.9 is no longer served');
});

it('reports for a day that an app has taken a name from the wildcard of another', () => {
  log.apply(appOf('early', { hosts: ['early.saas.test'] }));
  log.apply(appOf('tenants', { hosts: ['*.saas.test'] }));
  expect(takenHosts(log.state)).toEqual([]);
  log.apply(appOf('acme', { hosts: ['acme.saas.test'] }), { changeApps: 'tenants' });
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
  [{ pool: 'old' }, 'shop.test', 'shop.test from a route for all hosts of listener http'],
  [{ pool: 'old' }, '*.shop.test', '*.shop.test from a route for all hosts of listener http'],
  [{ match: { host: '*.test' }, respond: { status: 200 } }, 'shop.test', 'from the route for *.test'],
  [{ respond: { status: 404 } }, 'shop.test', 'accepted'],
  [{ match: { hostRegex: '^pr-' }, pool: 'old' }, 'shop.test', 'accepted'],
  [{ match: { hostRegex: '^pr-' }, pool: 'old' }, 'pr-1.test', 'from a route for ^pr- of listener http'],
  [{ pool: 'old' }, 'shop.localhost', 'accepted'],
])('behind the route %j, a new app for %s: %s', ([route, host, text]) => {
  log.applyCluster(clusterWith([route]));
  const file = appOf('shop', { hosts: [host] });
  expect(refusalOf(() => log.apply(file))).toContain(text);
  log.apply(file, { takeOver: true });
  expect(log.apply(file).changed).toBe(false);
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

it("orders from the cluster's CA, or else from the app's own, but never from that of another app", () => {
  const directoryOf = (name: string) => log.state.certificates.get(name)?.acme?.directory;
  const site = (name: string, ...hosts: string[]) => appOf(name, { hosts: hosts.map((host) => `${host}.example.com`) });
  log.apply({ ...site('lab', 'lab'), acme: ACME });
  log.apply([site('shop', 'shop'), site('lab', 'lab', 'test')]);
  log.applyCluster({ ...clusterWith([]), settings: { acme: { directory: 'https://corp.test/acme' } } });
  log.apply(site('shop', 'shop', 'www'));
  expect(['shop', 'test', 'www'].map((name) => directoryOf(`${name}-example-com`))).toEqual([
    expect.stringContaining('letsencrypt.org'),
    ACME.directory,
    'https://corp.test/acme',
  ]);
});

it('warns of a host that the certificate lacks, as for a cluster file', () => {
  put('certificate', 'shop', shop);
  const file = appOf('shop', { certificate: 'shop' });
  expect(warningsOf(log.apply(file))).toBe('');
  expect(warningsOf(log.apply({ ...file, hosts: ['shop.test', 'www.test'] }))).toContain('is valid for www.test');
});
