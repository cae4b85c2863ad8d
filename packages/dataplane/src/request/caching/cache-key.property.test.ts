/**
 * Sends random requests through the router, filters and the cache. Each response describes the request that the backend got
 * for it, and that must agree with what a proxy without a cache sends for the same request.
 */
import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';
import type { ListenerInput } from '@flotilla/shared';
import { seeds } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { CACHE_BYTES, statusOf } from '../../testing/cached-site.ts';
import { PROTOCOLS, send, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';
import { seededRandom } from '../../testing/random.ts';

const ROUNDS_COUNT = 50;
const REQUESTS_COUNT = 10;

/** What the backend declares, by the query of the request, and the headers of the request on which its page then depends. */
const DECLARATIONS: Readonly<Record<string, readonly [OutgoingHttpHeaders, readonly string[]]>> = {
  nothing: [{}, ['cookie', 'authorization', 'x-api-key', 'x-forwarded-user']],
  validator: [
    { etag: '"same"', 'cache-control': 'no-cache' },
    ['cookie', 'authorization', 'x-api-key', 'x-forwarded-user'],
  ],
  lifetime: [{ 'cache-control': 'max-age=60' }, ['authorization', 'x-api-key', 'x-forwarded-user']],
  // Only `trustBackend` takes a lifetime for a promise that the page is the same with any cookie.
  personal: [{ 'cache-control': 'max-age=60' }, ['cookie', 'authorization', 'x-api-key', 'x-forwarded-user']],
  private: [{ 'cache-control': 'private, max-age=60' }, ['cookie', 'authorization', 'accept-language']],
  public: [{ 'cache-control': 'public, max-age=60' }, []],
  // The backend checks logins before a framework adds this header, so only an anonymous visitor's page may be shared.
  careless: [{ 'cache-control': 's-maxage=60' }, ['cookie', 'authorization', 'x-api-key', 'x-forwarded-user']],
  language: [
    { 'cache-control': 'public, max-age=60', vary: 'Accept-Language' },
    ['accept-language', 'accept_language'],
  ],
  byCookie: [{ 'cache-control': 'public, max-age=60', vary: 'Cookie' }, ['cookie']],
};
/** Any page may depend on these without saying so. */
const ALWAYS = ['host', 'x-forwarded-host', 'x-original-url', 'x-http-method-override', 'x-tenant', 'rsc'];

const basic = (user: string): string => `Basic ${btoa(`${user}:secret`)}`;
const HASH = `{SHA}${createHash('sha1').update('secret').digest('base64')}`;
const PATHS = ['/', '/a', '/A', '/%61', '/a/', '//a', '/x/../a', '/old/a', '/staff/a', '/st%61ff/a'];
const HEADERS: Readonly<Record<string, readonly string[]>> = {
  host: ['a.test', 'A.test', 'a.test:8080', 'b.test'],
  cookie: ['user=ann', 'user=bob', 'beta=1'],
  rsc: ['1'],
  authorization: [basic('ann'), basic('bob')],
  'x-api-key': ['1', '2'],
  'x-canary': ['1'],
  'x-team': ['red', 'blue'],
  'accept-language': ['de', 'fr'],
  accept_language: ['de', 'fr'],
  'x-forwarded-host': ['evil.test'],
  'x-original-url': ['/admin'],
  'x-http-method-override': ['DELETE'],
};

const tenant = (name: string) => ({ request: { set: { 'X-Tenant': name } } });
const ROUTES: NonNullable<ListenerInput['routes']> = [
  { match: { header: { 'x-canary': '1' } }, pool: 'canary' },
  { match: { cookie: { beta: '1' } }, pool: 'canary' },
  { match: { header: { 'x-team': 'red' } }, pool: 'main', headers: tenant('red').request },
  { match: { pathPrefix: '/old' }, pool: 'main', rewrite: { path: '/' } },
  { match: { pathPrefix: '/staff' }, pool: 'main', filters: [{ type: 'basic-auth', users: 'staff' }] },
  { match: { host: 'b.test' }, pool: 'other' },
  { pool: 'main', filters: [{ type: 'headers', ...tenant('blue'), when: { header: { 'x-team': 'blue' } } }] },
];

async function startPool(pool: string): Promise<number> {
  const app = await startApp(({ url = '', headers }, response) => {
    const [fields, names] = DECLARATIONS[/\?(\w+)/.exec(url)?.[1] ?? 'nothing']!;
    if (headers['if-none-match'] === '"same"') return void response.writeHead(304, fields).end();
    const used: IncomingHttpHeaders = Object.fromEntries([...ALWAYS, ...names].map((name) => [name, headers[name]]));
    response.writeHead(200, fields).end(JSON.stringify({ pool, url, ...used }));
  });
  return app.port;
}

/** Returns the page that an anonymous visitor gets instead, which a member may get too. */
const anonymized = (page: string): string =>
  JSON.stringify(JSON.parse(page), (name, value) => (DECLARATIONS['careless']![1].includes(name) ? undefined : value));

const CASES = seeds({ few: 3, many: 30 }).flatMap((seed) =>
  [false, true].map((isTrusted) => [seed, isTrusted] as const),
);

it.each(CASES)(
  'gives no client a page that was made for another (seed %i, trustBackend %s)',
  async (seed, trustBackend) => {
    const declared = Object.keys(DECLARATIONS).filter(
      (name) => !trustBackend || !['careless', 'personal'].includes(name),
    );
    const random = seededRandom(seed);
    const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)]!;
    const pools = { main: await startPool('main'), canary: await startPool('canary'), other: await startPool('other') };
    const options = { pools, secrets: { staff: `ann:${HASH}\nbob:${HASH}` } };
    const plain = await startConfiguredProxy({ routes: ROUTES }, options);
    const cached = await startConfiguredProxy(
      { routes: ROUTES, filters: [{ type: 'cache', lifetimeMs: 60_000, trustBackend, ignoreQuery: ['utm_*'] }] },
      options,
    );
    cached.useCache(new SharedArrayBuffer(CACHE_BYTES));
    const statuses: string[] = [];
    for (let round = 0; round < ROUNDS_COUNT; round++) {
      // The requests of a round differ in few parts, because only similar ones could be confused.
      const [path, query] = [pick(PATHS), `${pick(declared)}=${round}`];
      const varied = [pick(Object.keys(HEADERS)), pick(Object.keys(HEADERS)), pick(['cookie', 'authorization'])];
      for (let count = 0; count < REQUESTS_COUNT; count++) {
        const sent = varied.flatMap((name) => (random() < 0.4 ? [[name, pick(HEADERS[name]!)] as const] : []));
        const request = { protocol: pick(PROTOCOLS), headers: { host: 'a.test', ...Object.fromEntries(sent) } };
        const target = `${random() < 0.8 ? path : pick(PATHS)}?${query}`;
        const tracked = random() < 0.3 ? `${target}&utm_id=${count}` : target;
        const [expected, got] = await Promise.all([
          send(plain.port, target, request),
          send(cached.port, tracked, request),
        ]);
        const summary = ({ status, text }: typeof got) => (status === 200 ? text : status);
        const allowed = [summary(expected)];
        if (query.startsWith('careless') && expected.status === 200) allowed.push(anonymized(expected.text));
        // A request that cannot fill the cache keeps its parameters.
        if (statusOf(got).startsWith('fwd=') && statusOf(got).includes('detail='))
          allowed.push(String(allowed[0]).replace(`?${query}`, tracked.slice(tracked.indexOf('?'))));
        expect(allowed, `${target} ${JSON.stringify(request)}`).toContain(summary(got));
        statuses.push(got.status === 401 ? 'refused' : statusOf(got));
      }
    }
    expect(statuses.filter((status) => status === 'hit').length).toBeGreaterThan(20);
    expect(statuses).toEqual(
      expect.arrayContaining(['refused', 'fwd=miss; detail=credentials', 'fwd=miss; detail=cookie']),
    );
  },
);
