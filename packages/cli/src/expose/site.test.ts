/** Tests the app that `expose` builds, and the edit of `proxy`. No node is involved, so no CA is contacted. */
import type { App, Document, Route } from '@flotilla/shared/apps';
import { validateConfig } from '@flotilla/shared/schema';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { collectTargets } from './arguments.ts';
import { firstApp } from './current-app.ts';
import { findLostRule } from './lost-rules.ts';
import { withOrder } from './order-settings.ts';
import { proxyAll } from './proxy-site.ts';
import { withOptions } from './site-app.ts';
import type { SiteOptions } from './site-options.ts';
import { chooseAddress } from './virtual-address.ts';

const EMPTY: Document = { listeners: [], pools: [], certificates: [] };
const DIRECTORY = 'https://ca.test/directory';
const ADDRESS = '10.0.0.1:80';
const OLD = { name: 'old', backends: [{ id: 'b1', address: ADDRESS }] };
const OWN = { match: { host: 'a.test' }, pool: 'old' };
const OFFICE = ['10.1.0.0/16'];

/** Validates a document and adds its defaults, as the cluster does. */
function stored(document: object): Document {
  const result = validateConfig(document);
  if (!result.ok) throw new Error(JSON.stringify(result.errors));
  return result.config;
}

const web = (routes: object[], more = {}) => ({ name: 'web', port: 80, protocol: 'http', routes, ...more });
const withRoutes = (...routes: object[]): Document => stored({ listeners: [web(routes)], pools: [OLD] });

const optionsOf = (to: string, more: Partial<SiteOptions> = {}): SiteOptions => ({ to: collectTargets(to), ...more });

/** Also checks that repeating the command changes nothing. */
function repeat(app: App, to: string, more?: Partial<SiteOptions>): App {
  const result = withOptions(app, optionsOf(to, more));
  expect(withOptions(result, optionsOf(to, more))).toEqual(result);
  return result;
}

const expose = (document: Document, to: string, more?: Partial<SiteOptions>): App =>
  repeat(firstApp(document, 'a.test', optionsOf(to), []), to, more);

const summary = ({ match, pool }: Route): string => `${match?.host ?? ''}${match?.pathPrefix ?? ''}>${pool}`;
const routesOf = ({ listeners }: Document): string[] => listeners[0]!.routes.map(summary);
const addressesOf = ({ pools }: Document): string[][] => pools.map(({ backends }) => backends!.map((b) => b.address));

describe('the app of expose', () => {
  it('names a new app after its host, and avoids the names of other apps and pools', () => {
    const backends = [{ id: '10-0-0-1-80', address: ADDRESS }];
    expect(expose(EMPTY, ADDRESS)).toEqual({ app: 'a-test', hosts: ['a.test'], failOpen: true, backends });
    const document = { ...EMPTY, pools: [{ name: 'a-test-2' }] };
    expect(firstApp(document, 'a.test', optionsOf(ADDRESS), ['a-test']).app).toBe('a-test-3');
  });

  it('keeps the port, the pool and the staying backends of a running site, but not their states', () => {
    const staying = { id: 'b1', address: ADDRESS, weight: 7 };
    const backends = [
      { ...staying, state: 'draining' },
      { id: 'b2', address: '10.0.0.2:80' },
    ];
    const pools = [{ name: 'old', algorithm: 'ewma', backends }];
    const app = expose(stored({ listeners: [web([OWN], { port: 8080 })], pools }), `10.0.0.3:80,${ADDRESS}`);
    expect(app).toMatchObject({ app: 'old', httpPort: 8080, algorithm: 'ewma' });
    expect(app.backends).toEqual([staying, { id: '10-0-0-3-80', address: '10.0.0.3:80' }]);
  });

  it('keeps --public only while --to names no other backend', () => {
    const exposed = expose(EMPTY, `${ADDRESS},10.0.0.2:80`, { public: true });
    const adopted = (to: string) => expose(withRoutes({ ...OWN, public: true }), to);
    const isPublic = (app: App): boolean => JSON.stringify(app).includes('"public":true');
    const staying = [repeat(exposed, ADDRESS), repeat(exposed, ':1', { public: true }), adopted(ADDRESS)];
    const ended = [repeat(exposed, ':1'), repeat(exposed, `${ADDRESS},:1`), adopted(':1')];
    expect([...staying, ...ended].map(isPublic)).toEqual([true, true, true, false, false, false]);
  });

  it('copies a pool that another site uses, and the routes for all hosts that lead to the same backend', () => {
    const upload = { match: { pathPrefix: '/upload' }, pool: 'old', maxRequestBodyBytes: 5_000 };
    const shared = expose(withRoutes(OWN, { pool: 'old' }), ':1');
    expect([shared.app, shared.routes]).toEqual(['a-test', undefined]);
    const general = withRoutes(upload, { pool: 'old' });
    expect(expose(general, ADDRESS)).toMatchObject({ app: 'a-test', routes: [{ ...upload, pool: 'a-test' }] });
    expect(expose(general, ':1').routes).toBeUndefined();
  });

  it('only refers to a further pool that another site uses too', () => {
    const chat = (host: string) => ({ match: { host, pathPrefix: '/ws' }, pool: 'chat' });
    const listeners = [web([chat('a.test'), OWN, chat('b.test'), { pool: 'old' }])];
    const app = expose(stored({ listeners, pools: [OLD, { ...OLD, name: 'chat' }] }), ':1');
    expect([app.routes, app.pools]).toEqual([[{ match: { pathPrefix: '/ws' }, pool: 'chat' }], undefined]);
  });

  it('lets a health check that names its site follow a move to HTTPS, and keeps one that was written by hand', () => {
    const healthAfter = (health: object) =>
      expose(stored({ listeners: [web([OWN])], pools: [{ ...OLD, health }] }), ADDRESS).health;
    const headers = { 'X-Forwarded-Host': 'a.test', 'X-Forwarded-Proto': 'http' };
    expect(Object.keys(healthAfter({ host: 'a.test', headers })!)).toEqual(['path', 'expectStatus']);
    expect(healthAfter({ host: 'status.test', headers })).toMatchObject({ host: 'status.test', headers });
  });

  it('requires success from a new health path, and keeps that path if the option is left out', () => {
    const app = expose(withRoutes(OWN), ADDRESS, { healthPath: '/up' });
    expect([app.health, repeat(app, ':1').health]).toEqual([{ path: '/up' }, { path: '/up' }]);
  });

  it('verifies https backends, and keeps TLS only for backends that stay', () => {
    const secure = expose(EMPTY, 'https://10.0.0.1');
    const later = [
      secure,
      repeat(secure, '10.0.0.1:443', { skipVerify: true }),
      repeat(secure, 'http://10.0.0.1:443'),
      repeat(secure, ':3000'),
    ];
    expect(later.map(({ upstream }) => upstream?.tls)).toEqual([{ verify: true }, { verify: false }, null, null]);
  });

  it('keeps the choice of HTTP or a certificate until an option replaces it', () => {
    const choiceOf = ({ plainHttp, certificate, acme, httpsPort }: App) => ({
      plainHttp,
      certificate,
      acme,
      httpsPort,
    });
    const secure = expose(EMPTY, ':1', { certificate: 'one', httpsPort: 8443 });
    const plain = repeat(secure, ':1', { plainHttp: true });
    expect([repeat(secure, ':2'), repeat(plain, ':2'), repeat(plain, ':1', { acme: true })].map(choiceOf)).toEqual([
      { certificate: 'one', httpsPort: 8443 },
      { plainHttp: true },
      { acme: {} },
    ]);
  });

  it('refuses a site that no app can describe', () => {
    const listeners = [web([OWN]), web([OWN], { name: 'further', port: 81 })];
    expect(() => expose(stored({ listeners, pools: [OLD] }), ADDRESS)).toThrow(/cannot become an app.*get config/s);
  });
});

describe('the order of expose', () => {
  const { certPem } = CERTIFICATE_TWO;
  const account = { directory: DIRECTORY, email: 'ops@example.com' };
  const app = expose(EMPTY, ':1');
  const orderFor = (host: string, acme: object) => ({ name: host, acme: { domains: [host], ...acme } });
  const withCertificates = (...certificates: Document['certificates']): Document => ({ ...EMPTY, certificates });

  it('uses the CA of another app, with a copy of its bundle', () => {
    const document = withCertificates({ name: 'b-ca', certPem }, orderFor('b.test', { ...account, ca: 'b-ca' }));
    expect(withOrder(app, optionsOf(':1'), document, ['b-ca'])).toMatchObject({
      acme: { ...account, ca: 'a-test-ca' },
      certificates: [{ name: 'a-test-ca', certPem }],
    });
    expect(withOrder(app, optionsOf(':1'), document, []).acme).toEqual({ ...account, ca: 'b-ca' });
  });

  it('drops the bundle of the previous CA', () => {
    const first = withOrder(app, optionsOf(':1', { acmeDirectory: DIRECTORY, acmeCaPem: certPem }), EMPTY, []);
    const document = withCertificates(...first.certificates!, orderFor('a.test', first.acme!));
    expect(withOrder(first, optionsOf(':1'), document, ['a-test-ca'])).toEqual(first);
    const directory = 'https://other.test/directory';
    const moved = withOrder(first, optionsOf(':1', { acmeDirectory: directory }), document, ['a-test-ca']);
    expect(moved).toEqual({ ...app, acme: { directory } });
  });

  it('does not guess between two CAs, unless the cluster names its own', () => {
    const document = withCertificates(orderFor('b.test', account), orderFor('c.test', {}));
    expect(() => withOrder(app, optionsOf(':1'), document, [])).toThrow('different CAs');
    expect(withOrder(app, optionsOf(':1'), { ...document, settings: { acme: account } }, [])).toEqual(app);
  });
});

describe('the access rules that expose would lose', () => {
  const denial = { type: 'deny', when: { pathPrefix: '/admin' } };
  const admin = { match: { pathPrefix: '/admin' }, pool: 'old', filters: [{ type: 'deny', when: { method: 'PUT' } }] };
  const git = { match: { pathPrefix: '/.git' }, respond: { status: 403 } };
  const secure = (more: object) =>
    web([], { name: 'secure', port: 443, protocol: 'https', tls: { certificates: ['one'] }, ...more });

  it.each<[string, object[], number, string | null]>([
    ['a listener that it leaves', [web([OWN], { allow: OFFICE })], 443, 'the allow list of listener web'],
    ['a filter of that listener', [web([OWN], { filters: [denial] })], 443, 'the deny filter of listener web'],
    ['a listener on which it stays', [web([{ pool: 'old' }], { allow: OFFICE })], 80, null],
    ['a new listener with the same rule', [web([OWN], { allow: OFFICE }), secure({ allow: OFFICE })], 443, null],
    [
      'the deny list of another name',
      [web([{ ...OWN, match: { host: 'b.test' } }], { deny: OFFICE })],
      443,
      'the deny list of listener web',
    ],
    [
      'the only route of another name',
      [web([{ ...OWN, match: { host: 'b.test', clientIp: OFFICE } }])],
      80,
      'the conditions of routes[0] of listener web',
    ],
    ['a listener that does not serve it', [web([], { allow: OFFICE })], 443, null],
    ['a route for all hosts', [web([admin, { pool: 'old' }])], 80, 'the access rule in routes[0] of listener web'],
    ['a refusal that stays in front', [web([git, { pool: 'old' }])], 80, null],
    [
      'a route for only some requests',
      [web([{ ...admin, filters: [] }])],
      80,
      'the conditions of routes[0] of listener web',
    ],
  ])('compares the app with %s', (_name, listeners, port, rule) => {
    const document = stored({ listeners, pools: [OLD], certificates: [{ name: 'one', ...CERTIFICATE_ONE }] });
    const destination = { host: 'a.test', protocol: port === 80 ? 'http' : 'https', port, address: null } as const;
    expect(findLostRule(document, destination, optionsOf(ADDRESS))).toBe(rule);
  });
});

it('adds a virtual address once, and finds it by name or IP address', () => {
  const { steering } = chooseAddress(EMPTY, '10.0.0.100/24');
  expect(steering).toEqual({ addresses: [{ name: 'web', address: '10.0.0.100/24' }] });
  const document = stored({ steering });
  for (const address of ['web', '10.0.0.100', '10.0.0.100/24'])
    expect(chooseAddress(document, address)).toEqual({ name: 'web', steering: null });
  expect(chooseAddress(document, '10.0.0.101/24').name).toBe('web-2');
  expect(() => chooseAddress(document, '10.0.0.100/16')).toThrow('is 10.0.0.100/24');
  expect(() => chooseAddress(document, '10.0.0.101')).toThrow('prefix length');
});

describe('proxy', () => {
  const proxy = (document: Document, to: string): Document =>
    stored(proxyAll(document, 80, { to: collectTargets(to) }).document);

  it('sends all requests to the backends, and keeps other routes when they change', () => {
    expect(routesOf(proxy(EMPTY, ':1'))).toEqual(['>app']);
    const edited = proxy(withRoutes({ match: { pathPrefix: '/api' }, pool: 'old' }), ':1');
    const changed = proxy(edited, ':2');
    expect(routesOf(changed)).toEqual(['/api>old', '>app']);
    expect(addressesOf(changed)).toEqual([['10.0.0.1:80'], ['localhost:2']]);
  });

  it('sends its own name as Host to a single https backend', () => {
    const hostOf = ({ listeners }: Document) => listeners[0]!.routes[0]!.rewrite?.host;
    const secure = proxy(EMPTY, 'https://app.test');
    const later = [secure, proxy(secure, 'https://other.test:8443'), proxy(secure, ':1')];
    expect(later.map(hostOf)).toEqual(['app.test', 'other.test:8443', null]);
  });
});
