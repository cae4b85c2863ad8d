/** Tests which shifts would end the failover of a name, with the real router and state machine. */
import { lostFailover, TestLog } from '@flotilla/controlplane/testing';
import { hostRoutes } from '@flotilla/dataplane/table';
import { expect, test } from 'vitest';

const to = (pool: string, match: object = {}) => ({ match, pool });
const SHOP = { name: 'moved', ...to('shop', { host: 'shop.test' }) };
const BLOG = to('blog', { host: 'blog.test' });
const HOSTS = { hosts: ['shop.test'] };

/** Moves the route named `moved` from the pool of the record to `next`, and returns the remedy if there is one. */
function remedyFor(routes: object[], record: object): string {
  const log = new TestLog();
  log.join('n1');
  const members = ['fra', 'nyc'].map((name, at) => ({ name, addresses: [`10.0.${at}.1`] }));
  const records = [{ name: 'shop', sites: { pool: 'shop', checkPort: 80, ...record } }];
  const document = {
    listeners: [{ name: 'web', port: 80, protocol: 'http', routes }],
    pools: ['shop', 'blog', 'next'].map((name) => ({ name, backends: [{ id: 'b1', address: '10.0.0.9:80' }] })),
    secrets: [{ name: 'sites', value: 'a secret that all sites share' }],
    steering: { site: 'fra', dns: { sites: { secret: 'sites', members }, zones: [{ name: 'gslb.test', records }] } },
  };
  const result = log.run({ type: 'config.replace', document });
  expect(result, JSON.stringify(result)).toMatchObject({ ok: true });
  const lost = lostFailover(log.state, hostRoutes, {
    from: 'shop',
    to: 'next',
    edit: (listener) => ({
      ...listener,
      routes: listener.routes.map((route) => (route.name === 'moved' ? { ...route, pool: 'next' } : route)),
    }),
  });
  return lost?.remedy ?? '';
}

const SHARING = to('shop', { host: 'blog.test' });
const SHOP_PATH = { ...SHOP, match: { host: 'shop.test', pathPrefix: '/app' } };

test.each<[string, object[], object?]>([
  ['the only host', [SHOP]],
  ['the route for all hosts', [BLOG, { ...SHOP, match: {} }]],
  ['the route for the name itself', [BLOG, { ...SHOP, match: { host: 'shop.gslb.test' } }]],
  ['a host that the record names', [BLOG, SHOP], HOSTS],
  ['another host than the record names', [SHOP, SHARING], { hosts: ['blog.test'] }],
  ['another host than the name, which has a route', [SHOP, to('shop', { host: 'shop.gslb.test' })]],
  ['one path of a host', [SHOP_PATH, to('shop', { host: 'shop.test' }), BLOG]],
  ['another pool than the record has', [BLOG, SHOP], { pool: 'blog' }],
  ['a site that does not serve the name', [BLOG, SHOP], { targets: [{ site: 'nyc' }] }],
])('allows a shift of %s', (_, routes, record = {}) => {
  expect(remedyFor(routes, record)).toBe('');
});

test.each<[string, object[], string, object?]>([
  ['one of two hosts', [SHOP, BLOG], 'Set hosts'],
  ['a host beside a route for all hosts', [SHOP, to('blog')], 'Set hosts'],
  ['the first host of a shared pool', [SHOP, SHARING], 'Set hosts'],
  ['the last host of a shared pool', [SHARING, SHOP], 'Set hosts'],
  ['a path that the pool selects', [SHOP_PATH, to('blog')], 'Change the pool', HOSTS],
  ['a name without checkPort', [SHOP], 'Change the pool', { checkPort: null }],
  ['a host behind a forwarded port', [SHOP, SHARING], 'Change the pool', { ...HOSTS, checkPort: 81 }],
])('refuses a shift of %s, and names the remedy', (_, routes, remedy, record = {}) => {
  expect(remedyFor(routes, record)).toContain(remedy);
});
