/** Tests which rules a site keeps. `test/integration/expose-model.test.ts` compares the responses of random cases. */
import type { Document, Route } from '@flotilla/shared/apps';
import { CERTIFICATE_ONE, CERTIFICATE_TWO } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { expose, stored } from '../testing/expose.ts';

const [SHOP, CHAT, FURTHER] = ['10.0.0.1:80', '10.0.1.1:80', '10.0.9.1:80'];
const HTTPS = { certificate: 'one' };
const OFFICE = ['10.0.0.0/8'];
const LOGIN = { type: 'basic-auth', users: 'staff' };
const ADMIN_LOGIN = { ...LOGIN, when: { pathPrefix: '/admin' } };
const own = { match: { host: 'a.test' }, pool: 'shop' };
const admin = { name: 'admin', match: { pathPrefix: '/admin' }, pool: 'shop', filters: [LOGIN] };
const chat = { match: { pathPrefix: '/ws' }, pool: 'chat' };
const git = { match: { pathPrefix: '/.git' }, respond: { status: 403 } };

const web = (routes: object[], more = {}) => ({ name: 'web', port: 80, protocol: 'http', routes, ...more });
const secure = (routes: object[], tls = {}) =>
  web(routes, { name: 'secure', port: 443, protocol: 'https', tls: { certificates: ['one'], ...tls } });

const cluster = (...listeners: object[]): Document =>
  stored({
    listeners,
    pools: [
      { name: 'shop', algorithm: 'ewma', backends: [{ id: 'b1', address: SHOP, weight: 7 }] },
      { name: 'chat', backends: [{ id: 'c1', address: CHAT }] },
    ],
    certificates: [
      { name: 'one', ...CERTIFICATE_ONE },
      { name: 'corp', certPem: CERTIFICATE_TWO.certPem },
    ],
    secrets: [{ name: 'staff', value: 'alice:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=' }],
  });

const summary = ({ match, pool, redirect, filters = [] }: Route): string =>
  [`${match?.host ?? ''}${match?.pathPrefix ?? ''}>${pool ?? redirect?.scheme ?? 'respond'}`]
    .concat(filters.map(({ type, when }) => `${type}${when?.pathPrefix ?? ''}`))
    .join(' ');
const routesOn = ({ listeners }: Document, port = 80): Route[] => [...listeners.find((l) => l.port === port)!.routes];
const routesOf = (document: Document, port = 80): string[] => routesOn(document, port).map(summary);

it('gives a site with other backends all its requests and no rule but the leading refusals, and warns', () => {
  const before = cluster(web([git, chat, admin, { pool: 'shop', filters: [LOGIN] }]));
  const { document, warnings } = expose(before, 'a.test', FURTHER);
  expect(routesOf(document)).toEqual(routesOf(before).toSpliced(1, 0, 'a.test>a-test'));
  expect(warnings).toEqual(
    [2, 3].map((at) => `the access rule in routes[${at}] of listener web no longer applies to a.test`),
  );
});

it.each(['a.test', '*.a.test'])('keeps the routes and the pool settings of %s if a backend stays', (host) => {
  const headers = { remove: ['x-user'] };
  const before = cluster(web([git, chat, admin, { pool: 'shop', headers }]));
  const { document, pool, warnings } = expose(before, host, `${SHOP},${FURTHER}`);
  const copies = [`${host}/ws>chat`, `${host}/admin>${pool} basic-auth`, `${host}>${pool}`];
  expect(routesOf(document)).toEqual(routesOf(before).toSpliced(1, 0, ...copies));
  expect(routesOn(document)[3]).toMatchObject({ headers });
  expect(routesOn(document).filter(({ name }) => name === 'admin')).toHaveLength(1);
  expect(document.pools.at(-1)).toMatchObject({ algorithm: 'ewma', backends: [{ id: 'b1', weight: 7 }, {}] });
  expect(warnings).toEqual([expect.stringContaining('gets copies of the routes')]);
});

it('warns of a route for all hosts that stays ahead of a wildcard', () => {
  const before = cluster(web([chat, { match: { host: 'www.a.test' }, pool: 'shop' }]));
  expect(expose(before, '*.a.test', FURTHER).warnings).toEqual([
    'routes[0] of listener web sends some requests for *.a.test to pool chat',
  ]);
});

it('takes localhost and 127.0.0.1 for the same backend', () => {
  const before = cluster(web([chat, { pool: 'shop' }]));
  const local = stored({
    ...before,
    pools: [{ name: 'shop', backends: [{ id: 'b', address: '127.0.0.1:1' }] }, before.pools[1]],
  });
  expect(routesOf(expose(local, 'a.test', ':1').document)[0]).toBe('a.test/ws>chat');
});

it('leaves the routes that an earlier release has written as they are', () => {
  const copy = { match: { ...own.match, pathPrefix: '/admin' }, pool: 'chat', filters: [LOGIN] };
  const before = cluster(web([copy, admin, { ...own, pool: 'chat' }, { pool: 'shop' }]));
  expect(expose(before, 'a.test', CHAT).document).toEqual(before);
  expect(expose(before, 'a.test', FURTHER).document.listeners).toEqual(before.listeners);
});

it.each([
  ['a filter', { filters: [ADMIN_LOGIN] }, 'basic-auth/admin'],
  ['a filter for its host', { filters: [{ ...LOGIN, when: { host: '*.test' } }] }, 'basic-auth'],
  ['an allow list', { allow: OFFICE }, 'deny'],
  ['a deny list', { deny: OFFICE }, 'deny'],
])('takes %s of the listener along to HTTPS and to another port', (_, rule, filter) => {
  const before = cluster(web([own], rule));
  expect(routesOf(expose(before, 'a.test', SHOP, HTTPS).document, 443)).toEqual([`a.test>shop ${filter}`]);
  const { document } = expose(before, 'a.test', SHOP, { httpPort: 81 });
  expect([routesOf(document), routesOf(document, 81)]).toEqual([['a.test>shop'], [`a.test>a-test ${filter}`]]);
});

it('does not copy a filter that is for another host, or that the new listener has too', () => {
  const filters = [ADMIN_LOGIN, { type: 'deny', when: { not: [{ host: 'a.test' }] } }];
  const before = cluster(web([own], { filters }), { ...secure([]), filters: [ADMIN_LOGIN] });
  expect(routesOf(expose(before, 'a.test', SHOP, HTTPS).document, 443)).toEqual(['a.test>shop']);
});

it('asks for the client certificate on a further HTTPS port, and refuses plain HTTP', () => {
  const before = cluster(secure([own], { clientCa: 'corp' }));
  const { document } = expose(before, 'a.test', SHOP, { httpsPort: 8443 });
  expect(routesOn(document, 8443)[0]!.filters).toMatchObject([{ type: 'client-certificate', ca: 'corp' }]);
  expect(() => expose(before, 'a.test', SHOP, { plainHttp: true })).toThrow('asks for a client certificate');
});

it('gives an alias the access rules of the name that its backends have, and none of its other routes', () => {
  const routes = [chat, { match: { pathPrefix: '/admin/up' }, pool: 'shop' }, admin, git, own].map((route) => ({
    ...route,
    match: { ...route.match, host: 'a.test' },
  }));
  const filters = [{ type: 'deny', when: { host: 'a.test', pathPrefix: '/debug' } }];
  const { document } = expose(cluster(web(routes, { filters })), 'b.test', SHOP);
  expect(routesOf(document).slice(routes.length)).toEqual([
    'b.test/admin/up>b-test deny/debug',
    'b.test/admin>b-test deny/debug basic-auth',
    'b.test/.git>respond deny/debug',
    'b.test>b-test deny/debug',
  ]);
});

it('gives an alias the access rules of a pool that has found its backend through DNS', () => {
  const before = stored({
    ...cluster(web([{ ...own, filters: [LOGIN] }])),
    pools: [{ name: 'shop', discover: { name: 'shop.internal', port: 80 } }],
  });
  const discovered = [{ pool: 'shop', backends: [{ address: SHOP }] }];
  expect(routesOf(expose(before, 'b.test', SHOP, { discovered }).document)).toContain('b.test>b-test basic-auth');
});

it('lets two names with different rules get a further server, if they share their servers', () => {
  const both = cluster(
    web([
      { ...own, filters: [LOGIN] },
      { match: { host: 'b.test' }, pool: 'shop' },
    ]),
  );
  const first = expose(both, 'a.test', `${SHOP},${FURTHER}`).document;
  expect(expose(first, 'b.test', `${SHOP},${FURTHER}`).document.pools[0]!.backends).toHaveLength(2);
});

it.each<[string, object, string, object?]>([
  ['gets only some requests', web([chat, { pool: 'shop' }]), CHAT],
  ['only to some addresses', web([{ ...own, match: { ...own.match, clientIp: OFFICE } }]), FURTHER],
  ['because of trustedProxies', web([own], { allow: OFFICE, trustedProxies: OFFICE }), SHOP, HTTPS],
  ['without the basic-auth filter', web([own, { match: { host: 'b.test' }, pool: 'chat', filters: [LOGIN] }]), CHAT],
  [
    'without the basic-auth filter',
    web([{ ...admin, match: { host: 'b.test', pathPrefix: '/admin' }, rewrite: { pathPrefix: '/' } }]),
    SHOP,
  ],
])('refuses, with a remedy, a change that says: %s', (reason, listener, to, options) => {
  expect(() => expose(cluster(listener), 'a.test', to, options)).toThrow(new RegExp(`${reason}.*get config`, 's'));
});

it('declares a site public with --public, instead of copying the rules of its backends', () => {
  const before = cluster(web([{ ...own, filters: [ADMIN_LOGIN] }]));
  const { document } = expose(before, 'b.test', SHOP, { public: true });
  expect(routesOf(document)).toEqual(['a.test>shop basic-auth/admin', 'b.test>b-test']);
  expect(routesOn(document)[1]).toMatchObject({ public: true });
  const existing = expose(before, 'b.test', FURTHER).document;
  expect(() => expose(existing, 'b.test', SHOP)).toThrow('--public');
  expect(routesOn(expose(existing, 'b.test', SHOP, { public: true }).document)[1]).toMatchObject({ public: true });
});
