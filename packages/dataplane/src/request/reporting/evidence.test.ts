/** Tests for which layer the end of a request counts, with real sockets. */
import { ANY_REQUEST, ROUTE_COUNT } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { FRESH, type Handler, numbered, startCachedSite } from '../../testing/cached-site.ts';
import { send } from '../../testing/configured-proxy.ts';

const PAGE = 'GET /news/*';

/** Uses one of the two proxies, on which a problem waits for the page. */
async function start(...options: Parameters<typeof startCachedSite>) {
  const site = await startCachedSite(...options);
  const [proxy] = site.proxies;
  const { evidence } = proxy.stats.listener('web');
  const take = () => {
    const [report] = proxy.stats.takeRouteCounts(0);
    const { failures = [], worked = [] } = report?.evidence?.[0]?.[1] ?? {};
    return { tested: report?.counts[ROUTE_COUNT.tested] ?? 0, failures, worked, key: report?.keys[0] };
  };
  const get = async (target = '/news/1') => (await send(proxy.port, target, { headers: { host: 'site.test' } })).status;
  await get();
  const { key = '', ...first } = take();
  expect(first).toEqual({ tested: 1, failures: [], worked: [] });
  evidence.awaited = new Map([[key.slice('web/'.length), [PAGE, ANY_REQUEST]]]);
  return { ...site, get, take };
}

it('takes only a response of the backend as a sign that the backend works', async () => {
  const site = await start(numbered(FRESH));
  expect([await site.get(), site.take()]).toMatchObject([200, { tested: 0, worked: [] }]);
  expect([await site.get('/a.png'), site.take()]).toMatchObject([200, { tested: 1, worked: [ANY_REQUEST] }]);
  expect([await site.get('/news/2'), site.take()]).toMatchObject([200, { tested: 1, worked: [ANY_REQUEST, PAGE] }]);
  site.backend.handler = numbered({}, 404);
  expect([await site.get('/other'), site.take()]).toMatchObject([404, { tested: 1, worked: [], failures: [] }]);
  expect([await site.get('/news/3'), site.take()]).toMatchObject([404, { worked: [PAGE] }]);
});

it('counts neither the response of a filter for the backend, nor a maintenance page as a failure of the site', async () => {
  const site = await start(numbered({}));
  site.setFilters([{ type: 'rate-limit', requests: 1, perMs: 3_600_000 }]);
  await site.get();
  site.take();
  expect([await site.get(), site.take()]).toMatchObject([429, { tested: 0, worked: [] }]);
  site.setFilters([{ type: 'maintenance' }]);
  expect([await site.get(), site.take()]).toMatchObject([503, { failures: [], worked: [] }]);
});

it('counts a failure that a stale page hides, and one that the client sees', async () => {
  const site = await start(numbered(FRESH));
  await site.skip(61_000);
  site.backend.handler = numbered({}, 500);
  expect([await site.get(), await site.get('/cart?id=1')]).toEqual([200, 500]);
  const failure = { reason: 'server-error', client: '127.0.0.1', count: 1 };
  expect(site.take()).toMatchObject({
    tested: 2,
    worked: [],
    failures: [
      { ...failure, isHidden: true, kinds: [PAGE] },
      { ...failure, isHidden: false, kinds: ['GET /cart?'] },
    ],
  });
});

it.each([
  ['succeeds', numbered(FRESH), { failures: [], worked: [ANY_REQUEST, PAGE] }],
  ['gets 500', numbered({}, 500), { failures: [{ reason: 'server-error', isHidden: true }], worked: [] }],
  [
    'is reset',
    ({ socket }) => void socket.destroy(),
    { failures: [{ reason: 'upstream-reset', isHidden: true }], worked: [] },
  ],
] as const satisfies [string, Handler, object][])(
  'counts a fetch in the background that %s',
  async (_, handler, expected) => {
    const site = await start(numbered({ 'cache-control': 'max-age=60, stale-while-revalidate=600' }));
    await site.skip(61_000);
    site.backend.handler = handler;
    expect(await site.get()).toBe(200);
    const fetched = await waitFor('the fetch', () => [site.take()].find(({ tested }) => tested > 0));
    expect(fetched).toMatchObject({ tested: 1, ...expected });
  },
);
