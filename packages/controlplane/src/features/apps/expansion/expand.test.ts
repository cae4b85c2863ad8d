/** The validation of an app, and the resources that it is expanded to. */
import { type App, validateApp } from '@flotilla/shared/apps';
import { describe, expect, it } from 'vitest';
import { expandApp } from './expand.ts';
import { type ExpandOptions } from './rules.ts';

const SHOP: App = { app: 'shop', hosts: ['shop.test'], backends: [{ id: 'b1', address: '127.0.0.1:9' }] };
const [http, https] = [
  { name: 'http', port: 80, protocol: 'http' },
  { name: 'https', port: 443, protocol: 'https' },
];

function expand(fields: object, options?: ExpandOptions, isRedirectDeferred = false) {
  const app = { ...SHOP, ...fields };
  const hosts = app.hosts.map((host) => ({ host, http, https, certificates: ['own'], isRedirectDeferred }));
  const { listeners, pools } = expandApp(app, { hosts, ordered: [], ownListener: null }, options);
  return { plain: listeners[0]!.routes, secure: listeners[1]!.routes, pools };
}

describe('expandApp', () => {
  const login = { type: 'basic-auth', users: 'staff' };

  it('gives the filters of the app to each route of each host, but not to the redirect', () => {
    const routes = [{ match: { pathPrefix: '/api' }, filters: [{ type: 'compress' }] }];
    const { plain, secure } = expand({ hosts: ['shop.test', 'www.shop.test'], filters: [login], routes });
    expect(secure.map(({ name, match, pool, filters }) => [name, match?.host, pool, filters])).toEqual(
      ['shop.test', 'www.shop.test'].flatMap((host) => [
        ['shop.0', host, 'shop', [login, { type: 'compress' }]],
        ['shop', host, 'shop', [login]],
      ]),
    );
    expect(plain[0]).toEqual({ name: 'shop', match: { host: 'shop.test' }, redirect: { scheme: 'https' } });
  });

  it('keeps the filters on HTTP while the redirect is deferred, and redirects to a published port', () => {
    expect(expand({ filters: [login] }, {}, true).plain).toMatchObject([{ pool: 'shop', filters: [login] }]);
    expect(expand({}, { redirectPort: 8443 }).plain[0]?.redirect).toEqual({ scheme: 'https', port: 8443 });
  });

  it('ends an app without backends with 404, so that no request reaches another site', () => {
    const { secure } = expand({ backends: undefined, routes: [{ match: { path: '/' }, respond: { status: 200 } }] });
    expect(secure.at(-1)).toMatchObject({ match: { host: 'shop.test' }, respond: { status: 404 } });
  });

  it('follows an inherited pool name in all references, and gives a filter for one pool only to its routes', () => {
    const routes = [{ match: { pathPrefix: '/api' }, pool: 'api' }];
    const { secure, pools } = expand({ routes, filters: [{ type: 'compress', forPool: 'shop' }] }, { poolName: 'old' });
    expect(secure.map(({ pool, filters }) => [pool, filters])).toEqual([
      ['api', undefined],
      ['old', [{ type: 'compress', forPool: 'old' }]],
    ]);
    expect(pools).toMatchObject([{ name: 'old', health: { host: 'shop.test' } }]);
  });

  it('gives a limit one budget for all routes, which no other app shares', () => {
    const { secure } = expand({ filters: [{ type: 'rate-limit' }], routes: [{ match: { path: '/x' } }] });
    expect(secure.map(({ filters }) => filters?.[0]?.name)).toEqual(['shop--0', 'shop--0']);
  });
});

describe('validateApp', () => {
  it('returns canonical hosts', () => {
    expect(validateApp({ ...SHOP, hosts: ['Bücher.test.'] })).toMatchObject({
      value: { hosts: ['xn--bcher-kva.test'] },
    });
  });

  it.for<[string, object]>([
    ['hosts[0]', { hosts: ['https://shop.test'] }],
    ['hosts[1]', { hosts: ['shop.test', 'SHOP.test'] }],
    ['routes[0].match.host', { routes: [{ match: { host: 'other.test' } }] }],
    ['routes[0].passthrough', { routes: [{ passthrough: true }] }],
    ['pools[0].name', { pools: [{ name: 'shop' }] }],
    ['httpsPort', { plainHttp: true, httpsPort: 8443 }],
    ['acme', { certificate: 'own', acme: {} }],
  ])('rejects a contradiction at %s', ([path, fields]) => {
    expect(validateApp({ ...SHOP, ...fields })).toMatchObject({ ok: false, errors: [{ path }] });
  });
});
