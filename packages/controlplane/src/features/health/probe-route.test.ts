/** Tests single probes through the API, and what the API and the metrics report about failed HTTP checks. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { createServer as createHttp2 } from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ControlLinks } from '../../ports.ts';
import { TestCluster, type TestNode, testToken } from '../../testing/index.ts';

const ROLES = ['viewer', 'operator', 'admin'] as const;
const as = (role: string) => ({ authorization: `Bearer token-of-${role}` });

/** Its scripts come after more text than a health check reads. No route of the probed pools has `/other`. */
const PAGE = `${'private '.repeat(10_000)}${['ok.js', 'gone.js', '/other/gone.js'].map((src) => `<script src="${src}"></script>`).join('')}`;

const received = new Map<string, IncomingHttpHeaders>();
const servers: Server[] = [createServer(), createHttp2(), createServer()];
let cluster: TestCluster;
let node: TestNode;

/** Stands in for the router of the data plane, with the only route of this configuration. */
const explain = ((_, { path }) => ({ route: path.startsWith('/shop') ? 0 : null })) as NonNullable<
  ControlLinks['explain']
>;

async function listen(server: Server): Promise<number> {
  server.on('request', ({ url, headers }, response) => {
    received.set(url, headers);
    if (url === '/broken') response.writeHead(200, { 'content-length': 99 }).write('private', () => response.destroy());
    else if (url === '/moved') response.writeHead(302, { location: 'https://a:b@a.test/login?token=private' }).end();
    else if (url === '/secure') response.writeHead(301, { location: 'https://a.test/secure' }).end();
    else if (url === '/shop/start') response.writeHead(302, { location: '/shop/page?token=private' }).end();
    else if (url === '/shop/page?token=private') response.writeHead(200, { 'content-type': 'text/html' }).end(PAGE);
    else if (url.endsWith('gone.js')) response.writeHead(404).end('private');
    else if (url === '/primary') response.writeHead(503).end('{"state":"running","role":"replica"}');
    else response.writeHead(url === '/error' ? 500 : 200).end('private');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

beforeAll(async () => {
  const [http1, http2, agent] = await Promise.all(servers.map(listen));
  cluster = new TestCluster({ tokens: ROLES.map((role) => testToken(role, `token-of-${role}`)) }, { explain });
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
  const backends = (port = http1, state = 'enabled') => [{ id: 'b1', address: `127.0.0.1:${port}`, state }];
  const health = { path: '/primary', port: agent, headers: { 'X-Check': 'only' } };
  const pools = [
    { name: 'h1', health, backends: backends(http1, 'maintenance') },
    { name: 'h2', health: { protocol: 'none' }, upstream: { protocol: 'h2c' }, backends: backends(http2) },
    { name: 'lenient', health: { path: '/secure', expectStatus: [301] }, backends: backends() },
    { name: 'broken', health: { path: '/error' }, backends: backends() },
  ];
  const routes = [{ match: { host: '*.a.test', pathPrefix: '/shop' }, pool: 'h1' }];
  const body = { listeners: [{ name: 'web', port: 8080, protocol: 'http', routes }], pools };
  const { status, text } = await node.request('/v1/config', { method: 'PUT', body, headers: as('admin') });
  if (status !== 200) throw new Error(text);
});

afterAll(async () => {
  await cluster.close();
  for (const server of servers) server.close();
});

const probe = (pool: string, body: object, role = 'admin') =>
  node.request(`/v1/pools/${pool}/backends/b1/probe`, { method: 'POST', body, headers: as(role) });

it("runs the pool's check on a backend in maintenance", async () => {
  expect((await probe('h1', {}, 'operator')).body).toMatchObject({ ok: false, status: 503, failure: 'other-role' });
  expect((await probe('h2', {})).status).toBe(409);
  expect((await probe('missing', {})).status).toBe(404);
});

it.each(['h1', 'h2'])('requests pages from pool %s as a client would, and returns nothing of them', async (pool) => {
  const results = [];
  for (const path of [`/${pool}`, '/error', '/broken', '/moved'])
    results.push((await probe(pool, { host: 'www.a.test', scheme: 'https', path })).body);
  expect(results).toMatchObject([
    { ok: true, status: 200, failure: null },
    { ok: false, status: 500, failure: 'dead' },
    { ok: false, failure: 'dead' },
    { ok: true, status: 302, location: 'https://a.test/login' },
  ]);
  expect(JSON.stringify(results)).not.toContain('private');
  const headers = received.get(`/${pool}`)!;
  expect(headers.host ?? headers[':authority']).toBe('www.a.test');
  expect(headers).toMatchObject({
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'www.a.test',
    'x-forwarded-for': '127.0.0.1',
  });
  expect(headers).not.toHaveProperty('x-check');
});

it.each(['h1', 'h2'])('follows a page of pool %s to the files that its routes serve', async (pool) => {
  const { body, text } = await probe(pool, { host: 'www.a.test', path: '/shop/start', follow: true });
  expect(body).toMatchObject({
    ok: true,
    status: 200,
    followed: { movedTo: '/shop/page', missingFiles: [{ path: '/shop/gone.js', detail: 'status 404' }] },
  });
  expect(text).not.toContain('private');
  expect(received.has('/other/gone.js')).toBe(false);
});

it.each<[string, object, number]>([
  ['h1', { path: '/' }, 200],
  ['h1', { host: 'WWW.a.test:8080', path: '/shop/' }, 200],
  ['h1', { path: '/primary' }, 200],
  ['h1', { path: '/admin' }, 403],
  ['h1', { path: '/shop/../admin' }, 403],
  ['h1', { path: '/?delete=all' }, 403],
  ['h1', { host: 'internal.test' }, 403],
  ['h2', { path: '/' }, 403],
  ['h1', { path: '/ HTTP/1.1\r\nA: b' }, 400],
  ['h1', { host: 'a.test\r\nA: b' }, 400],
  ['h1', { address: '127.0.0.1:1' }, 400],
])('responds to an operator who probes pool %s with %j with %i', async (pool, body, status) => {
  expect((await probe(pool, body, 'operator')).status).toBe(status);
});

it('exports the kind of each failure, and names the remedy if a check passes only by a redirect', async () => {
  const read = async (path: string) => (await node.request(path, { headers: as('viewer') })).text;
  await waitFor('the verdicts', async () => !(await read('/v1/health')).includes('"verdict":"unknown"'));
  expect((await read('/metrics')).match(/^flotilla_backend_failure.*/gm)?.toSorted()).toEqual([
    'flotilla_backend_failure{pool="broken",backend="b1",kind="dead"} 1',
    'flotilla_backend_failure{pool="h1",backend="b1",kind="other-role"} 1',
  ]);
  expect(await read('/v1/health?pool=lenient')).toContain(
    'see it up; but only by status 301, a redirect to HTTPS; add',
  );
});
