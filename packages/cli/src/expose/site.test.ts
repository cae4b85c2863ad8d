/** Tests the edits of `expose` and `proxy`. No node is involved, so no CA is contacted. */
import type { Document, Route } from '@flotilla/shared/apps';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { expose, NOW_MS, stored } from '../testing/expose.ts';
import { collectTargets } from './arguments.ts';
import type { Site } from './place-site.ts';
import { proxyAll } from './proxy-site.ts';
import { exposeSite, redirectSite, type SiteEdit } from './site.ts';
import { unusedOptions } from './unused-options.ts';

const EMPTY: Document = { listeners: [], pools: [], certificates: [] };
const DIRECTORY = 'https://ca.test/directory';
/** For one.example and shop.example.com, until 2036. */
const ONE = {
  name: 'one',
  keyPem: CERTIFICATE_ONE.keyPem,
  certPem: `-----BEGIN CERTIFICATE-----
MIIBqzCCAVGgAwIBAgIUfiSOxxDr73UsiwOF20xDbcL0WW4wCgYIKoZIzj0EAwIw
FjEUMBIGA1UEAwwLb25lLmV4YW1wbGUwHhcNMjYxMjI2MjExMTU0WhcNMzYxMTAz
MjExMTU0WjAWMRQwEgYDVQQDDAtvbmUuZXhhbXBsZTBZMBMGByqGSM49AgEGCCqG
SM49AwEHA0IABImLyBPMGYlzarc9GaOuJSyCo2zPRZYNLieuFqNFY8vsoLC+9D8R
rvQOMqnmRH56E+P7yDZanxCpxD0YwPqprm+jfTB7MB0GA1UdDgQWBBSCzhkJZ+lZ
aAYjmLYs7b/f0ItM+TAfBgNVHSMEGDAWgBSCzhkJZ+lZaAYjmLYs7b/f0ItM+TAP
BgNVHRMBAf8EBTADAQH/MCgGA1UdEQQhMB+CC29uZS5leGFtcGxlghBzaG9wLmV4
YW1wbGUuY29tMAoGCCqGSM49BAMCA0gAMEUCIQDnlJ5DzC0Jw1iC4jkL+RZwMAXx
CcMARJvaHlIpiM3e2AIgJPryRzVuVrQdItTpb047+ZhuUc1R6aZGz7hnzdBruJw=
-----END CERTIFICATE-----
`,
};
const OLD = { name: 'old', backends: [{ id: 'b1', address: '10.0.0.1:80' }] };
const DENY = [{ type: 'deny' }];

const withRoutes = (...routes: object[]): Document =>
  stored({ listeners: [{ name: 'web', port: 80, protocol: 'http', routes }], pools: [OLD] });

const summary = ({ match, pool, redirect }: Route): string =>
  `${match?.host ?? ''}${match?.pathPrefix ?? ''}>${pool ?? redirect?.scheme ?? 'respond'}`;
const routesOf = ({ listeners }: Document, port = 80): string[] =>
  listeners.find((item) => item.port === port)!.routes.map(summary);
const addressesOf = ({ pools }: Document): string[][] => pools.map(({ backends }) => backends!.map((b) => b.address));

describe('routes', () => {
  it('serves a private name over HTTP only, and checks health with that name', () => {
    const { document, scheme, port } = expose(EMPTY, 'wiki.internal');
    expect([`${scheme}:${port}`, routesOf(document), document.listeners.length]).toEqual([
      'http:80',
      ['wiki.internal>wiki-internal'],
      1,
    ]);
    const expectStatus = expect.arrayContaining([200, 302, 401, 404]);
    expect(document.pools).toMatchObject([
      { failOpen: true, health: { path: '/', host: 'wiki.internal', expectStatus } },
    ]);
  });

  it.each<[string, object[], number]>([
    ['a catch-all route', [{ pool: 'old' }], 0],
    ['a catch-all prefix', [{ match: { pathPrefix: '/' }, pool: 'old' }], 0],
    ['a catch-all redirect', [{ redirect: { scheme: 'https' } }], 0],
    ['a wildcard', [{ match: { host: '*.Test' }, pool: 'old' }], 0],
    ['a path of the default site', [{ match: { pathPrefix: '/api' }, pool: 'old' }, { pool: 'old' }], 0],
    ['another site', [{ match: { host: 'b.test' }, pool: 'old' }, { pool: 'old' }], 1],
    ['its own path', [{ match: { host: 'a.test', pathPrefix: '/api' }, pool: 'old' }, { pool: 'old' }], 1],
    ['a deny rule', [{ match: { clientIp: ['10.9.0.0/16'] }, respond: { status: 403 } }, { pool: 'old' }], 1],
  ])('places a new site correctly relative to %s', (_, routes, position) => {
    const before = withRoutes(...routes);
    const { document, warnings } = expose(before, 'a.test');
    expect(routesOf(document)).toEqual(routesOf(before).toSpliced(position, 0, 'a.test>a-test'));
    expect(warnings).toEqual([]);
  });

  it('puts exact names ahead of a wildcard site in either order', () => {
    for (const [first, second] of [
      ['*.a.test', 'x.a.test'],
      ['x.a.test', '*.a.test'],
    ] as const) {
      const { document } = expose(expose(withRoutes({ pool: 'old' }), first).document, second);
      expect(routesOf(document)).toEqual(['x.a.test>x-a-test', '*.a.test>wildcard-a-test', '>old']);
    }
  });

  it('moves the route of a site ahead of a catch-all route that hides it', () => {
    const { document } = expose(withRoutes({ pool: 'old' }, { match: { host: 'A.test' }, pool: 'old' }), 'a.test');
    expect(routesOf(document)).toEqual(['A.test>a-test', '>old']);
  });

  it('keeps everything else', () => {
    const before = stored({
      listeners: [{ name: 'dns', port: 80, protocol: 'udp', routes: [{ pool: 'old' }] }],
      pools: [OLD],
      certificates: [ONE],
      secrets: [{ name: 's', value: 'x' }],
      settings: { viaName: 'edge' },
      steering: { leaseMs: 3_000 },
    });
    const { document } = expose(before, 'a.test');
    expect({ ...document, listeners: document.listeners.slice(0, 1), pools: document.pools.slice(0, 1) }).toEqual(
      before,
    );
  });
});

describe('pools', () => {
  const site = (pool: object): Document =>
    stored({
      listeners: [{ name: 'web', port: 80, protocol: 'http', routes: [{ match: { host: 'a.test' }, pool: 'mine' }] }],
      pools: [{ name: 'mine', ...pool }],
    });

  it('replaces the backends, and keeps the edits of the pool and of the backends that stay', () => {
    const staying = { id: 'b1', address: '10.0.0.1:80', weight: 7, state: 'draining' };
    const pool = { algorithm: 'ewma', health: { path: '/up' }, upstream: { tls: { serverName: 'x.test' } } };
    const before = site({ ...pool, backends: [staying, { id: 'b2', address: '10.0.0.2:80' }] });
    const added = { id: '10-0-0-3-80', address: '10.0.0.3:80' };
    expect(expose(before, 'a.test', '10.0.0.3:80,10.0.0.1:80').document).toEqual(
      site({ ...pool, backends: [staying, added] }),
    );
  });

  it('copies a pool that another site uses instead of changing it', () => {
    const before = withRoutes({ match: { host: 'a.test' }, pool: 'old' }, { pool: 'old' });
    expect(expose(before, 'a.test', '10.0.0.1:80').document).toEqual(before);
    const { document } = expose(before, 'a.test', '10.0.0.2:80');
    expect(routesOf(document)).toEqual(['a.test>a-test', '>old']);
    expect(addressesOf(document)).toEqual([['10.0.0.1:80'], ['10.0.0.2:80']]);
  });

  it('gives different pools to names that look alike or are long', () => {
    const long = `${'a'.repeat(60)}.${'b'.repeat(60)}`;
    let document = EMPTY;
    for (const host of ['a-b.test', 'a.b.test', `${long}.x.test`, `${long}.y.test`])
      ({ document } = expose(document, host));
    expect(new Set(document.pools.map(({ name }) => name)).size).toBe(4);
  });

  it('uses verified TLS for https backends, with the name of the site if they have none', () => {
    const tlsOf = (edit: SiteEdit) => edit.document.pools[0]!.upstream!.tls;
    const secure = expose(EMPTY, 'a.test', 'https://10.0.0.1');
    expect(tlsOf(secure)).toMatchObject({ verify: true, serverName: 'a.test' });
    const named = expose(secure.document, 'a.test', 'https://app.test', { skipVerify: true });
    expect(tlsOf(named)).toMatchObject({ verify: false, serverName: null });
    expect(tlsOf(expose(secure.document, 'a.test', 'http://10.0.0.1:443'))).toBeNull();
    expect(tlsOf(expose(secure.document, 'a.test', ':3000'))).toBeNull();
  });

  it('requires success from a health path', () => {
    for (const healthPath of ['/', '/up']) {
      const { document } = expose(expose(EMPTY, 'a.test').document, 'a.test', ':3000', { healthPath });
      expect(document.pools[0]!.health).toMatchObject({ path: healthPath, expectStatus: [200, 204], host: 'a.test' });
    }
  });
});

describe('HTTPS', () => {
  const shop = expose(EMPTY, 'shop.example.com', ':1', {
    acmeDirectory: DIRECTORY,
    acmeEmail: 'ops@example.com',
    acmeCaPem: CERTIFICATE_TWO.certPem,
  });
  const account = { directory: DIRECTORY, email: 'ops@example.com', ca: 'acme-ca' };

  it('orders a certificate for a public name and redirects HTTP', () => {
    const { document, scheme, port } = shop;
    expect(document.certificates).toEqual([
      { name: 'acme-ca', certPem: CERTIFICATE_TWO.certPem },
      { name: 'shop-example-com', acme: { domains: ['shop.example.com'], ...account } },
    ]);
    expect([`${scheme}:${port}`, routesOf(document), routesOf(document, 443)]).toEqual([
      'https:443',
      ['shop.example.com>https'],
      ['shop.example.com>shop-example-com'],
    ]);
  });

  it.each([
    ['its own routes', { host: 'shop.example.com' }, []],
    ['routes for all hosts', {}, ['/api>old', '>old']],
  ])('redirects a site that HTTP serves with %s only once it has a certificate', (_name, match, staying) => {
    const before = withRoutes({ match: { ...match, pathPrefix: '/api' }, pool: 'old' }, { match, pool: 'old' });
    const site = { host: 'shop.example.com', to: collectTargets(':1'), httpPort: 80, httpsPort: 443 };
    const edit = expose(before, site.host, ':1');
    const { document, isRedirectDeferred } = edit;
    expect([isRedirectDeferred, document.listeners[0]]).toEqual([true, before.listeners[0]]);
    const redirected = redirectSite(document, site, edit);
    expect([routesOf(redirected.document), redirected.warnings]).toEqual([['shop.example.com>https', ...staying], []]);
    expect(expose(document, site.host, ':1', { issued: ['shop-example-com'] }).document).toEqual(redirected.document);
  });

  it('adds a second site to the same listeners with the same CA', () => {
    const { document, certificate } = expose(shop.document, 'blog.example.com');
    expect(certificate?.acme).toEqual({ domains: ['blog.example.com'], ...account });
    expect(document.listeners.map(({ routes, tls }) => [routes.length, tls?.certificates])).toEqual([
      [2, undefined],
      [2, ['shop-example-com', 'blog-example-com']],
    ]);
  });

  it('drops the trust anchor of the previous CA, and does not guess between two CAs', () => {
    const acmeDirectory = 'https://other.test/directory';
    const { certificate } = expose(shop.document, 'shop.example.com', ':1', { acmeDirectory });
    expect(certificate?.acme).toEqual({
      domains: ['shop.example.com'],
      directory: acmeDirectory,
      email: account.email,
    });
    const { document } = expose(shop.document, 'blog.example.com', ':1', { acmeDirectory });
    expect(() => expose(document, 'wiki.example.com')).toThrow('different CAs');
  });

  it('uses a wildcard certificate for names exactly one level below it', () => {
    const { document } = expose(EMPTY, '*.example.com', ':1', { acmeDirectory: DIRECTORY });
    const names = ['a.example.com', 'a.b.example.com', 'example.com'].map(
      (host) => expose(document, host).certificate?.name,
    );
    expect(names).toEqual(['wildcard-example-com', 'a-b-example-com', 'example-com']);
  });

  it('orders a certificate for a private name only on request and from a private CA', () => {
    expect(expose(shop.document, 'a.test').certificate).toBeNull();
    expect(expose(shop.document, 'a.test', ':1', { acme: true }).certificate?.acme?.directory).toBe(DIRECTORY);
    expect(() => expose(EMPTY, 'a.test', ':1', { acme: true })).toThrow('--acme-directory');
    expect(() => expose(shop.document, '10.0.0.1', ':1', { acme: true })).toThrow('is an address');
  });

  it('opens no HTTPS port for plain HTTP', () => {
    const { document, scheme, port } = expose(EMPTY, 'shop.example.com', ':1', { plainHttp: true, httpPort: 8080 });
    expect([`${scheme}:${port}`, document.certificates, document.listeners.length]).toEqual(['http:8080', [], 1]);
  });

  const uploaded = stored({ certificates: [ONE] });

  it('uses an uploaded certificate, and keeps it without the flag until it expires', () => {
    const { document, warnings } = expose(uploaded, 'one.example', ':1', { certificate: 'one' });
    expect([warnings, expose(document, 'one.example', ':1').document]).toEqual([[], document]);
    const site = { host: 'shop.example.com', to: collectTargets(':1'), httpPort: 80, httpsPort: 443 };
    const chosen = [NOW_MS, Date.UTC(2040, 0)].map((nowMs) => exposeSite(document, site, nowMs).certificate?.name);
    expect(chosen).toEqual(['one', 'shop-example-com']);
    expect(expose(uploaded, 'b.test', ':1', { certificate: 'one' }).warnings).toEqual([
      'certificate one is not valid for b.test',
    ]);
    expect(() => expose(uploaded, 'b.test', ':1', { certificate: 'two' })).toThrow('certs put two');
  });

  it('keeps a site on HTTPS if its certificate was chosen despite its name', () => {
    const { document } = expose(uploaded, 'b.test', ':1', { certificate: 'one' });
    expect(expose(document, 'b.test', ':1').document).toEqual(document);
  });

  it('redirects to the HTTPS port of the site, also if another port serves the same name', () => {
    const other = expose(uploaded, 'one.example', ':1', { certificate: 'one', httpsPort: 8448 }).document;
    expect(other.listeners[0]!.routes[0]!.redirect).toMatchObject({ scheme: 'https', port: 8448 });
    const { document } = expose(other, 'one.example', ':2', { certificate: 'one' });
    expect(document.listeners[0]!.routes.map(({ redirect }) => redirect?.port)).toEqual([undefined]);
  });

  it('moves the routes of a site with their filters when it changes to HTTPS, and back', () => {
    const match = { host: 'one.example' };
    const admin = { match: { ...match, pathPrefix: '/admin' }, pool: 'old', filters: DENY };
    const routes = [admin, { match, pool: 'old', filters: DENY }];
    const listener = { name: 'web', port: 80, protocol: 'http', routes };
    const before = stored({ listeners: [listener], pools: [OLD], certificates: [ONE] });
    const { document, warnings } = expose(before, 'one.example', '10.0.0.1:80', { certificate: 'one' });
    expect([routesOf(document), document.listeners[1]!.routes]).toEqual([
      ['one.example>https'],
      before.listeners[0]!.routes,
    ]);
    expect(warnings).toEqual([]);
    const plain = expose(document, 'one.example', '10.0.0.1:80', { plainHttp: true });
    expect(plain.document.listeners[0]).toEqual(before.listeners[0]);
  });
});

describe('listeners and addresses', () => {
  it('adds a virtual address once, and finds it by name or IP address', () => {
    const { document } = expose(EMPTY, 'a.test', ':1', { address: '10.0.0.100/24' });
    expect(document.steering?.addresses).toMatchObject([{ name: 'web', address: '10.0.0.100/24' }]);
    for (const address of ['web', '10.0.0.100', '10.0.0.100/24'])
      expect(expose(document, 'b.test', ':1', { address }).document.steering).toEqual(document.steering);
    expect(expose(document, 'b.test', ':1', { address: '10.0.0.101/24' }).address).toBe('web-2');
    expect(() => expose(document, 'b.test', ':1', { address: '10.0.0.100/16' })).toThrow('is 10.0.0.100/24');
    expect(() => expose(document, 'b.test', ':1', { address: '10.0.0.101' })).toThrow('prefix length');
  });

  it('selects among the listeners of a port by address', () => {
    const addresses = ['a', 'b'].map((name, at) => ({ name, address: `10.0.0.${100 + at}/24` }));
    const listeners = addresses.map(({ name }) => ({ name, port: 80, protocol: 'http', addresses: [name] }));
    const before = stored({ listeners, steering: { addresses } });
    expect(() => expose(before, 'a.test')).toThrow('addresses: a, b; select one with --address');
    const { document } = expose(before, 'a.test', ':1', { address: '10.0.0.101' });
    expect(document.listeners.map(({ routes }) => routes.length)).toEqual([0, 1]);
    expect(expose(document, 'a.test', ':1').document).toEqual(document);
  });

  it('rejects a port that has a listener of another protocol', () => {
    const before = stored({ listeners: [{ name: 'raw', port: 80, protocol: 'tcp' }] });
    expect(() => expose(before, 'a.test')).toThrow('belongs to the tcp listener raw');
  });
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

it('keeps the name of a route that it rewrites', () => {
  const match = { host: 'shop.example.com' };
  const namesAfter = (route: object, options: Partial<Site>) =>
    expose(withRoutes({ name: 'shop', match, ...route }), match.host, undefined, options).document.listeners.flatMap(
      ({ routes }) => routes.map(({ name }) => name),
    );
  expect(namesAfter({ respond: { status: 503 } }, { plainHttp: true })).toEqual(['shop']);
  expect(namesAfter({ pool: 'old' }, { acmeDirectory: DIRECTORY, issued: ['shop-example-com'] })).toEqual([
    'shop',
    'shop',
  ]);
});

it('warns if the site keeps another pool on another port', () => {
  const { document } = expose(EMPTY, 'wiki.internal');
  expect(expose(document, 'wiki.internal', ':1', { httpPort: 8080 }).warnings).toEqual([
    'listener http on port 80 still sends wiki.internal to pool wiki-internal',
  ]);
});

it('warns of each typed option that has no effect, and of no other', () => {
  const typed = '--acme-email --acme-directory --acme-ca --timeout --https-port --skip-verify --certificate'.split(' ');
  const unused = (host: string, ...edit: [Document, string, Partial<Site>?]): string[] =>
    unusedOptions(typed, host, expose(edit[0], host, edit[1], edit[2])).map((text) => text.split(' ')[0]!);
  expect(unused('a.test', EMPTY, ':1')).toEqual(typed.slice(0, 6));
  expect(unused('shop.example.com', EMPTY, 'https://10.0.0.1', { acmeDirectory: DIRECTORY })).toEqual([]);
  const both = stored({ certificates: [ONE, { ...ONE, name: 'new' }] });
  const { document } = expose(both, 'one.example', ':1', { certificate: 'one' });
  expect(unused('one.example', document, 'https://a', { certificate: 'one' })).toEqual(typed.slice(0, 4));
  expect(unused('one.example', document, 'https://a', { certificate: 'new' }).at(-1)).toBe('--certificate');
});

it('applies --skip-verify to backends that keep their TLS settings', () => {
  const { document } = expose(EMPTY, 'a.test', 'https://10.0.0.1');
  const { pools } = expose(document, 'a.test', '10.0.0.1:443', { skipVerify: true }).document;
  expect(pools[0]!.upstream!.tls).toMatchObject({ verify: false, serverName: 'a.test' });
});

it('refuses a port that an app has to itself', () => {
  const owners = { listeners: new Map([['web', 'shop']]), certificates: new Map() };
  expect(() => expose(withRoutes(), 'a.test', ':1', { owners })).toThrow(/belongs to app shop.*--http-port/);
});

it("does not begin to use an app's certificate, but leaves it to a site that has it", () => {
  const owners = { listeners: new Map(), certificates: new Map([['one', 'shop']]) };
  const { document } = expose({ ...EMPTY, certificates: [ONE] }, 'one.example', ':1', { certificate: 'one' });
  const certificateOf = (host: string, options: Partial<Site>) =>
    expose(document, host, ':2', options).certificate?.name;
  expect(certificateOf('shop.example.com', {})).toBe('one');
  expect(certificateOf('shop.example.com', { owners })).toBe('shop-example-com');
  expect(() => certificateOf('shop.example.com', { owners, certificate: 'one' })).toThrow('belongs to app shop');
  expect(certificateOf('one.example', { owners })).toBe('one');
});
