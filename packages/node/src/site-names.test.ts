/** Tests which pools, routes and certificates a site needs for a name, with the real router and state machine. */
import { ClientPaths, compileRouting, nameReport, TestLog } from '@flotilla/controlplane/testing';
import { hostRoutes } from '@flotilla/dataplane/table';
import { TestAuthority } from '@flotilla/dataplane/testing';
import { expect, test } from 'vitest';

const NAME = 'shop.gslb.test';
const POOLS = ['shop', 'blog', 'api'];
const HOSTS = { hosts: ['shop.test'] };
const authority = await TestAuthority.create();
const certificates = await Promise.all(
  ['shop', 'blog'].map(async (name) => ({ name, ...(await authority.issue(`${name}.test`)) })),
);

type Others = Parameters<typeof nameReport>[0]['others'];

const to = (pool: string, match: object = {}) => ({ match, pool });
const SHOP = to('shop', { host: 'shop.test' });
const SHOP_PATH = to('shop', { host: 'shop.test', pathPrefix: '/app' });
const BLOG = to('blog', { host: 'blog.test' });
const http = (...routes: object[]) => ({ name: 'http', port: 80, protocol: 'http', routes });
const https = (routes: object[], names = ['shop', 'blog'], port = 443) => ({
  name: 'https',
  port,
  protocol: 'https',
  tls: { certificates: names },
  routes,
});

/** `apply` replaces the listeners and reports on the name. All pools have a backend, except for `failed`. */
function startSite(record: object) {
  const log = new TestLog();
  log.join('n1');
  const paths = new ClientPaths(hostRoutes);
  const defaults = {
    policy: 'failover',
    targets: [],
    pool: null,
    minHealthy: 1,
    checkPort: 80,
    failbackMs: 0,
  } as const;
  const name = { ...defaults, name: NAME, ttlSeconds: 1, ...record };
  function apply(listeners: object[], failed = '', others: Others = []) {
    const pools = POOLS.map((pool) => ({
      name: pool,
      backends: pool === failed ? [] : [{ id: 'b1', address: '10.0.0.9:80' }],
    }));
    const result = log.run({ type: 'config.replace', document: { listeners, pools, certificates } });
    expect(result, JSON.stringify(result)).toMatchObject({ ok: true });
    paths.update(compileRouting(log.state));
    return nameReport({ state: log.state, paths, others, localVerdict: () => undefined }, name, ['10.0.0.1']);
  }
  /** Returns the pools whose failure takes the site out, followed by `?` if the site reports a doubt. */
  function dependencies(listeners: object[]): string {
    const { shortage, doubt } = apply(listeners);
    expect(shortage).toBe('');
    const needed = POOLS.filter((pool) => apply(listeners, pool).shortage !== '');
    return needed.join(' ') + (doubt === undefined ? '' : '?');
  }
  return { apply, dependencies };
}

const toHttps = (redirect: object) => [http({ redirect }), https([BLOG, SHOP])];
const split = { match: { host: 'shop.test' }, pool: 'api', split: [{ pool: 'shop', weight: 90 }] };
const forbidden = { respond: { status: 403 } };

test.each<[string, object[], string, object?]>([
  ['one of several hosts', [http(BLOG, SHOP, to('api'))], 'shop'],
  ['several hosts', [http(BLOG, SHOP, to('api'))], 'shop blog', { hosts: ['shop.test', 'blog.test'] }],
  ['the route for all hosts', [http(BLOG, to('shop'))], 'shop'],
  ['a wildcard', [http(to('blog', { host: '*.shop.test' }), to('shop', { host: '*.test' }), to('api'))], 'shop'],
  ['an expression', [http(to('blog', { hostRegex: '^blog' }), to('shop', { hostRegex: '^sh' }), to('api'))], 'shop'],
  [
    'an excluded host',
    [http(to('blog', { not: [{ host: 'shop.test' }] }), to('shop', { not: [{ host: 'b.test' }] }), to('api'))],
    'shop',
  ],
  ['an expression for all paths', [http(to('shop', { host: 'shop.test', pathRegex: '(?i)^/' }), to('api'))], 'shop'],
  [
    'exceptions for some paths',
    [http(to('api', { pathPrefix: '/api' }), to('blog', { pathRegex: '^/$' }), SHOP)],
    'shop',
  ],
  ['only a path of its own', [http(SHOP_PATH, to('api'))], 'api?'],
  ['only a path of its own, which the pool selects', [http(SHOP_PATH, to('api'))], 'shop', { pool: 'shop' }],
  ['a path of its own in the pool of all hosts', [http(SHOP_PATH, to('shop'))], 'shop'],
  ['a rule for some clients', [http({ match: { not: [{ clientIp: ['10.0.0.0/8'] }] }, ...forbidden }, SHOP)], 'shop'],
  ['a route that the pool selects', [http(to('api', { pathPrefix: '/api' }), SHOP)], 'api', { pool: 'api' }],
  ['a pool that is no longer used', [http(to('blog', { host: 'blog.test' }), SHOP)], 'shop', { pool: 'blog' }],
  ['a split', [http(split)], 'shop'],
  ['a redirect to HTTPS', toHttps({ scheme: 'https' }), 'shop'],
  ['a redirect by a template', toHttps({ location: 'https://%{authority}%{target}' }), 'shop'],
  ['a redirect to another host of the site', toHttps({ scheme: 'https', host: 'blog.test' }), 'blog'],
  [
    'a redirect to a host elsewhere',
    [http({ match: { host: 'shop.test' }, redirect: { host: 'x.test' } }, to('api'))],
    '',
  ],
  ['a redirect to a forwarded port', toHttps({ scheme: 'https', port: 8443 }), '?'],
  ['a fixed response', [http({ match: { host: 'shop.test' }, respond: { status: 200 } }, BLOG)], ''],
  [
    'passthrough',
    [https([{ ...to('shop', { sni: 'shop.test' }), passthrough: true }, to('api')], ['blog'], 80)],
    'shop',
  ],
  [
    'a server name',
    [{ ...http(to('blog', { sni: 'blog.test' }), to('shop', { sni: 'shop.test' })), protocol: 'tls' }],
    'shop',
  ],
  ['a forwarded port', [http(SHOP)], '?', { checkPort: 8080 }],
])('a record with hosts depends on the right pools with %s', (_, listeners, expected, record = {}) => {
  expect(startSite({ ...HOSTS, ...record }).dependencies(listeners)).toBe(expected);
});

const database = { name: 'db', port: 5432, protocol: 'tcp', routes: [to('api')] };
const EXPRESSION = to('shop', { hostRegex: '^(www\\.)?shop\\.test$' });
const WILDCARD = to('api', { host: '*.gslb.test' });
const TO_BLOG = { redirect: { host: 'blog.test' } };

test.each<[string, object[], string, object?]>([
  ['a route for the name', [http(BLOG, to('shop', { host: NAME }))], 'shop'],
  ['only a route for all hosts', [http(to('shop'))], 'shop'],
  ['a route for all hosts beside others', [http(SHOP, to('api'))], 'api?'],
  ['one other host', [http(SHOP)], 'shop?'],
  ['two other hosts', [http(SHOP, BLOG)], '?'],
  ['two other hosts behind a redirect', toHttps({ scheme: 'https' }), '?'],
  [
    'redirects for other hosts',
    [http({ match: { host: 'shop.test' }, redirect: { scheme: 'https' } }), https([SHOP])],
    '?',
  ],
  ['a pool that selects the host', toHttps({ scheme: 'https' }), 'shop', { pool: 'shop' }],
  ['a wildcard for the name', [http(WILDCARD)], 'api'],
  ['a wildcard for the name beside other hosts', [http(SHOP, WILDCARD)], 'api?'],
  ['a wildcard for the name and a pool that it does not use', [http(SHOP, WILDCARD)], 'api', { pool: 'shop' }],
  ['an expression for other hosts', [http(BLOG, EXPRESSION)], 'shop?'],
  ['a pool that selects an expression', [http(EXPRESSION, to('api'))], 'shop', { pool: 'shop' }],
  ['a pool that selects an expression before a wildcard', [http(EXPRESSION, WILDCARD)], 'shop', { pool: 'shop' }],
  ['a redirect of the name to another host', [http(SHOP, BLOG, { match: { host: NAME }, ...TO_BLOG })], 'blog'],
  ['a redirect of all other hosts', [http(SHOP, BLOG, TO_BLOG)], 'blog?'],
  ['a pool and a redirect of all other hosts', [http(SHOP, BLOG, TO_BLOG)], 'shop', { pool: 'shop' }],
  ['a redirect of all hosts to one', toHttps({ scheme: 'https', host: 'blog.test' }), 'blog?'],
  [
    'a pool and a redirect of all hosts to one',
    toHttps({ scheme: 'https', host: 'blog.test' }),
    'shop',
    { pool: 'shop' },
  ],
  ['the pool of a database', [http(to('shop')), database], 'api', { pool: 'api' }],
  ['a pool and no checkPort', [http(SHOP)], 'api', { pool: 'api', checkPort: null }],
  ['no pool and no checkPort', [http(SHOP)], '?', { checkPort: null }],
  ['a cluster that only serves DNS', [], ''],
])('a record without hosts finds its pools or reports a doubt, with %s', (_, listeners, expected, record = {}) => {
  expect(startSite(record).dependencies(listeners)).toBe(expected);
});

test('follows a host through changes of the routes, and is down while the host has none', () => {
  const site = startSite(HOSTS);
  expect(site.dependencies([http(SHOP)])).toBe('shop');
  expect(site.dependencies([http(BLOG, to('api', { host: 'shop.test' }))])).toBe('api');
  for (const routes of [[BLOG], [BLOG, { respond: { status: 404 } }]])
    expect(site.apply([http(...routes)]).shortage).toBe('listener http has no route for shop.test');
});

test('counts a redirect of the name as its route, although the next listener has none for it', () => {
  const site = startSite({});
  const redirect = { match: { host: NAME }, redirect: { scheme: 'https', host: 'shop.test' } };
  const others = [{ names: { [NAME]: { hasRoute: true } } }] as unknown as Others;
  expect(site.apply([http(redirect), https([SHOP])], '', others)).toMatchObject({ shortage: '', hasRoute: true });
  expect(site.apply([http(EXPRESSION)], '', others)).toMatchObject({
    shortage: `listener http has no route for ${NAME}`,
    hasRoute: false,
  });
});

test('needs a certificate for a host once another site has one', () => {
  const record = { ...HOSTS, checkPort: 443 };
  const certified = startSite(record).apply([https([SHOP])]);
  // Sites whose record has no hosts yet would take these for a route and a certificate of the name itself.
  expect(certified).toMatchObject({ shortage: '', hasRoute: false, hasCertificate: false });
  const site = startSite(record);
  const listeners = [https([SHOP], ['blog'])];
  expect(site.apply(listeners).shortage).toBe('');
  const others = [{ names: { [NAME]: certified } }] as unknown as Others;
  expect(site.apply(listeners, '', others).shortage).toBe('it has no valid certificate for shop.test');
  expect(site.apply([https([SHOP])], '', others).shortage).toBe('');
});
