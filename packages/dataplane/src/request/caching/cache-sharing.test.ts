/** Tests that the cache stores only what an anonymous visitor was given, and the two fields that widen that rule. */
import type { ListenerInput } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { encodeCookie } from '../../affinity/cookie.ts';
import { FRESH, type Handler, numbered, startCachedSite, statusOf } from '../../testing/cached-site.ts';

type Filters = NonNullable<ListenerInput['filters']>;

const PUBLIC = { 'cache-control': 'public, max-age=60' };
const MEMBER = { headers: { cookie: 'session=ann' } };
const TRUSTING: Filters = [{ type: 'cache', trustBackend: true }];
const reset: Handler = (_, response) => void response.socket?.resetAndDestroy();

it.each([
  ['cookie', MEMBER, {}],
  ['credentials', { headers: { authorization: 'Bearer x' } }, {}],
  ['set-cookie', {}, { 'set-cookie': 'id=1' }],
])('stores a public response despite the reason %s only with trustBackend', async (reason, request, fields) => {
  const site = await startCachedSite(numbered({ ...PUBLIC, ...fields }));
  expect([statusOf(await site.get('/', request)), (await site.get()).text]).toEqual([
    `fwd=miss; detail=${reason}`,
    '2',
  ]);
  site.setFilters(TRUSTING);
  await site.get('/other', request);
  const hit = await site.get('/other');
  expect([hit.text, hit.headers['set-cookie']]).toEqual(['3', undefined]);
  site.setFilters([{ type: 'cache' }]);
  expect((await site.get('/other')).text).toBe('4');
});

it('stops serving the pages that owe their lifetime to a removed lifetimeMs, and keeps the others', async () => {
  const site = await startCachedSite(
    (request, response, count) => numbered(request.url === '/' ? {} : FRESH)(request, response, count),
    {
      filters: [{ type: 'cache', lifetimeMs: 60_000 }],
    },
  );
  for (const path of ['/', '/own']) await site.get(path);
  site.setFilters([{ type: 'cache', lifetimeMs: 1_000 }]);
  expect((await site.get('/')).text).toBe('1');
  site.setFilters([{ type: 'cache' }]);
  expect([(await site.get('/')).text, (await site.get('/own')).text]).toEqual(['3', '2']);
});

it.each([
  ['a lifetime of 0', MEMBER, { 'cache-control': 'public, max-age=0', etag: '"1"' }],
  ['a cookie and Vary: Cookie', {}, { ...PUBLIC, vary: 'Cookie', 'set-cookie': 'csrf=1' }],
])('does not store a public response with %s, even with trustBackend', async (_, request, fields) => {
  const site = await startCachedSite(numbered(fields), { filters: TRUSTING });
  await site.get('/', request);
  site.backend.handler = reset;
  expect((await site.get()).status).toBe(502);
});

it.each([
  ['max-age=60', false, '2'],
  ['max-age=60', true, '1'],
  ['public, max-age=60', false, '1'],
  ['s-maxage=60', false, '1'],
])('with "%s" and trustBackend %s, gives a member the response %s', async (directives, trustBackend, text) => {
  const filters: Filters = [{ type: 'cache', trustBackend }];
  const site = await startCachedSite(numbered({ 'cache-control': directives }), { filters });
  await site.get();
  expect((await site.get('/', MEMBER)).text).toBe(text);
});

it.each([
  ['a cookie', 200, 200, MEMBER],
  ['a cookie', 301, 500, MEMBER],
  ['a cookie', 404, 500, MEMBER],
  ['credentials', 200, 500, { headers: { authorization: 'Bearer x' } }],
])('answers a failed request with %s for a stored %i with %i', async (_, stored, expected, request) => {
  const site = await startCachedSite(numbered(FRESH, stored));
  await site.get();
  site.backend.handler = numbered({}, 500);
  expect((await site.get('/', request)).status).toBe(expected);
  site.backend.handler = numbered();
  expect((await site.get('/', request)).text).toBe('3');
});

it('forbids a browser to store the anonymous page that a member gets in place of an error', async () => {
  const site = await startCachedSite(numbered({ ...FRESH, 'cdn-cache-control': 'max-age=60' }));
  await site.get();
  site.backend.handler = numbered({}, 500);
  const { text, headers } = await site.get('/', MEMBER);
  expect([text, headers['cache-control'], headers['cdn-cache-control']]).toEqual(['1', 'no-store', undefined]);
  await site.skip(61_000);
  expect((await site.get()).headers['cache-control']).toBe('max-age=60');
});

it.each([200, 404])("does not store a backup's %i that has a lifetime", async (status) => {
  const site = await startCachedSite(numbered(PUBLIC, status));
  site.demote();
  expect([statusOf(await site.get()), (await site.get()).text]).toEqual(['fwd=miss; detail=other-backend', '2']);
});

it("does not renew a page with a backup's 304", async () => {
  const site = await startCachedSite(numbered({ ...FRESH, etag: '"1"' }));
  await site.get();
  await site.skip(61_000);
  site.demote();
  site.backend.handler = numbered(FRESH, 304);
  expect([(await site.get()).text, (await site.get()).text, site.seen.length]).toEqual(['1', '1', 3]);
});

it('serves the page of an anonymous visitor to a member, and never refreshes it with her request', async () => {
  const site = await startCachedSite(numbered({ 'cache-control': 's-maxage=60, stale-while-revalidate=600' }));
  await site.get();
  expect((await site.get('/', MEMBER)).text).toBe('1');
  await site.skip(61_000);
  expect((await site.get('/', MEMBER)).text).toBe('2');
  site.backend.handler = reset;
  expect([(await site.get('/', MEMBER)).text, (await site.get()).text]).toEqual(['1', '1']);
});

it.each([false, true])(
  'forwards the range of a member who cannot refresh a file (trustBackend %s)',
  async (trustBackend) => {
    const file = numbered({ 'cache-control': 'public, max-age=0', etag: '"old"' });
    const site = await startCachedSite(file, { filters: [{ type: 'cache', trustBackend }] });
    await site.get();
    await site.get('/', { headers: { ...MEMBER.headers, range: 'bytes=0-0' } });
    expect([site.seen[1]?.headers.range, site.seen[1]?.headers['if-none-match']]).toEqual(['bytes=0-0', undefined]);
  },
);

it('takes a visitor with only the affinity cookies of another pool for anonymous', async () => {
  const site = await startCachedSite(numbered());
  const value = encodeCookie({ key: 'k', pool: 'other' }, { backendId: 'b-1', expiresMs: Date.now() });
  const cookie = `FLOTILLA=${value}; FLOTILLA_other=${value}`;
  expect(statusOf(await site.get('/', { headers: { cookie: `${cookie}; user=ann` } }))).toBe('fwd=miss; detail=cookie');
  expect(statusOf(await site.get('/', { headers: { cookie } }))).toBe('fwd=miss; stored');
  expect(site.seen.map(({ headers }) => headers.cookie)).toEqual([`${cookie}; user=ann`, undefined]);
});

it('does not let a member wait for the page of another one', async () => {
  const site = await startCachedSite((request, response, count) => count > 1 && numbered()(request, response, count));
  site.get('/', MEMBER).catch(() => {});
  await waitFor('the first request', () => site.seen.length === 1);
  const second = site.get('/', { headers: { cookie: 'session=bob' } });
  // A request that waits for another one's fetch gives up after 10 s.
  await waitFor('the second request', () => site.seen.length === 2, { timeoutMs: 9_000 });
  expect((await second).text).toBe('2');
});

describe('ignoreCookies', () => {
  const filters: Filters = [{ type: 'cache', lifetimeMs: 60_000, ignoreCookies: ['_ga', '_pk_*'] }];

  it.each([
    ['GET', '_ga=1; _pk_id.1=2', undefined],
    ['GET', '_ga=1; _gat=2', '_ga=1; _gat=2'],
    ['GET', '_ga=1, session=ann', undefined],
    ['POST', 'session=ann; _ga=1', 'session=ann; _ga=1'],
  ])('forwards the cookies of a %s with "%s" as %s', async (method, cookie, forwarded) => {
    const site = await startCachedSite(numbered({}), { filters });
    await site.get('/', { method, headers: { cookie } });
    expect(site.seen[0]?.headers.cookie).toBe(forwarded);
    expect((await site.get()).text).toBe(forwarded === undefined ? '1' : '2');
  });

  it('gives visitors with only such cookies the hits and old pages of a backend that varies with cookies', async () => {
    const site = await startCachedSite(numbered({ vary: 'Cookie' }), { filters });
    await site.get('/', { headers: { cookie: '_ga=1' } });
    expect(statusOf(await site.get('/', { headers: { cookie: '_ga=2' } }))).toBe('hit');
    await site.skip(61_000);
    site.backend.handler = reset;
    expect((await site.get('/', { headers: { cookie: '_ga=3' } })).text).toBe('1');
  });

  it('keeps them out of a refresh in the background', async () => {
    const site = await startCachedSite(numbered({ 'cache-control': 'max-age=1, stale-while-revalidate=60' }), {
      filters,
    });
    await site.get();
    await site.skip(2_000);
    await site.get('/', { headers: { cookie: '_ga=1' } });
    await waitFor('the refresh', () => site.seen.length === 2);
    expect(site.seen[1]?.headers.cookie).toBeUndefined();
  });
});

describe('ignoreQuery', () => {
  const filters: Filters = [{ type: 'cache', ignoreQuery: ['utm_*', 'fbclid'] }];

  it.each([
    ['/?utm_source=a&fbclid', '/'],
    ['/?a=1&utm_source=b&c=utm_', '/?a=1&c=utm_'],
    ['/utm_a?fbclid2=1&fbclid=2', '/utm_a?fbclid2=1'],
  ])('fetches and stores %s as %s', async (target, shared) => {
    const site = await startCachedSite(numbered(), { filters });
    await site.get(target);
    expect([site.seen[0]?.url, statusOf(await site.get(shared))]).toEqual([shared, 'hit']);
  });

  it('forwards the parameters of a member and of a POST, which expires the shared page', async () => {
    const site = await startCachedSite(numbered(), { filters });
    await site.get();
    await site.get('/?utm_a=1', MEMBER);
    await site.get('/?utm_a=2', { method: 'POST', body: 'x' });
    await site.get('/?utm_a=3');
    expect(site.seen.map(({ url }) => url)).toEqual(['/', '/?utm_a=1', '/?utm_a=2', '/']);
  });
});

describe('a request whose headers the configuration edits', () => {
  const edit = (request: object): Partial<ListenerInput> => ({
    filters: [{ type: 'cache' }, { type: 'headers', request }],
  });
  const withToken = { headers: { 'x-api-key': '1' } };

  it.each([
    ['the route removes its cookies', { routes: [{ pool: 'app', headers: { remove: ['Cookie'] } }] }, MEMBER, 'stored'],
    ['a filter removes its cookies', edit({ remove: ['Cookie'] }), MEMBER, 'stored'],
    ['a filter removes its token', edit({ remove: ['X-Api-Key'] }), withToken, 'stored'],
    ['a filter adds the same secret for everybody', edit({ set: { 'X-Origin-Secret': 'abc' } }), {}, 'stored'],
    [
      'a filter moves a cookie into a header',
      edit({ remove: ['Cookie'], set: { 'X-Who': '%{cookie.session}' } }),
      MEMBER,
      'detail=credentials',
    ],
    ['that filter finds no cookie', edit({ remove: ['Cookie'], set: { 'X-Who': '%{cookie.session}' } }), {}, 'stored'],
    [
      'a filter renames its token',
      edit({ remove: ['X-Api-Key'], set: { 'X-Who': '%{header.X-Api-Key}' } }),
      withToken,
      'detail=credentials',
    ],
    ['a filter makes a user of its address', edit({ set: { 'X-User': '%{clientIp}' } }), {}, 'detail=credentials'],
  ])('is judged as the backend gets it if %s', async (_, listener, request, status) => {
    const site = await startCachedSite(numbered(PUBLIC), listener);
    expect(statusOf(await site.get('/', request))).toBe(`fwd=miss; ${status}`);
  });
});

describe('a page that a filter makes private', () => {
  const filters: Filters = [
    { type: 'cache', trustBackend: true, lifetimeMs: 60_000 },
    { type: 'headers', response: { statusClasses: ['2xx'], setIfAbsent: { 'Cache-Control': 'private' } } },
  ];

  it.each([
    [304, { 'if-none-match': '"1"' }, {}],
    [206, { range: 'bytes=0-0' }, { 'content-range': 'bytes 0-0/1' }],
  ])('is not fetched again after a %i', async (status, headers, fields) => {
    const site = await startCachedSite(numbered({ ...FRESH, ...fields }, status), { filters });
    await site.get('/', { headers });
    site.backend.handler = numbered();
    expect([(await site.get()).text, site.seen.length]).toEqual(['2', 2]);
  });

  it('is not stored by a refresh in the background', async () => {
    const site = await startCachedSite(numbered({ 'cache-control': 'max-age=1, stale-while-revalidate=60' }), {
      filters,
    });
    await site.get();
    await site.skip(2_000);
    site.backend.handler = numbered({});
    const next = await waitFor('another page', async () => {
      const response = await site.get();
      return response.text === '1' ? undefined : response;
    });
    expect([next.text, statusOf(next)]).toEqual(['3', 'fwd=miss; detail=private']);
  });
});

it.each([
  'rsc',
  'x-nextjs-data',
  'next-router-prefetch',
  'content-security-policy',
  'x-react-router-spa-mode',
  'origin',
])('keeps the response to a request with %s from other clients', async (name) => {
  const site = await startCachedSite(numbered());
  const request = { headers: { [name]: '1' } };
  await site.get('/', request);
  expect([(await site.get()).text, (await site.get('/', request)).text]).toEqual(['2', '1']);
});

it.each([
  ['private', { 'Cache-Control': 'private' }],
  ['no-store', { 'CDN-Cache-Control': 'no-store' }],
  ['vary', { Vary: 'Cookie' }],
])('gives the reason %s if the configuration sets %o', async (reason, set) => {
  const filters = [{ type: 'cache' as const }, { type: 'headers' as const, response: { set } }];
  const site = await startCachedSite(numbered(), { filters });
  expect([statusOf(await site.get()), (await site.get()).text]).toEqual([`fwd=miss; detail=${reason}`, '2']);
});

it.each([
  'api-token',
  'ocp-apim-subscription-key',
  'remote-user',
  'x-amzn-oidc-identity',
  'x-ms-client-principal',
  'x-ssl-client-dn',
  'x-email',
])('takes %s for a credential', async (name) => {
  const site = await startCachedSite(numbered());
  expect(statusOf(await site.get('/', { headers: { [name]: '1' } }))).toBe('fwd=miss; detail=credentials');
  expect(statusOf(await site.get('/', { headers: { 'user-agent': 'a', 'sec-fetch-user': '?1', [name]: '' } }))).toBe(
    'fwd=miss; stored',
  );
});

it('gives each visitor of a hit the cookie of the pool, which does not count as one of the application', async () => {
  const site = await startCachedSite(numbered({}), { filters: [{ type: 'cache', lifetimeMs: 60_000 }] });
  site.stick();
  await site.get();
  const { text, headers } = await site.get();
  const [cookie = ''] = String(headers['set-cookie']).split(';');
  expect([text, cookie]).toEqual(['1', expect.stringMatching(/^pin=./)]);
  const next = await site.get('/', { headers: { cookie } });
  expect([next.text, next.headers['set-cookie']]).toEqual(['1', undefined]);
  expect((await site.get('/', { headers: { cookie: `${cookie}; user=ann` } })).text).toBe('2');
  expect((await site.get('/', { headers: { cookie: 'pin=ann' } })).text).toBe('3');
  await site.get('/other', { headers: { cookie } });
  expect(site.seen[3]?.headers.cookie).toBeUndefined();
});
