/** Tests hits, validation, ranges, stale responses and purges with real sockets. */
import { gunzipSync } from 'node:zlib';
import { queryDigest } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, it } from 'vitest';
import { FRESH, type Handler, numbered, startCachedSite, statusOf } from '../../testing/cached-site.ts';
import { filterEvents, PROTOCOLS } from '../../testing/configured-proxy.ts';

const LARGE = Buffer.from(Array.from({ length: 700_000 }, (_, at) => at % 251));
const validating: Handler = ({ headers }, response, count) => {
  const fields = { ...FRESH, etag: '"v1"', 'x-count': count };
  if (headers['if-none-match'] === '"v1"') response.writeHead(304, fields).end();
  else response.writeHead(200, fields).end('0123456789');
};

describe.each(PROTOCOLS)('over %s', (protocol) => {
  it('serves a response that another thread has stored, with its age and a new request ID', async () => {
    const site = await startCachedSite(({ headers }, response) =>
      response.writeHead(200, { ...FRESH, 'x-request-id': headers['x-request-id'] }).end('page'),
    );
    const first = await site.get('/', { protocol });
    await site.skip(10_000);
    const second = await site.get('/', { protocol });
    expect([first, second].map(statusOf)).toEqual(['fwd=miss; stored', 'hit']);
    expect([second.text, site.seen.length, Number(second.headers.age) >= 9]).toEqual(['page', 1, true]);
    expect(second.headers['x-request-id']).toMatch(/^[0-9a-f]+$/);
    expect(second.headers['x-request-id']).not.toBe(first.headers['x-request-id']);
    expect(filterEvents(site.proxies[1], 'cache')).toMatchObject({ hit: 1 });
  });

  it('stores a large chunked body, and answers HEAD from it', async () => {
    const site = await startCachedSite((_, response) => {
      response.writeHead(200, FRESH).write(LARGE.subarray(0, 1_000));
      response.end(LARGE.subarray(1_000));
    });
    // After some hits, a thread sends the body from a file.
    for (let count = 0; count < 6; count++) expect((await site.get('/', { protocol })).body.equals(LARGE)).toBe(true);
    const { headers, text } = await site.get('/', { protocol, method: 'HEAD' });
    expect([headers['content-length'], text, site.seen.length]).toEqual(['700000', '', 1]);
  });

  it.each([
    [{ 'if-none-match': 'W/"v1"' }, 304, ''],
    [{ 'if-none-match': '"v0"' }, 200, '0123456789'],
    [{ range: 'bytes=2-4' }, 206, '234'],
    [{ range: 'bytes=2-4', 'if-range': '"v0"' }, 200, '0123456789'],
    [{ range: 'bytes=20-' }, 416, ''],
  ])('answers %o from the cache', async (headers, status, text) => {
    const site = await startCachedSite(validating);
    await site.get();
    expect(await site.get('/', { protocol, headers })).toMatchObject({ status, text });
    expect(site.seen).toHaveLength(1);
  });

  it('validates an expired response, and updates its fields', async () => {
    const site = await startCachedSite(validating);
    await site.get();
    await site.skip(61_000);
    const [confirmed, hit] = [await site.get('/', { protocol }), await site.get('/', { protocol })];
    expect([confirmed, hit].map(statusOf)).toEqual(['fwd=stale; fwd-status=304', 'hit']);
    for (const each of [confirmed, hit])
      expect(each).toMatchObject({ text: '0123456789', headers: { 'x-count': '2' } });
  });
});

it.each([
  ['no-lifetime', {}],
  ['private', { 'cache-control': 'private, max-age=60' }],
  ['no-store', { 'cache-control': 'no-store, max-age=60' }],
  ['no-store', { ...FRESH, 'x-accel-expires': '0' }],
  ['no-store', { ...FRESH, 'x-accel-buffering': 'No' }],
  ['set-cookie', { ...FRESH, 'set-cookie': 'id=1' }],
  ['vary', { ...FRESH, vary: '*' }],
  ['incomplete', { ...FRESH, 'content-type': 'text/event-stream' }],
])('gives the reason %s, and stores nothing', async (reason, headers) => {
  const site = await startCachedSite(numbered(headers));
  expect([statusOf(await site.get()), (await site.get()).text]).toEqual([`fwd=miss; detail=${reason}`, '2']);
});

it.each([
  ...[200, 203, 204, 301, 308, 404].map((status) => [status, 'stored'] as const),
  ...[201, 302, 307, 403, 410, 429, 500, 503].map((status) => [status, 'detail=status'] as const),
])('reports a %i with a lifetime as %s, and stores it with trustBackend', async (status, result) => {
  const site = await startCachedSite(numbered({ 'cache-control': 'public, max-age=60' }, status));
  expect(statusOf(await site.get())).toBe(`fwd=miss; ${result}`);
  site.setFilters([{ type: 'cache', trustBackend: true }]);
  await site.get();
  expect(statusOf(await site.get())).toBe('hit');
  site.setFilters([{ type: 'cache' }]);
  expect(statusOf(await site.get()) === 'hit').toBe(result === 'stored');
});

it.each(['public, max-age=0', 'no-cache', 'max-age=0, stale-while-revalidate=60, stale-if-error=60', 'no-transform'])(
  'asks the backend for each visitor of a page with "%s", also in an outage',
  async (directives) => {
    const fields = { 'cache-control': directives, etag: '"1"' };
    const site = await startCachedSite(
      (request, response, count) => numbered(fields, count === 1 ? 200 : 304)(request, response, count),
      { filters: [{ type: 'cache', staleIfErrorMs: 600_000 }] },
    );
    // The thread that reads the page has an earlier time than the one that has stored it.
    site.proxies[0].aheadMs += 5_000;
    await site.skip(100);
    await site.get();
    expect([await site.get(), await site.get()].map(statusOf)).toEqual(Array(2).fill('fwd=stale; fwd-status=304'));
    site.backend.handler = numbered({}, 503);
    expect((await site.get()).status).toBe(503);
  },
);

it.each([
  ['a length', { 'content-length': 10 }],
  ['chunks', {}],
])('does not store a body with %s that was cut off', async (_, headers) => {
  const site = await startCachedSite((__, response) =>
    response.writeHead(200, { ...FRESH, ...headers }).write('half', () => response.socket?.end()),
  );
  await expect(site.get()).rejects.toThrow();
  site.backend.handler = numbered();
  expect((await site.get()).text).toBe('2');
});

it('applies rules and response filters to a hit, although they come later in the list', async () => {
  const filters = [
    { type: 'cache' as const },
    { type: 'compress' as const, minBytes: 1 },
    { type: 'deny' as const, when: { header: { 'x-bad': '1' } } },
  ];
  const site = await startCachedSite(numbered({ ...FRESH, 'content-type': 'text/plain' }), { filters });
  const gzip = { headers: { 'accept-encoding': 'gzip' } };
  expect(gunzipSync((await site.get('/', gzip)).body).toString()).toBe('1');
  expect((await site.get()).text).toBe('1');
  expect(gunzipSync((await site.get('/', gzip)).body).toString()).toBe('1');
  expect((await site.get('/', { headers: { 'x-bad': '1' } })).status).toBe(403);
});

it('fetches a URL again after a POST to it', async () => {
  const site = await startCachedSite(numbered());
  await site.get();
  await site.get('/', { method: 'POST', body: 'x' });
  expect([(await site.get()).text, (await site.get()).text]).toEqual(['3', '3']);
});

describe('a page that a change has expired', () => {
  const fields = { 'cache-control': 'max-age=86400, stale-while-revalidate=600', etag: '"1"' };

  it('is fetched again without a condition, because an older release would confirm it', async () => {
    const site = await startCachedSite(numbered(fields));
    await site.get();
    site.expire();
    expect([(await site.get()).text, (await site.get()).text]).toEqual(['2', '2']);
    expect(site.seen[1]?.headers['if-none-match']).toBeUndefined();
  });

  it.each([
    [590_000, 200],
    [610_000, 503],
  ])('%i ms ago, gives the status %i in an outage, until it is purged', async (agoMs, status) => {
    const site = await startCachedSite(numbered(fields));
    await site.get();
    site.expire(agoMs);
    site.backend.handler = numbered({}, 503);
    for (const method of ['HEAD', 'GET', 'GET']) expect((await site.get('/', { method })).status).toBe(status);
    site.purge({ host: 'site.test' });
    site.expire();
    expect((await site.get()).status).toBe(503);
  });

  it('replaces errors for ten minutes after a POST', async () => {
    const site = await startCachedSite(numbered(fields));
    await site.get();
    await site.get('/', { method: 'POST', body: 'x' });
    site.backend.handler = numbered({}, 503);
    await site.skip(590_000);
    expect((await site.get()).text).toBe('1');
    await site.skip(20_000);
    expect((await site.get()).status).toBe(503);
  });
});

it.each([403, 404])('withdraws all variants of a page after a %i for one of them', async (status) => {
  const fields = { ...FRESH, vary: 'Accept-Language' };
  const site = await startCachedSite(numbered(fields));
  const read = (language: string) => site.get('/', { headers: { 'accept-language': language } });
  await read('de');
  site.backend.handler = numbered(fields, status);
  await read('fr');
  await read('it');
  site.backend.handler = numbered({}, 503);
  expect([(await read('de')).status, (await read('fr')).status]).toEqual([503, status === 404 ? 404 : 503]);
});

describe('a stale response', () => {
  it('is served while it is refreshed in the background', async () => {
    const site = await startCachedSite(numbered({ 'cache-control': 'max-age=60, stale-while-revalidate=60' }));
    await site.get();
    await site.skip(61_000);
    expect((await site.get()).text).toBe('1');
    await waitFor('the new response', async () => (await site.get()).text === '2');
    expect(site.seen).toHaveLength(2);
  });

  it.each<[string, Handler]>([
    ['a 503', numbered({}, 503)],
    ['a reset', (_, response) => void response.socket?.resetAndDestroy()],
  ])('replaces %s for as long as the filter says', async (_, failure) => {
    const site = await startCachedSite(numbered(), { filters: [{ type: 'cache', staleIfErrorMs: 100_000 }] });
    await site.get();
    site.backend.handler = failure;
    await site.skip(150_000);
    const stale = await site.get();
    expect([stale.status, stale.text, statusOf(stale)]).toEqual([200, '1', 'fwd=stale; detail=stale-if-error']);
    await site.skip(11_000);
    expect((await site.get()).status).toBeGreaterThan(500);
  });

  it.each([
    ['it has must-revalidate', 'max-age=60, must-revalidate', false],
    ['it was purged', 'max-age=60', true],
  ])('is not served if %s', async (_, directives, isPurged) => {
    const site = await startCachedSite(numbered({ 'cache-control': directives }));
    await site.get();
    site.backend.handler = numbered({}, 503);
    await site.skip(61_000);
    if (isPurged) site.purge({ host: 'site.test' });
    expect((await site.get()).status).toBe(503);
  });

  it.each([
    ['a 404', 404, {}, 502],
    ['a 404 for HEAD', 404, { method: 'HEAD' }, 200],
    ['a 405 for HEAD', 405, { method: 'HEAD' }, 200],
    ['a 404 to a visitor with a cookie', 404, { headers: { cookie: 'a=1' } }, 200],
    ['a DELETE', 204, { method: 'DELETE' }, 200],
    ['a redirect to a login', 302, {}, 502],
    ['a 401', 401, {}, 502],
    ['a 401 for a wrong token', 401, { headers: { authorization: 'Bearer x' } }, 200],
    ['the page of an editor', 200, { headers: { cookie: 'a=1' } }, 200],
    ['a 400', 400, {}, 502],
    ['a 408', 408, {}, 200],
    ['a 416', 416, { headers: { range: 'bytes=9-' } }, 200],
    ['a 429', 429, {}, 200],
  ])('after %s, replaces an error only if its page still exists', async (_, status, request, expected) => {
    const site = await startCachedSite(numbered());
    await site.get();
    await site.skip(61_000);
    site.backend.handler = numbered({}, status);
    expect((await site.get('/', request)).status).toBe(status);
    site.backend.handler = (__, response) => void response.socket?.resetAndDestroy();
    for (const method of ['HEAD', 'GET']) expect((await site.get('/', { method })).status).toBe(expected);
  });

  it('ends with a refresh that finds the page gone, but not with one that fails', async () => {
    const site = await startCachedSite(numbered({ 'cache-control': 'max-age=60, stale-while-revalidate=600' }));
    await site.get();
    await site.skip(61_000);
    site.backend.handler = numbered(FRESH, 500);
    await waitFor('a second refresh', async () => {
      await site.skip(2_500);
      expect((await site.get()).text).toBe('1');
      return site.seen.length > 2;
    });
    site.backend.handler = numbered({}, 410);
    await site.skip(2_500);
    await waitFor('the 410', async () => (await site.get()).status === 410);
  });
});

it.each([
  [{ host: 'site.test', pathPrefix: '/news' }, ['/news/1', '/n%65ws/2']],
  [{ host: '*.test' }, ['/news/1', '/n%65ws/2', '/app.js']],
  [{ host: 'other.test' }, []],
  [{ host: 'site.test', pathPrefix: '/news', queryDigests: [queryDigest('')] }, []],
  [{ host: 'site.test', pathPrefix: '/news/2', queryDigests: [queryDigest('')] }, ['/n%65ws/2']],
  [{ pool: 'app', keepsImmutable: true as const }, ['/news/1', '/n%65ws/2']],
])('the purge %o removes %o', async (purge, removed) => {
  const site = await startCachedSite(({ url }, response) =>
    response.writeHead(200, { 'cache-control': `max-age=60${url === '/app.js' ? ', immutable' : ''}` }).end(),
  );
  const visitAll = async () => {
    for (const path of ['/news/1', '/n%65ws/2', '/app.js']) await site.get(path);
  };
  await visitAll();
  site.purge(purge);
  await visitAll();
  await visitAll();
  expect(site.seen.slice(3).map(({ url }) => url)).toEqual(removed);
});

it('purges one URL with its query, however that is escaped', async () => {
  const site = await startCachedSite(numbered());
  const targets = ['/', '/?s=%C3%A9+a', '/?s=%c3%a9%20a', '/?s=%C3%A9+a&page=2', '/x?s=%C3%A9+a'];
  for (const target of targets) await site.get(target);
  site.purge({ host: 'site.test', pathPrefix: '/', queryDigests: [queryDigest('s=é a')] });
  for (const target of targets) await site.get(target);
  expect(site.seen.slice(targets.length).map(({ url }) => url)).toEqual(targets.slice(1, 3));
});
