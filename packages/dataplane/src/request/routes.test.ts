/** Tests route actions: rewrites, header edits, redirects and unmatched requests. */
import { expect, test } from 'vitest';
import type { RouteSpec } from '@flotilla/shared';
import { send, startConfiguredProxy } from '../testing/configured-proxy.ts';
import { startBackend, startFixture } from '../testing/http-fixture.ts';
import { rawClient, rawRequest } from '../testing/raw-tcp.ts';
import type { RawPeer } from '../testing/raw-tcp.ts';
import { routeTo } from '../testing/snapshots.ts';
import { rewriteTarget } from './headers/route-edits.ts';

const get = (fields: string, target: string) =>
  `GET ${target} HTTP/1.1\r\nHost: a:81\r\n${fields}Connection: close\r\n\r\n`;
const echo = (_: number, peer: RawPeer) =>
  `HTTP/1.1 200 OK\r\nServer: x\r\nContent-Length: ${peer.received.length}\r\n\r\n${peer.received}`;
const redirect = (scheme: 'https' | null, status: 302 | 308): RouteSpec['action'] => ({
  type: 'redirect',
  scheme,
  host: null,
  path: null,
  status,
});

test('applies the rewrites and header edits of a route', async () => {
  const route: RouteSpec = {
    ...routeTo('app', { pathPrefix: '/api' }),
    rewrite: { pathPrefix: '/v1', host: 'inside' },
    headers: {
      request: { set: [{ name: 'X-Set', value: 'new' }], remove: ['x-gone'] },
      response: { set: [{ name: 'X-Out', value: '1' }], remove: ['server'] },
    },
  };
  const { port } = await startFixture(echo, { listener: { routes: [route] } });
  const got = await rawRequest(port, get('X-Gone: 1\r\nx-set: old\r\nX-Kept: 2\r\n', '/api/users?x=1'));
  expect(got).toContain('GET /v1/users?x=1 HTTP/1.1\r\nHost: inside\r\n');
  expect(got).toContain('X-Set: new\r\n');
  expect(got).toContain('X-Kept: 2\r\n');
  expect(got).not.toMatch(/X-Gone|old|Server: x/);
  expect(got).toContain('X-Out: 1\r\n');
  expect(got).toContain('X-Forwarded-Host: a:81\r\n');
});

test('keeps the port only in same-scheme redirects, and responds with 503 if no route matches', async () => {
  const routes: RouteSpec[] = [
    { ...routeTo('app', { pathPrefix: '/tls' }), action: redirect('https', 308) },
    { ...routeTo('app', { pathPrefix: '/same' }), action: redirect(null, 302) },
  ];
  const { port, backend } = await startFixture(echo, { listener: { routes } });
  expect(await rawRequest(port, get('', '/tls/x?y'))).toMatch(
    /^HTTP\/1\.1 308 Permanent Redirect\r\n[^]*Location: https:\/\/a\/tls\/x\?y\r\n/,
  );
  expect(await rawRequest(port, get('', '/same'))).toContain('Location: http://a:81/same\r\n');
  expect(await rawRequest(port, get('', '/none'))).toMatch(/^HTTP\/1\.1 503 [^]*X-Flotilla-Error: no-route/);
  expect(backend.received).toBe('');
});

test.each([
  ['/api', '/', '/api', '/'],
  ['/api', '/', '/api/x', '/x'],
  ['/api', '/', '/api?q', '/?q'],
  ['/api', '/v1', '/api?q', '/v1?q'],
  ['/api', '/v1', '/api/?q', '/v1/?q'],
  ['/api/', '/v1', '/api/?q', '/v1/?q'],
  ['/api/', '/v1', '/api/x', '/v1/x'],
  ['/', '/app', '/x', '/app/x'],
  ['/api', '/app/', '/api/x', '/app/x'],
])('prefix %s rewritten to %s: %s becomes %s', (matched, rewritten, target, result) => {
  const route = { ...routeTo('app', { pathPrefix: matched }), rewrite: { pathPrefix: rewritten, host: null } };
  expect(rewriteTarget(route, target)).toBe(result);
});

test.each([
  ['127.0.0.1', 'https', 'https'],
  ['127.0.0.1', 'https, http', 'https'],
  ['127.0.0.1', 'wss', 'https'],
  ['127.0.0.1', 'http, https', 'http'],
  ['127.0.0.2', 'https', 'http'],
])('with the trusted proxy %s, redirects X-Forwarded-Proto "%s" to %s', async (trusted, proto, scheme) => {
  const { port } = await startConfiguredProxy({ trustedProxies: [trusted], routes: [{ redirect: { path: '/new' } }] });
  const { headers } = await send(port, '/', { headers: { host: 'a:81', 'x-forwarded-proto': proto } });
  expect(headers.location).toBe(`${scheme}://a:81/new`);
});

test('redirects to a configured host without a scheme, with the response headers of the route', async () => {
  const headers = { response: { set: { 'x-out': '1', location: '/other' } } };
  const { port } = await startConfiguredProxy({ routes: [{ redirect: { location: '//cdn.test%{path}' }, headers }] });
  expect((await send(port, '/x')).headers).toMatchObject({ location: '//cdn.test/x', 'x-out': '1' });
});

test('applies the response header edits of a route to interim responses and upgrades', async () => {
  const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n';
  const backend = await startBackend(
    () => `HTTP/1.1 102 Processing\r\nServer: x\r\n\r\nHTTP/1.1 101 OK\r\nServer: x\r\n${upgrade}\r\ndata`,
  );
  const headers = { response: { set: { 'x-out': '1', connection: 'close' }, remove: ['server', 'x-request-id'] } };
  const { port } = await startConfiguredProxy({ routes: [{ pool: 'app', headers }] }, { pools: { app: backend.port } });
  const client = await rawClient(port);
  client.send(`GET / HTTP/1.1\r\nHost: a\r\n${upgrade}\r\n`);
  await client.contains('data');
  client.socket.destroy();
  expect(client.received).toBe(`HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 101 OK\r\nx-out: 1\r\n${upgrade}\r\ndata`);
});

test.each(['a.b.test.', '*.b.test.'])('matches the configured host %s in routes and filters', async (host) => {
  const filters = [{ type: 'deny', when: { host } } as const];
  const { port } = await startConfiguredProxy({ routes: [{ match: { host }, respond: {}, filters }] });
  for (const name of ['a.b.test', 'a.b.test.'])
    expect((await send(port, '/', { headers: { host: name } })).status).toBe(403);
});

test.each([{ method: 'post' }, { methods: ['Post'] }])('applies a rule for %j to POST', async (when) => {
  const { port } = await startConfiguredProxy({ routes: [{ respond: {}, filters: [{ type: 'deny', when }] }] });
  expect([(await send(port, '/', { method: 'POST' })).status, (await send(port, '/')).status]).toEqual([403, 200]);
});
