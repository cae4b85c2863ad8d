/** Tests which changes get a warning about a lost access rule, and which similar ones get none. */
import { expect, it } from 'vitest';
import { type AccessDocument, accessView, changeWarnings, documentWarnings } from './access-warnings.ts';

type Listener = AccessDocument['listeners'][number];
type Route = Listener['routes'][number];

const pools = [
  { name: 'shop', backends: [{ address: '127.0.0.1:3000' }] },
  { name: 'twin', backends: [{ address: 'localhost:3000' }] },
  { name: 'blog', backends: [{ address: '127.0.0.1:4000' }] },
];
const OFFICE = ['203.0.113.0/24'];
const LOGIN = { type: 'basic-auth' };
const ADMIN_LOGIN = { ...LOGIN, when: { pathPrefix: '/admin' } };
const ONLY_OFFICE = { type: 'deny', when: { not: [{ clientIp: OFFICE }] } };
const shop: Route = { match: { host: 'shop.test' }, pool: 'shop' };
const www: Route = { match: { host: 'www.test' }, pool: 'shop' };
const blog: Route = { match: { host: 'blog.test' }, pool: 'blog' };
const locked: Route = { ...shop, filters: [ADMIN_LOGIN] };
const closed: Route = { ...shop, filters: [LOGIN] };
const admin = { host: 'shop.test', pathPrefix: '/admin' };

const web = (routes: Route[], more = {}): Listener => ({ name: 'web', protocol: 'http', port: 80, routes, ...more });
const secure = (routes: Route[], more = {}) => web(routes, { name: 'secure', protocol: 'https', port: 443, ...more });
const raw = (more = {}) => web([{ pool: 'shop' }], { name: 'raw', protocol: 'tcp', port: 9000, ...more });
const viewOf = (listeners: Listener[]) => accessView({ listeners, pools });
const messagesOf = (before: Listener[], after: Listener[]): string[] =>
  changeWarnings(viewOf(before), viewOf(after)).map(({ message }) => message);

/** Returns a listener before and after it gets another route. */
const adding = (routes: Route[], added: Route, more = {}): [Listener[], Listener[]] => [
  [web(routes, more)],
  [web([...routes, added], more)],
];

it.each<[string, Listener[], Listener[]]>([
  ['http://www.test/admin without the basic-auth filter', ...adding([locked], { ...www, pool: 'twin' })],
  ['same backend at http://shop.test/admin', ...adding([shop], www, { filters: [{ ...LOGIN, when: admin }] })],
  ['http://www.test/admin without the basic-auth', ...adding([locked], www, { allow: OFFICE })],
  ['http://www.test/admin without the basic-auth', ...adding([locked], www, { filters: [ONLY_OFFICE] })],
  ['http://www.test/admin without', ...adding([locked], { ...www, pool: 'blog', split: [{ pool: 'shop' }] })],
  ['without the deny filter', ...adding([{ ...shop, filters: [ONLY_OFFICE] }], www)],
  ['without the response 403', ...adding([{ match: admin, respond: { status: 403 } }, shop], www)],
  ['without the clientIp condition', ...adding([{ match: { clientIp: OFFICE }, pool: 'shop' }], www)],
  [
    'http://www.test/old/admin without',
    ...adding([locked], { ...www, match: { ...www.match, pathPrefix: '/old' }, rewrite: { pathPrefix: '/' } }),
  ],
  ['http://www.test/ without', ...adding([{ ...locked, match: admin, rewrite: { pathPrefix: '/' } }], www)],
  [
    'http://www.test/admin without',
    ...adding([{ ...locked, pool: null, files: { root: '/srv' } }], { ...www, pool: null, files: { root: '/srv' } }),
  ],
  ['http://www.test/admin without', [web([locked]), secure([locked])], [web([locked, www]), secure([locked, www])]],
  [
    'http://blog.test/admin without',
    ...adding([closed, { ...blog, match: { ...admin, ...www.match } }, www], { ...blog, pool: 'shop' }),
  ],
  [
    'http://blog.test/admin without',
    ...adding([closed, { ...www, match: { ...www.match, not: [{ path: '/admin' }] } }], { ...blog, pool: 'shop' }),
  ],
  ['http://shop.test/ without the allow list', [web([shop, blog], { allow: OFFICE })], [web([shop, blog])]],
  ['without the allow list', [web([shop], { allow: OFFICE })], [web([shop], { allow: ['0.0.0.0/0'] })]],
  ['from 203.0.113.0 without the deny list', [web([shop], { deny: OFFICE })], [web([shop])]],
  ['without the client certificate', [secure([shop], { tls: { clientCa: 'ca' } })], [web([shop])]],
  ['tcp://any.example:9000 without the basic-auth', [web([locked])], [web([locked]), raw()]],
  ['tcp://any.example:9000 without the allow list', [raw({ allow: OFFICE })], [raw()]],
  ['http://www.test/admin without', [web([locked]), raw({ addresses: ['10.0.0.1'] })], [web([locked, www])]],
  [
    'http://shop.test/ without',
    [web([{ pool: 'twin', filters: [LOGIN] }])],
    [web([shop, { pool: 'twin', filters: [LOGIN] }])],
  ],
])('warns once of "%s" (%#)', (expected, before, after) => {
  expect(messagesOf(before, after)).toEqual([expect.stringContaining(expected)]);
});

const fallback = { pool: 'shop', filters: [LOGIN] };
const ftp = raw({ allow: OFFICE, backendPort: 'same' });

it.each<[string, Listener[], Listener[]]>([
  ['a site on other servers', ...adding([locked], blog)],
  ['a site on other servers ahead of a protected default route', [web([fallback])], [web([blog, fallback])]],
  ['a third site on a shared server', ...adding([locked, www], { ...blog, pool: 'twin' })],
  ['a new name with the same rule', ...adding([locked], { ...www, filters: [ADMIN_LOGIN] })],
  ['a new name with another rule', ...adding([locked], { ...www, filters: [ONLY_OFFICE] })],
  ['a new name for another path', ...adding([locked], { ...www, match: { ...www.match, pathPrefix: '/img' } })],
  ['an address rule in place of a login', [web([locked])], [web([{ ...shop, filters: [ONLY_OFFICE] }])]],
  ['an allow list in place of a login', [web([locked])], [web([shop], { allow: OFFICE })]],
  ['a login in place of an allow list', [web([shop], { allow: OFFICE })], [web([shop], { filters: [LOGIN] })]],
  ['another network in an allow list', [web([shop], { allow: OFFICE })], [web([shop], { allow: ['10.0.0.0/8'] })]],
  ['an edited deny list', [web([shop], { deny: OFFICE })], [web([shop, www], { deny: ['10.0.0.1'] })]],
  ['a listener on another port', [web([locked, www])], [web([locked, www], { port: 8080 })]],
  ['another port of the same servers', [ftp], [ftp, raw({ name: 'data', port: 9001, backendPort: 'same' })]],
])('does not warn about %s', (_, before, after) => {
  expect(messagesOf(before, after)).toEqual([]);
});

it('finds the one open name between distant edits of thousands of protected sites', () => {
  const names = Array.from({ length: 5_000 }, (_, at) => `s${at}`);
  const many = names.map((name) => ({ name, backends: [{ address: `${name}:80` }] }));
  const routes = names.map((pool) => ({ ...locked, match: { host: pool }, pool }));
  const view = (all: Route[]) => accessView({ listeners: [web(all)], pools: many });
  const warnings = changeWarnings(view(routes), view([...routes.slice(1), { ...www, pool: 's7' }]));
  expect(warnings).toEqual([{ path: 'listeners[0].routes[4999]', message: expect.stringContaining('s7/admin') }]);
});

it('warns if only one of the ports 80 and 443 protects a site, unless plain HTTP is refused or only serves a CA', () => {
  const warningsOf = (...listeners: Listener[]) => documentWarnings({ listeners, pools }).map(({ message }) => message);
  expect([...warningsOf(web([shop]), secure([locked])), ...warningsOf(web([locked]), secure([shop]))]).toEqual([
    'serves http://shop.test/admin without the basic-auth filter that protects https://shop.test/admin; add that rule here too, or redirect to HTTPS',
    expect.stringMatching(/^serves https:/),
  ]);
  const open = { pool: 'shop' };
  expect([...warningsOf(web([open]), secure([locked])), ...warningsOf(web([locked]), secure([open]))]).toEqual([
    expect.stringMatching(/^serves http:..shop.test.admin/),
    expect.stringMatching(/^serves https:..shop.test.admin/),
  ]);
  const challenges = { match: { pathPrefix: '/.well-known/acme-challenge' }, pool: 'shop' };
  expect([
    ...warningsOf(web([challenges]), secure([fallback])),
    ...warningsOf(web([{ match: admin, respond: { status: 403 } }, shop]), secure([shop])),
    ...warningsOf(web([shop], { port: 8080 }), secure([locked])),
    ...warningsOf(web([www]), secure([locked, www])),
  ]).toEqual([]);
});
