/** Tests which requests are tried on the other release during a deployment, and what is counted about them. */
import { type MixedReleases, type PoolSpec, routeId, type RoutingSnapshot } from '@flotilla/shared';
import { describe, expect, it } from 'vitest';
import { configuredSnapshot, PROTOCOLS, send, type SendOptions, startApp } from '../../testing/configured-proxy.ts';
import { responseCounts } from '../../testing/counted-responses.ts';
import { startProxy } from '../../testing/http-fixture.ts';
import type { InProcessProxy } from '../../testing/in-process-proxy.ts';
import { affinitySpec, backendSpec } from '../../testing/snapshots.ts';

/** A release has only the paths that begin with its name, such as `/old.js`. Status 0 closes the connection. */
const startRelease = (name: string, missingStatus = 404) =>
  startApp(({ url = '' }, response) => {
    response.setHeader('set-cookie', `session=${name}`);
    if (url.startsWith(`/${name}`)) response.end(name);
    else if (missingStatus === 0) response.destroy();
    else response.writeHead(missingStatus, { 'content-type': 'text/html', location: '/login' }).end(`not in ${name}`);
  });

/** Two requests in a row begin at different releases, because the pools use round robin. */
async function sendTwice({ port }: InProcessProxy, path: string, options: SendOptions = {}): Promise<string[]> {
  const responses = [await send(port, path, options), await send(port, path, options)];
  return responses.map(({ status, text }) => `${status} ${text}`.trim()).toSorted();
}

describe('in a pool with two releases', () => {
  const MIXED = { type: 'servers', pool: 'app', releases: [['b1']], leaving: [] } as const;

  interface Options {
    readonly oldStatus?: number;
    readonly newStatus?: number;
    readonly pool?: Partial<PoolSpec>;
    readonly old?: Parameters<typeof backendSpec>[1];
    readonly mixed?: readonly MixedReleases[];
  }

  async function deploying({ oldStatus, newStatus, pool, old: spec, mixed = [MIXED] }: Options = {}) {
    const [old, fresh] = [await startRelease('old', oldStatus), await startRelease('new', newStatus)];
    const backends = [backendSpec('b1', { port: old.port, ...spec }), backendSpec('b2', { port: fresh.port, slot: 1 })];
    const proxy = await startProxy([], { pool: { ...pool, backends }, snapshot: { mixedReleases: mixed } });
    return { proxy, old, fresh, attemptsCount: () => old.seen.length + fresh.seen.length };
  }

  it.each(PROTOCOLS)('serves the files of both releases, but no page twice, over %s', async (protocol) => {
    const { proxy } = await deploying();
    expect(await sendTwice(proxy, '/old.js', { protocol })).toEqual(['200 old', '200 old']);
    expect(await sendTwice(proxy, '/new/page', { protocol })).toEqual(['200 new', '404 not in old']);
    expect(await sendTwice(proxy, '/new.css', { protocol, method: 'HEAD' })).toEqual(['200', '200']);
    expect(responseCounts(proxy)).toEqual({
      'b1 GET /old.js success': 2,
      'b2 GET /old.js borrowed': 1,
      'b1 GET /new/page missing': 1,
      'b2 GET /new/page success': 1,
      'b1 HEAD /new.css borrowed': 1,
      'b2 HEAD /new.css success': 2,
    });
  });

  it('takes HTML in place of a script as a missing file, but not in place of a page', async () => {
    const { proxy } = await deploying({ newStatus: 200 });
    expect(await sendTwice(proxy, '/old.js')).toEqual(['200 old', '200 old']);
    expect(await sendTwice(proxy, '/old', { headers: { 'sec-fetch-dest': 'script' } })).toEqual(['200 old', '200 old']);
    expect(await sendTwice(proxy, '/old')).toEqual(['200 not in new', '200 old']);
    expect(await sendTwice(proxy, '/old.js', { headers: { accept: 'text/html' } })).toContain('200 not in new');
  });

  it('takes a redirect from a script to a page as a missing file', async () => {
    const { proxy } = await deploying({ newStatus: 302 });
    expect(await sendTwice(proxy, '/old.js')).toEqual(['200 old', '200 old']);
    expect(await sendTwice(proxy, '/old.png')).toEqual(['200 old', '302 not in new']);
  });

  it.each([
    ['has the file', '/old.js', 200, undefined],
    ['lacks it too', '/favicon.ico', 404, ['session=new']],
  ])('passes on no cookie of the other release if that %s', async (_, path, status, cookies) => {
    const { proxy, old } = await deploying({ old: { state: 'draining' }, mixed: [{ ...MIXED, leaving: ['b1'] }] });
    const response = await send(proxy.port, path);
    expect([response.status, response.headers['set-cookie'], old.seen.length]).toEqual([status, cookies, 1]);
  });

  it('finds a file among three releases, and tries each other one only once', async () => {
    const apps = await Promise.all(['one', 'one', 'two', 'three'].map((name) => startRelease(name)));
    const backends = apps.map(({ port }, slot) => backendSpec(`b${slot + 1}`, { port, slot }));
    const mixedReleases = [{ ...MIXED, releases: [['b1', 'b2'], ['b3']] }];
    const proxy = await startProxy([], { pool: { backends }, snapshot: { mixedReleases } });
    expect((await send(proxy.port, '/neither.js')).status).toBe(404);
    expect(apps.flatMap(({ seen }) => seen)).toHaveLength(4);
    for (const name of ['one', 'two', 'three'])
      for (const _ of apps) expect((await send(proxy.port, `/${name}.js`)).text).toBe(name);
  });

  it('asks a draining server only for files', async () => {
    const { proxy } = await deploying({ old: { state: 'draining' }, mixed: [{ ...MIXED, leaving: ['b1'] }] });
    expect((await send(proxy.port, '/old/page')).status).toBe(404);
  });

  it('tries the other release only once', async () => {
    const { proxy, old, fresh } = await deploying();
    expect((await send(proxy.port, '/neither.js')).status).toBe(404);
    expect([old.seen.length, fresh.seen.length].toSorted((a, b) => a - b)).toEqual([1, 2]);
    expect(responseCounts(proxy)).toEqual({ [`${old.seen.length === 2 ? 'b1' : 'b2'} GET /neither.js missing`]: 1 });
  });

  it.each<[string, Options, SendOptions]>([
    ['a POST', {}, { method: 'POST' }],
    ['a DELETE', {}, { method: 'DELETE' }],
    ['a GET with a body', {}, { body: 'a', headers: { 'content-length': '1' } }],
    ['a GET with NTLM', {}, { headers: { authorization: 'NTLM TlRMTVNTUAABAAAA' } }],
    ['a request outside a deployment', { mixed: [] }, {}],
    ['a request during the deployment of another pool', { mixed: [{ ...MIXED, pool: 'other' }] }, {}],
    ['a request while all servers have one release', { mixed: [{ ...MIXED, releases: [['b1', 'b2']] }] }, {}],
    ['a request with strict affinity', { pool: { affinity: affinitySpec({ strict: true }) } }, {}],
  ])('does not repeat %s', async (_, options, request) => {
    const { proxy, attemptsCount } = await deploying(options);
    expect((await send(proxy.port, '/neither.js', request)).status).toBe(404);
    expect(attemptsCount()).toBe(1);
  });

  it.each([
    ['/neither.json', {}],
    ['/files/a.png', { accept: 'application/json' }],
    ['/logout', { 'sec-fetch-dest': 'image' }],
  ])('does not take %s for a static file', async (path, headers) => {
    const { proxy, attemptsCount } = await deploying();
    await send(proxy.port, path, { headers });
    expect(attemptsCount()).toBe(1);
  });

  it.each([
    ['that the deployment drains', { state: 'draining' }, ['b1'], '200 old'],
    ['that an operator drains', { state: 'draining' }, [], '404 not in new'],
    ['in maintenance', { state: 'maintenance' }, ['b1'], '404 not in new'],
    ['that is down', { verdict: 'down' }, [], '404 not in new'],
    ['that is a backup', { priority: 1 }, [], '404 not in new'],
  ] as const)('asks or spares the last old server %s', async (_, old, leaving, expected) => {
    const { proxy } = await deploying({ old, mixed: [{ ...MIXED, leaving }] });
    expect(await sendTwice(proxy, '/old.js')).toEqual([expected, expected]);
  });

  it.each([
    ['responds with 500', 500],
    ['closes the connection', 0],
    ['refuses the connection', null],
  ])('keeps the 404 if the other release %s', async (_, oldStatus) => {
    const mixed = [{ ...MIXED, leaving: ['b1'] }];
    const { proxy, old } = await deploying({ oldStatus: oldStatus ?? 404, old: { state: 'draining' }, mixed });
    if (oldStatus === null) old.server.close();
    expect(await send(proxy.port, '/neither.js')).toMatchObject({ status: 404, text: 'not in new' });
    expect(old.seen).toHaveLength(oldStatus === null ? 0 : 1);
    expect(proxy.stats.snapshot().retries).toContainEqual(['app', 'other-release', 1]);
    expect(['b1', 'b2'].map((id) => proxy.backend('app', id).runtime.inFlight())).toEqual([0, 0]);
  });
});

describe('in a shift', () => {
  const SPLIT = { pool: 'old', split: [{ pool: 'new', weight: 50 }] };

  /** Only the first of the two routes is shifted. */
  async function shifting(route: object, needsSplit: boolean) {
    const [old, fresh] = [await startRelease('old'), await startRelease('new')];
    const routes = [{ match: { host: '127.0.0.1' }, ...route }, { pool: 'new' }];
    const configured = configuredSnapshot({ routes }, { pools: { old: old.port, new: fresh.port } });
    const shifted = [`web/${routeId(configured.listeners[0]!.routes[0]!)}`];
    const mixedReleases: RoutingSnapshot['mixedReleases'] = [
      { type: 'pools', pool: 'new', other: 'old', routes: shifted, needsSplit },
      { type: 'pools', pool: 'old', other: 'new', routes: shifted, needsSplit: true },
    ];
    const proxy = await startProxy([], { snapshot: { ...configured, mixedReleases } });
    return { proxy, attemptsCount: () => old.seen.length + fresh.seen.length };
  }

  it.each([
    ['new', 99],
    ['old', 1],
  ])('serves the files of both pools while most requests go to the %s one', async (_, weight) => {
    const { proxy } = await shifting({ pool: 'old', split: [{ pool: 'new', weight }] }, true);
    expect(await sendTwice(proxy, '/old.js')).toEqual(['200 old', '200 old']);
    expect(await sendTwice(proxy, '/new.js')).toEqual(['200 new', '200 new']);
  });

  it.each([
    ['while its pages may be open', false, 200],
    ['later', true, 404],
  ])('asks or spares the old pool after the last step, %s', async (_, needsSplit, status) => {
    const { proxy } = await shifting({ pool: 'new' }, needsSplit);
    expect((await send(proxy.port, '/old.js')).status).toBe(status);
  });

  it.each([
    ['on the shifted route', SPLIT, {}, 3],
    ['on another site with the same pool', SPLIT, { host: 'other.test' }, 1],
    ['with a filter for one pool', { ...SPLIT, filters: [{ type: 'compress', forPool: 'old' }] }, {}, 1],
  ])('tries one or both pools %s', async (_, route, headers, count) => {
    const { proxy, attemptsCount } = await shifting(route, false);
    expect((await send(proxy.port, '/neither.js', { headers })).status).toBe(404);
    expect(attemptsCount()).toBe(count);
  });
});
