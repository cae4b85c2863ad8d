/** Tests that a client cannot bypass a route's header edits with other spellings or with trailers. */
import { describe, expect, test } from 'vitest';
import type { RouteSpec } from '@flotilla/shared';
import { startFixture, CLOSE, get } from '../../testing/http-fixture.ts';
import type { HttpFixtureOptions } from '../../testing/http-fixture.ts';
import { readHttp2Response, http2Client, http2Get } from '../../testing/http2-peers.ts';
import { OK_RESPONSE, rawRequest } from '../../testing/raw-tcp.ts';
import { routeTo } from '../../testing/snapshots.ts';

function options(edits: Partial<RouteSpec['headers']>, route: Partial<RouteSpec> = {}): HttpFixtureOptions {
  const none = { set: [], remove: [] };
  const headers = { request: none, response: none, ...edits };
  return { listener: { routes: [{ ...routeTo('app'), headers, ...route }] } };
}

const TENANT = options({ request: { set: [{ name: 'X-Tenant', value: 'ours' }], remove: ['x-auth-user'] } });
/** CGI, WSGI and PHP map all spellings of a name to the same variable. */
const CLAIMS = [
  'X-Tenant',
  'X_Tenant',
  'x_tenant',
  'X.Tenant',
  'X-Auth-User',
  'X_Auth_User',
  'x-auth_user',
  'X~Auth~User',
];

test('removes every spelling of an edited header', async () => {
  const { port, backend } = await startFixture(() => OK_RESPONSE, {
    listener: { ...TENANT.listener, dropUnderscoreHeaders: false },
  });
  await rawRequest(port, get(CLAIMS.map((name) => `${name}: theirs\r\n`).join('') + 'X_Other: kept\r\n'));
  expect(backend.received).not.toContain('theirs');
  expect(backend.received).toContain('X_Other: kept\r\n');
  expect(backend.received).toContain('X-Tenant: ours\r\n');
});

test('removes edited headers from HTTP/2 requests and from trailers', async () => {
  const { port, backend } = await startFixture(() => OK_RESPONSE, TENANT);
  const session = await http2Client(port);
  const claims = Object.fromEntries(CLAIMS.map((name) => [name.toLowerCase(), 'theirs']));
  await http2Get(session, { ':path': '/', ...claims });
  const stream = session.request({ ':path': '/', ':method': 'POST' }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ ...claims, 'x-sum': '1' }));
  stream.end('hello');
  await readHttp2Response(stream);
  session.destroy();
  const trailers = CLAIMS.map((name) => `${name}: theirs\r\n`).join('');
  const head = `POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n${CLOSE}\r\n`;
  await rawRequest(port, `${head}0\r\n${trailers}X-Sum: 2\r\n\r\n`);
  expect(backend.received).not.toContain('theirs');
  expect(backend.received).toMatch(/x-sum: 1\r\n[^]*X-Sum: 2\r\n/);
});

test('removes an edited response header from the trailers too', async () => {
  const response = 'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX-Secret: 1\r\nX-Sum: 2\r\n\r\n';
  const { port } = await startFixture(() => response, options({ response: { set: [], remove: ['x-secret'] } }));
  const got = await rawRequest(port, get());
  expect(got).toContain('X-Sum: 2\r\n');
  expect(got).not.toContain('X-Secret');
});

describe('headers that the proxy also generates', () => {
  const set = [
    { name: 'X-Forwarded-Proto', value: 'https' },
    { name: 'x-forwarded-host', value: 'shop.example' },
  ];

  test.each([[[]], [['127.0.0.0/8']]])(
    'replaces generated forwarding headers instead of duplicating them (trusted proxies: %j)',
    async (trustedProxies) => {
      const { listener } = options({ request: { set, remove: [] } });
      const { port, backend } = await startFixture(() => OK_RESPONSE, { listener: { ...listener, trustedProxies } });
      await rawRequest(port, get('X-Forwarded-Proto: http\r\n'));
      expect(backend.received.match(/x-forwarded-(proto|host): .*/gi)).toEqual([
        'X-Forwarded-Proto: https',
        'x-forwarded-host: shop.example',
      ]);
      expect(backend.received).toMatch(/X-Forwarded-For: 127\.0\.0\.1\r\n[^]*X-Request-Id: /);
    },
  );

  test.each([
    [{ set: [{ name: 'X-Real-IP', value: 'hidden' }], remove: ['Via'] }, ['X-Real-IP: hidden']],
    [{ set: [{ name: 'Via', value: '1.1 edge' }], remove: ['X-Real-IP'] }, ['Via: 1.1 edge']],
  ])('lets a route remove or override X-Real-IP and Via: %j', async (request, expected) => {
    const { port, backend } = await startFixture(() => OK_RESPONSE, options({ request }));
    await rawRequest(port, get('Via: 1.1 other\r\nX-Real-IP: 6.6.6.6\r\n'));
    expect(backend.received.match(/^(via|x-real-ip): .*/gim)).toEqual(expected);
  });

  test('sends a single Host header if both the host and the path are rewritten', async () => {
    const rewrite = { pathPrefix: '/v1', host: null };
    const host = { set: [{ name: 'Host', value: 'inside' }], remove: ['host'] };
    const { port, backend } = await startFixture(() => OK_RESPONSE, options({ request: host }, { rewrite }));
    await rawRequest(port, get());
    expect(backend.received.match(/host: .*/gi)).toEqual(['Host: inside', 'Host: a']);
    expect(backend.received).toMatch(/^GET \/v1\/ HTTP\/1\.1\r\nHost: inside\r\n/);
  });
});

test('ignores edits to Content-Length and Transfer-Encoding', async () => {
  const framing = { set: [{ name: 'Transfer-Encoding', value: 'chunked' }], remove: ['content-length'] };
  const { port, backend } = await startFixture(() => OK_RESPONSE, options({ request: framing, response: framing }));
  const body = 'GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n';
  const head = `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n${CLOSE}\r\n`;
  const got = await rawRequest(port, head + body);
  for (const message of [got, backend.received]) {
    expect(message).toMatch(/Content-Length: \d+\r\n/);
    expect(message).not.toContain('Transfer-Encoding');
  }
});
