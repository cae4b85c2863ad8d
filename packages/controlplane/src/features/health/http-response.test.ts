/** Tests the headers of HTTP and gRPC checks, and the kinds of their failures, in each HTTP version. */
import { once } from 'node:events';
import { createServer as createHttp1, type IncomingHttpHeaders } from 'node:http';
import { createServer as createHttp2 } from 'node:http2';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { onlyOnePasses } from '@flotilla/shared';
import { describe, expect, it, onTestFinished } from 'vitest';
import { probeKind } from '../../testing/probe-once.ts';
import { SERVER_BUSY } from './attempt.ts';
import { failureKind, type RoleMemory } from './role-memory.ts';

type Reply = readonly [status: number, headers?: Record<string, string>, body?: string];

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

async function serve(http2: boolean, [status, headers = {}, body = '']: Reply) {
  const received: IncomingHttpHeaders[] = [];
  const server: Server = http2 ? createHttp2() : createHttp1();
  server.on('request', (request, response) => {
    received.push(request.headers);
    response.writeHead(status, headers).end(body);
  });
  return { port: await listen(server), received };
}

const patroni = (role: string, rest: object = {}): Reply => [
  503,
  {},
  JSON.stringify({ state: 'running', role, ...rest }),
];
const QUORUM_REPLICA = patroni('replica', { quorum_standby: true });
const LATER = { 'retry-after': '1' };
const SECURE: Reply = [301, { location: 'https://a.test/ready' }];
const ADVICE = 'status 301, a redirect to HTTPS; add "X-Forwarded-Proto: https" to health.headers';

describe.each([false, true])('HTTP/2: %s', (http2) => {
  it.each<[object, Reply, string]>([
    [{ path: '/primary' }, [200], 'up: status 200'],
    [{ path: '/primary' }, patroni('replica'), 'other-role: status 503, running as async-replica'],
    [{ path: '/primary', expectBody: 'a' }, patroni('replica'), 'other-role: status 503, running as async-replica'],
    [{ path: '/primary' }, patroni('standby_leader'), 'other-role: status 503, running as standby-leader'],
    [{ path: '/replica?lag=1MB' }, patroni('master'), 'other-role: status 503, running as primary'],
    [{ path: '/async' }, patroni('replica', { sync_standby: true }), 'other-role: status 503, running as sync-replica'],
    [{ path: '/quorum' }, patroni('primary'), 'other-role: status 503, running as primary'],
    [{ path: '/read-only-quorum' }, patroni('replica'), 'other-role: status 503, running as async-replica'],
    [{ path: '/async' }, QUORUM_REPLICA, 'other-role: status 503, running as quorum-replica'],
    [{ path: '/quorum?lag=1MB' }, QUORUM_REPLICA, 'dead: status 503'],
    [{ path: '/replica?lag=1MB' }, QUORUM_REPLICA, 'dead: status 503'],
    // These are a primary without the leader lock, a lagging replica, and a replica that does not run.
    [{ path: '/primary' }, patroni('primary'), 'dead: status 503'],
    [{ path: '/replica?lag=1MB' }, patroni('replica'), 'dead: status 503'],
    [{ path: '/primary' }, patroni('replica', { state: 'starting' }), 'dead: status 503'],
    [{ path: '/primary' }, [503, {}, 'null'], 'dead: status 503'],
    [{ path: '/primary' }, [503, {}, '<html>'], 'dead: status 503'],
    [{ path: '/primary', method: 'HEAD' }, patroni('replica'), 'dead: status 503'],
    [{}, patroni('replica'), 'dead: status 503'],
    [{ otherRoleStatus: [429] }, [429, LATER], 'other-role: status 429'],
    [{}, [429, LATER], 'busy: status 429'],
    [{ expectBody: 'a' }, [429, LATER], 'busy: status 429'],
    [{ expectStatus: [429] }, [429, LATER], 'up: status 429'],
    [{}, [429], 'dead: status 429'],
    [{}, [503, LATER], 'dead: status 503'],
    [{}, SECURE, `dead: ${ADVICE}`],
    [{ expectBody: 'a' }, SECURE, `dead: ${ADVICE}`],
    [{ expectStatus: [301] }, SECURE, `up: ${ADVICE}`],
    [
      { headers: { 'X-Forwarded-Proto': 'https' } },
      SECURE,
      'dead: status 301, a redirect to HTTPS; make the backend trust X-Forwarded-Proto from the nodes',
    ],
    [{}, [302, { location: 'https://a.test/login' }], 'dead: status 302'],
  ])('classifies the check %j with the response %j', async (health, reply, expected) => {
    expect(await probeKind((await serve(http2, reply)).port, health, { http2 })).toBe(expected);
  });

  it('does not take an overloaded agent on another port for a busy server', async () => {
    const { port } = await serve(http2, [429, LATER]);
    expect(await probeKind(port, {}, { http2, isTrafficPort: false })).toBe('dead: status 429');
  });

  it('sends the configured headers, which replace its own', async () => {
    const { port, received } = await serve(http2, [200]);
    const headers = { 'X-Forwarded-Proto': 'https', 'user-AGENT': 'mine', 'X-Name': 'é' };
    expect(await probeKind(port, { headers }, { http2 })).toBe('up: status 200');
    expect(received).toMatchObject([{ 'x-forwarded-proto': 'https', 'user-agent': 'mine', 'x-name': '\xc3\xa9' }]);
  });
});

it('sends headers with a gRPC check, and takes only RESOURCE_EXHAUSTED for busy', async () => {
  const results: string[] = [];
  for (const status of ['8', '14']) {
    const { port, received } = await serve(true, [200, { 'grpc-status': status }]);
    results.push(await probeKind(port, { protocol: 'grpc', headers: { 'X-Tenant': 'a' } }));
    expect(received).toMatchObject([{ 'x-tenant': 'a' }]);
  }
  expect(results).toEqual(['busy: grpc status 8', 'dead: grpc status 14']);
});

it.each([
  ['HTTP/1.1 301 Moved\r\n', { expectStatus: [301] }, 'up: status 301'],
  ['HTTP/1.1 429 Later\r\n', {}, 'dead: status 429'],
  ['HTTP/1.0 200 OK\r\n', { path: '/primary' }, 'up: status 200'],
  ['HTTP/1.0 503 No\r\nContent-Length: 99\r\n\r\n{', { path: '/primary' }, 'dead: status 503'],
])('decides by the status if the response %j breaks off', async (text, health, expected) => {
  const port = await listen(createServer((socket) => socket.on('error', () => {}).on('data', () => socket.end(text))));
  expect(await probeKind(port, health)).toBe(expected);
});

it('keeps a server in its other role while it is busy', () => {
  const kindWith = (role: RoleMemory['role']) => failureKind({ role } as RoleMemory, false, SERVER_BUSY);
  expect([kindWith('other'), kindWith('unchanged')]).toEqual(['other-role', 'busy']);
});

it('knows the checks that only one server passes', () => {
  const paths = ['/primary', '/leader/', '/master?a=b', '/replica', '/read-only-sync', '/', '/primary-school'];
  expect(paths.filter((path) => onlyOnePasses({ protocol: 'http', path }))).toEqual(paths.slice(0, 3));
  expect(onlyOnePasses({ protocol: 'tcp', path: '/primary' })).toBe(false);
  expect(onlyOnePasses({ protocol: 'redis', path: '/', role: 'master' })).toBe(true);
});

/** Like the default check of an app. */
const LENIENT = { host: 'shop.test', expectStatus: [200, 400, 403, 421] };
const NGINX: Reply = [400, {}, '<center>The plain HTTP request was sent to HTTPS port</center>'];
const DJANGO: Reply = [400, { 'content-length': '26' }, '<h1>Bad Request (400)</h1>'];
const WANTS_TLS = 'status 400, because it wants TLS; add "upstream: { tls: {} }"';
const WRONG_HOST = 'because it rejects the host name; add';

describe.each([false, true])('a response that rejects the request, with HTTP/2: %s', (http2) => {
  it.each<[object, Reply, string]>([
    [LENIENT, NGINX, `up: ${WANTS_TLS}`],
    [{}, [400, {}, 'Client sent an HTTP request to an HTTPS server.'], `dead: ${WANTS_TLS}`],
    [LENIENT, DJANGO, `up: status 400, ${WRONG_HOST} "shop.test" to Django's ALLOWED_HOSTS`],
    [
      LENIENT,
      [403, {}, `${' '.repeat(9_000)}Blocked hosts: shop.test`],
      `up: status 403, ${WRONG_HOST} "shop.test" to Rails' config.hosts`,
    ],
    [LENIENT, [421], `up: status 421, ${WRONG_HOST} "routes: [{ rewrite: { host: ITS_NAME } }]"`],
    [LENIENT, [403, {}, 'Log in first'], 'up: status 403'],
    [{ ...LENIENT, method: 'HEAD' }, DJANGO, 'up: status 400'],
    // These checks differ from the requests of clients.
    [{ ...LENIENT, host: null }, DJANGO, 'up: status 400'],
    [{ ...LENIENT, tls: false }, NGINX, 'up: status 400'],
    [{ expectStatus: [400] }, NGINX, 'up: status 400'],
  ])('check %# names only a cause that clients meet too', async (health, reply, expected) => {
    const { port } = await serve(http2, reply);
    expect(await probeKind(port, { protocol: 'http', ...health }, { http2 })).toBe(expected);
  });
});

it('keeps the verdict of a check whose error page never ends', async () => {
  const port = await listen(createServer((socket) => socket.resume().write('HTTP/1.1 403 Forbidden\r\n\r\n')));
  expect(await probeKind(port, { protocol: 'http', ...LENIENT, timeoutMs: 1_000 })).toBe('up: status 403');
});
