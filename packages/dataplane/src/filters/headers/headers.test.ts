/** Tests the `headers` filter with real clients and backends. */
import type { FilterInput } from '@flotilla/shared';
import { describe, expect, test } from 'vitest';
import { configuredSnapshot, PROTOCOLS, send, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';
import { rawRequest } from '../../testing/raw-tcp.ts';

type Options = Omit<Extract<FilterInput, { type: 'headers' }>, 'type'>;

async function start(options: Options, responseHeaders: Record<string, string | string[]> = {}) {
  const app = await startApp(({ url }, response) => {
    response.writeHead(Number(url?.slice(1)) || 200, responseHeaders).end();
  });
  const { port } = await startConfiguredProxy(
    {
      filters: [{ type: 'headers', ...options }],
      routes: [
        { match: { path: '/old' }, redirect: { path: '/new' } },
        { match: { path: '/fixed' }, respond: { body: 'fixed' } },
        { match: { path: '/denied' }, pool: 'app', filters: [{ type: 'deny' }] },
        { match: { not: [{ path: '/unrouted' }] }, pool: 'app' },
      ],
    },
    { pools: { app: app.port } },
  );
  return { port, app };
}

describe.each(PROTOCOLS)('over %s', (protocol) => {
  test('sets, appends, defaults, renames and removes request headers', async () => {
    const { port, app } = await start({
      request: {
        remove: ['X-Old'],
        set: {
          'X-New': '%{header.X-Old}',
          'X-Client': '%{clientIp} %{method} %{query.q}',
          'X-Forwarded-Proto': 'https',
          'X-Empty': '%{header.X-Missing}',
          Host: '%{host}.internal',
        },
        setIfAbsent: { 'X-Tenant': 'default', 'X-Locale': 'en' },
        append: { 'X-Tags': 'proxy', Cookie: 'b=2', 'X-Forwarded-For': '10.0.0.9' },
      },
    });
    const given = { host: 'shop', 'x-old': 'v', x_client: 'forged', 'x-empty': 'forged', 'x-tenant': 'own' };
    await send(port, '/?q=a%0d%0aX-Injected:1', { protocol, headers: { ...given, 'x-tags': 'client', cookie: 'a=1' } });
    const headers = app.seen[0]!.headers;
    expect(headers).toMatchObject({
      host: 'shop.internal',
      'x-new': 'v',
      'x-client': '127.0.0.1 GET a  X-Injected:1',
      'x-forwarded-proto': 'https',
      'x-forwarded-for': '127.0.0.1, 10.0.0.9',
      'x-tenant': 'own',
      'x-locale': 'en',
      'x-tags': 'client, proxy',
      cookie: 'a=1; b=2',
    });
    for (const name of ['x-old', 'x_client', 'x-empty', 'x-injected']) expect(headers).not.toHaveProperty(name);
  });

  test("edits a backend's response headers and keeps each cookie on its own line", async () => {
    const response = {
      remove: ['x-powered-by'],
      set: { Server: 'grün' },
      setIfAbsent: { 'X-Frame-Options': 'DENY', 'Referrer-Policy': 'no-referrer' },
      append: { 'Set-Cookie': 'c=%{scheme}', Vary: 'Origin' },
    };
    const given = { 'X-Powered-By': 'PHP', Server: 'a', 'X-Frame-Options': 'SAMEORIGIN', Vary: 'Accept' };
    const { port } = await start({ response }, { ...given, 'Set-Cookie': ['a=1', 'b=2'] });
    const { headers } = await send(port, '/', { protocol });
    expect(headers).toMatchObject({
      server: Buffer.from('grün').toString('latin1'),
      'x-frame-options': 'SAMEORIGIN',
      'referrer-policy': 'no-referrer',
      'set-cookie': ['a=1', 'b=2', 'c=http'],
      vary: 'Accept, Origin',
    });
    expect(headers).not.toHaveProperty('x-powered-by');
  });

  test('adds a header exactly once to redirects, errors and fixed responses', async () => {
    const { port, app } = await start({ response: { append: { 'Strict-Transport-Security': 'max-age=60' } } });
    const check = async (target: string, status: number) =>
      expect(await send(port, target, { protocol }), target).toMatchObject({
        status,
        headers: { 'strict-transport-security': 'max-age=60' },
      });
    const expected = { '/old': 308, '/fixed': 200, '/denied': 403, '/unrouted': 503, '/a/..;/b': 400, '/301': 301 };
    for (const [target, status] of Object.entries(expected)) await check(target, status);
    app.server.close();
    app.server.closeAllConnections();
    await check('/', 502);
  });
});

test('edits only responses with the listed statuses', async () => {
  const response = { set: { 'Cache-Control': 'max-age=60' }, statuses: [304], statusClasses: ['2xx' as const] };
  const { port } = await start({ response });
  const cacheControl = async (target: string) => (await send(port, target)).headers['cache-control'];
  const values = await Promise.all(['/200', '/206', '/304', '/302', '/404', '/unrouted'].map(cacheControl));
  expect(values).toEqual(['max-age=60', 'max-age=60', 'max-age=60', undefined, undefined, undefined]);
});

test('keeps set and default headers that the client lists in Connection', async () => {
  const { port, app } = await start({
    request: { set: { 'X-Role': 'guest' }, setIfAbsent: { 'X-Tenant': 'default' } },
  });
  await send(port, '/', { headers: { connection: 'close, X-Role, X-Tenant', 'x-tenant': 'own' } });
  expect(app.seen[0]?.headers).toMatchObject({ 'x-role': 'guest', 'x-tenant': 'default' });
});

test.each<[Options, string]>([
  [{ request: { set: { 'Content-Length': '0' } } }, 'the proxy manages it'],
  [{ response: { remove: ['Transfer_Encoding'] } }, 'the proxy manages it'],
  [{ request: { remove: ['Host'] } }, 'Host cannot be removed'],
  [{ request: { append: { Host: 'a' } } }, 'a second Host'],
  [{ request: { setIfAbsent: { 'X-Forwarded-Proto': 'https' } } }, 'trustedProxies'],
  [{ response: { append: { 'X-A': '%{remote_addr}' } } }, 'unknown variable'],
])('rejects the configuration %j', (options, message) => {
  expect(() => configuredSnapshot({ filters: [{ type: 'headers', ...options }] })).toThrow(message);
});

test('removes a response header from the trailers too, only in that response', async () => {
  const app = await startApp((_, response) => {
    response.write('body');
    response.addTrailers({ 'server-timing': 'db', 'x-other': '1' });
    response.end();
  });
  const filters: FilterInput[] = [{ type: 'headers', response: { remove: ['Server-Timing'] } }];
  const routes = [{ match: { path: '/a' }, pool: 'app', filters }, { pool: 'app' }];
  const { port } = await startConfiguredProxy({ routes }, { pools: { app: app.port } });
  const requests = 'GET /a HTTP/1.1\r\nHost: a\r\n\r\nGET /b HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';
  const text = await rawRequest(port, requests);
  expect(text.match(/server-timing|x-other/g)).toEqual(['x-other', 'server-timing', 'x-other']);
});
