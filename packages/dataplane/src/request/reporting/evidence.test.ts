/** Tests what the end of a request shows beyond the table of responses, with real sockets. */
import { ANY_REQUEST, routeKind } from '@flotilla/shared';
import { expect, it } from 'vitest';
import { FRESH, numbered, startCachedSite } from '../../testing/cached-site.ts';
import { send } from '../../testing/configured-proxy.ts';

/** Uses one of the two proxies, on which a problem waits for the route. */
async function start(...options: Parameters<typeof startCachedSite>) {
  const site = await startCachedSite(...options);
  const [proxy] = site.proxies;
  const { evidence } = proxy.stats.listener('web');
  const take = () => {
    const [report] = [...proxy.stats.takeRouteCounts(0)];
    const { failures = [], worked = [], served = [] } = report?.evidence?.[0]?.[1] ?? {};
    return { failures, worked, served, key: report?.keys[0] };
  };
  const get = async (target = '/news/1') => (await send(proxy.port, target, { headers: { host: 'site.test' } })).status;
  await get();
  const { key = '', ...first } = take();
  expect(first).toEqual({ failures: [], worked: [], served: [] });
  const id = key.slice('web/'.length);
  evidence.awaited = new Map([[id, [routeKind(id), ANY_REQUEST]]]);
  return { ...site, get, take, route: routeKind(id) };
}

it('takes a cache hit as a served client, but only a response of the backend as a sign that the route works', async () => {
  const site = await start(numbered(FRESH));
  const served = ['127.0.0.1'];
  expect([await site.get(), site.take()]).toMatchObject([200, { served, worked: [] }]);
  expect([await site.get('/a.png'), site.take()]).toMatchObject([200, { served, worked: [ANY_REQUEST, site.route] }]);
  site.backend.handler = numbered({}, 404);
  expect([await site.get('/other'), site.take()]).toMatchObject([404, { served: [], worked: [], failures: [] }]);
});

it('counts neither the response of a filter as a success, nor a maintenance page as a failure of the site', async () => {
  const site = await start(numbered({}));
  site.setFilters([{ type: 'rate-limit', requests: 1, perMs: 3_600_000 }]);
  await site.get();
  site.take();
  expect([await site.get(), site.take()]).toMatchObject([429, { served: [], worked: [] }]);
  site.setFilters([{ type: 'maintenance' }]);
  expect([await site.get(), site.take()]).toMatchObject([503, { failures: [], worked: [] }]);
});

it('leaves the failures of a pool to the table, and takes a stale page as no success', async () => {
  const site = await start(numbered(FRESH));
  await site.skip(61_000);
  site.backend.handler = numbered({}, 500);
  expect([await site.get(), await site.get('/cart?id=1')]).toEqual([200, 500]);
  expect(site.take()).toMatchObject({ worked: [], served: [], failures: [] });
});
