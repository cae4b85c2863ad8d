/** Tests in which class and group the responses of a pool are counted, with real sockets. */
import { request } from 'node:http';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, it } from 'vitest';
import { GAVE_UP_AFTER_MS } from '../../limits.ts';
import { FRESH, numbered, startCachedSite } from '../../testing/cached-site.ts';
import { send, type SendOptions, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';
import { countedResponses, responseCounts } from '../../testing/counted-responses.ts';
import { startProxy } from '../../testing/http-fixture.ts';
import type { InProcessProxy } from '../../testing/in-process-proxy.ts';

/** The backend takes the status and the location of its response from the request. */
const startEcho = () =>
  startApp(({ headers }, response) => {
    const location = String(headers['x-location'] ?? '/login');
    response.writeHead(Number(headers['x-status'] ?? 200), { 'content-type': 'text/html', location }).end();
  });

const resultsOf = (proxy: InProcessProxy): string[] =>
  countedResponses(proxy).map(({ result, isSequel, hiddenBy }) =>
    [isSequel ? 'then' : [], result, hiddenBy === null ? [] : `behind ${hiddenBy}`].flat().join(' '),
  );

it('counts each response in its class and its narrowest group', async () => {
  const proxy = await startProxy([(await startEcho()).port]);
  const status = (code: number, headers = {}): SendOptions => ({ headers: { 'x-status': String(code), ...headers } });
  const cases: [target: string, SendOptions, expected: string][] = [
    ['/shop/orders/17?token=secret', {}, 'GET /shop/orders/* success'],
    ['/', status(304), 'GET / success'],
    ['/account', status(302, { cookie: 'FLOTILLA=b1; id=1' }), 'GET /account with login redirect'],
    ['/account', status(308, { cookie: 'FLOTILLA=b1; FLOTILLA_shop=b1' }), 'GET /account moved'],
    ['/docs', status(301, { 'x-location': '/docs/' }), 'GET /docs success'],
    ['/docs', status(301, { 'x-location': '/docs' }), 'GET /docs moved'],
    ['/api', status(403, { authorization: 'Bearer a' }), 'GET /api with login denied'],
    ['/old', status(410), 'GET /old missing'],
    ['/assets/App-1f.js', {}, 'GET /assets/*.js missing'],
    ['/cart', { ...status(422), method: 'POST' }, 'POST /cart refused'],
    ['/cart', { ...status(500), method: 'POST' }, 'POST /cart error'],
    ['/live', status(200, { connection: 'upgrade', upgrade: 'websocket' }), 'UPGRADE /live refused'],
  ];
  for (const [target, options] of cases) await send(proxy.port, target, options);
  const counted = countedResponses(proxy);
  expect(counted.map(({ group, result }) => `${group} ${result}`)).toEqual(cases.map(([, , expected]) => expected));
  expect(counted[0]).toMatchObject({ backend: 'b1', client: '127.0.0.1', outcome: 'success', weight: 1 });
});

it('counts an attempt that a retry hides, and a request that finds no backend', async () => {
  const proxy = await startProxy([...(await freePorts(1)), (await startEcho()).port]);
  for (const _ of [1, 2]) expect((await send(proxy.port, '/')).status).toBe(200);
  expect(new Set(resultsOf(proxy))).toEqual(new Set(['error behind retry', 'success']));
  const empty = await startProxy([]);
  await send(empty.port, '/');
  expect(responseCounts(empty)).toEqual({ ' GET / error': 1 });
});

it('counts a hang while the request is open or when its client gives up, and then its end', async () => {
  let finish = (): unknown => null;
  const app = await startApp(({ url }, response) => void (url === '/late' && (finish = () => response.end())));
  const proxy = await startProxy([app.port]);
  const late = send(proxy.port, '/late');
  const impatient = request({ port: proxy.port, host: '127.0.0.1', path: '/never' }).on('error', () => {});
  impatient.setTimeout(1.5 * GAVE_UP_AFTER_MS, () => impatient.destroy()).end();
  await waitFor('both hangs', () => resultsOf(proxy).length === 3);
  finish();
  await late;
  expect(resultsOf(proxy).toSorted()).toEqual(['hang', 'hang', 'then success', 'then unanswered']);
});

it('does not count the response of a filter', async () => {
  const listener = { filters: [{ type: 'maintenance' as const }], routes: [{ pool: 'app' }] };
  const proxy = await startConfiguredProxy(listener, { pools: { app: (await startEcho()).port } });
  expect([(await send(proxy.port, '/')).status, resultsOf(proxy)]).toEqual([503, []]);
});

it.each([
  ['for a client', FRESH],
  ['in the background', { 'cache-control': 'max-age=60, stale-while-revalidate=600' }],
])('counts no cache hit, but a fetch %s whose failure the cache hides', async (_, headers) => {
  const site = await startCachedSite(numbered(headers));
  const [proxy] = site.proxies;
  const get = async () => (await send(proxy.port, '/', { headers: { host: 'site.test' } })).status;
  expect([await get(), await get(), resultsOf(proxy)]).toEqual([200, 200, ['success']]);
  await site.skip(61_000);
  site.backend.handler = numbered({}, 500);
  expect(await get()).toBe(200);
  await waitFor('the fetch', () => resultsOf(proxy).length > 1);
  expect(resultsOf(proxy)).toEqual(['success', 'error behind cache']);
});
