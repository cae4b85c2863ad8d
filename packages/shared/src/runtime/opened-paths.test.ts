/** Tests which changes open a way around an access rule, and which ordinary ones do not. */
import { expect, it } from 'vitest';
import { type AccessDocument, accessView, changeWarnings, urlOf } from './access-warnings.ts';
import { openedPaths } from './opened-paths.ts';

type Listener = AccessDocument['listeners'][number];
type Route = Listener['routes'][number];

const poolsWith = (addresses: Record<string, string> = {}) =>
  Object.entries({ shop: 'a', twin: 'a', blog: 'b', ...addresses }).map(([name, hosts]) => ({
    name,
    health: { path: '/up' },
    backends: hosts.split(' ').map((host) => ({ address: `${host}:80` })),
  }));
const OFFICE = ['203.0.113.0/24'];
const LOGIN = { type: 'basic-auth' };
const ADMIN_LOGIN = { ...LOGIN, when: { pathPrefix: '/admin' } };
const shop: Route = { match: { host: 'shop.test' }, pool: 'shop' };
const www: Route = { match: { host: 'www.test' }, pool: 'twin' };
const blog: Route = { match: { host: 'blog.test' }, pool: 'blog' };
const locked: Route = { ...shop, filters: [ADMIN_LOGIN] };
const closed: Route = { ...shop, filters: [LOGIN] };
const narrowed = (route: Route, match: object): Route => ({ ...route, match: { ...route.match, ...match } });
const forbidden = (match: object): Route => ({ match, respond: { status: 403 } });

const web = (routes: Route[], more = {}): Listener => ({ name: 'web', protocol: 'http', port: 80, routes, ...more });
const secure = (routes: Route[], more = {}) => web(routes, { name: 'secure', protocol: 'https', port: 443, ...more });
const viewOf = (listeners: Listener[], addresses = {}) => accessView({ listeners, pools: poolsWith(addresses) });
const urlsOf = (...parameters: Parameters<typeof openedPaths>): string[] =>
  Array.from(openedPaths(...parameters), ({ open }) => urlOf(open));

it.each<[string, Listener[], Listener[]]>([
  ['http://www.test/admin', [web([locked])], [web([locked, www])]],
  ['http://www.test/admin', [], [web([locked, www])]],
  ['http://www.test/admin', [], [web([forbidden({ ...shop.match, path: '/admin' }), shop, www])]],
  ['http://any.example/admin', [], [web([forbidden({ ...shop.match, path: '/admin' }), { pool: 'shop' }])]],
  ['http://shop.test/admin', [], [web([shop]), secure([locked])]],
  ['http://shop.test/', [], [web([shop]), secure([shop], { tls: { clientCa: 'ca' } })]],
  ['http://shop.test/', [], [web([shop]), secure([shop], { allow: OFFICE })]],
  ['http://www.test/', [], [web([narrowed(shop, { clientIp: OFFICE }), www])]],
  ['http://www.test/api', [web([closed])], [web([closed, narrowed(www, { pathPrefix: '/api' })])]],
  ['http://www.test/up', [web([closed])], [web([closed, narrowed(www, { pathPrefix: '/up' })])]],
  [
    'tcp://any.example:9000',
    [],
    [web([locked]), web([{ pool: 'shop' }], { name: 'raw', protocol: 'tcp', port: 9000 })],
  ],
])('finds that a change opens %s (%#)', (url, before, after) => {
  expect(urlsOf(viewOf(before), viewOf(after))).toEqual([url]);
});

const testers = [shop, www].flatMap((route) => [narrowed(route, { clientIp: OFFICE }), route]);

it.each<[string, Listener[], Listener[]]>([
  ['a public route', [], [web([locked, { ...www, public: true }])]],
  ['an alias with the same rule', [], [web([locked, { ...www, filters: [ADMIN_LOGIN] }])]],
  ['an alias with another rule', [], [web([locked, { ...www, filters: [{ ...ADMIN_LOGIN, type: 'oidc' }] }])]],
  ['a site on other servers', [], [web([locked, blog])]],
  ['a redirect to HTTPS', [], [web([{ match: { host: 'shop.test' }, redirect: {} }]), secure([closed])]],
  ['ACME challenges', [], [web([narrowed(shop, { pathPrefix: '/.well-known/acme-challenge' })]), secure([closed])]],
  ['a usual health path', [], [web([closed, narrowed(www, { path: '/healthz' })])]],
  ['the path of the health check', [], [web([closed, narrowed(www, { path: '/up' })])]],
  ['an exception on the same host', [], [web([narrowed(shop, { pathPrefix: '/hooks' }), closed])]],
  ['a host that is refused entirely', [], [web([forbidden({ host: 'old.test' }), { pool: 'shop' }])]],
  ['routes for testers ahead of open ones', [], [web(testers)]],
  [
    'a plug-in or a deny list',
    [],
    [web([{ ...shop, filters: [{ type: 'plugin' }] }], { deny: OFFICE }), secure([www])],
  ],
  ['the removal of a rule from one of two names', [web([locked, { ...www, filters: [LOGIN] }])], [web([locked, www])]],
  ['the removal of a rule together with a new name', [web([locked])], [web([shop, www])]],
  ['a rule for one of two open names', [web([shop, www])], [web([locked, www])]],
  ['a further name for a path that is open', [web([locked, www])], [web([locked, www, { ...blog, pool: 'shop' }])]],
  ['another port for an open route', [web([locked, www])], [web([locked, www], { port: 8080 })]],
])('accepts %s', (_, before, after) => {
  expect(urlsOf(viewOf(before), viewOf(after))).toEqual([]);
});

it('accepts new backends for a route that was open, but no protected backend for another site', () => {
  const listeners = [web([locked, www, blog])];
  expect(urlsOf(viewOf(listeners, { shop: 'a c' }), viewOf(listeners, { shop: 'a c', twin: 'a c' }))).toEqual([]);
  expect(urlsOf(viewOf(listeners), viewOf(listeners, { shop: 'c', twin: 'c' }))).toEqual([]);
  const apart = [web([locked, blog])];
  expect(urlsOf(viewOf(apart), viewOf(apart, { blog: 'a b' }))).toEqual(['http://blog.test/admin']);
});

it('lets an open and a protected route move to other backends together, but not one after the other', () => {
  const moved = (route: Route): Route => ({ ...route, pool: 'blog' });
  const together = viewOf([web([moved(locked), moved(www)])]);
  expect(urlsOf(viewOf([web([locked, www])]), together)).toEqual([]);
  expect(urlsOf(viewOf([web([locked, { ...www, pool: 'shop' }])]), together)).toEqual([]);
  expect(urlsOf(viewOf([web([moved(locked), www])]), together)).toEqual(['http://www.test/admin']);
  const apart = viewOf([web([locked, www])], { twin: 'c' });
  expect(urlsOf(apart, together)).toEqual(['http://www.test/admin']);
});

it('does not let routes that move together open the backend of a third site with the same rule', () => {
  const third = { ...blog, filters: [ADMIN_LOGIN] };
  const moved = [locked, www].map((route) => ({ ...route, pool: 'blog' }));
  const openings = openedPaths(viewOf([web([locked, www, third])]), viewOf([web([...moved, third])]));
  expect(Array.from(openings, ({ closed: arrival }) => urlOf(arrival))).toEqual(['http://blog.test/admin']);
});

it('protects the backend of a route for some addresses if other clients get a route for all hosts', () => {
  const office = narrowed(shop, { clientIp: OFFICE });
  const rest: Route = { pool: 'blog' };
  expect(urlsOf(viewOf([web([office, rest])]), viewOf([web([office, www, rest])]))).toEqual(['http://www.test/']);
  expect(urlsOf(viewOf([web([office, shop, rest])]), viewOf([web([office, shop, www, rest])]))).toEqual([]);
  const together = [office, www].map((route) => ({ ...route, pool: 'next' }));
  expect(urlsOf(viewOf([web([office, www, rest])]), viewOf([web([...together, rest])], { next: 'c' }))).toEqual([]);
});

it('lets one name after the other switch to the pool that its testers use', () => {
  const site = (host: string, pool: string): Route[] => [
    { match: { host, clientIp: OFFICE, header: { 'X-Pool': 'next' } }, pool: 'blog' },
    { match: { host }, pool },
  ];
  const withPool = (pool: string) => viewOf([web([...site('shop.test', pool), ...site('www.test', 'shop')])]);
  expect(urlsOf(withPool('shop'), withPool('blog'))).toEqual([]);
});

it('does not warn about a public route', () => {
  expect(changeWarnings(viewOf([web([locked])]), viewOf([web([locked, { ...www, public: true }])]))).toEqual([]);
});

it('finds the one open name among thousands of protected names of a backend', () => {
  const routes = Array.from({ length: 5_000 }, (_, at) => narrowed(locked, { host: `s${at}.test` }));
  expect(urlsOf(viewOf([]), viewOf([web([...routes, www])]))).toEqual(['http://www.test/admin']);
});
