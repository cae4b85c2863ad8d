/** Tests of the extended route conditions, and of the actions that use variables. */
import type { ListenerInput } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import { PROTOCOLS, send, type SendOptions, startApp, startConfiguredProxy } from '../testing/configured-proxy.ts';
import { rawRequest } from '../testing/raw-tcp.ts';

type Route = NonNullable<ListenerInput['routes']>[number];

/** Returns the status for each request: 200 if it meets the conditions, and 404 if it does not. */
async function statuses(match: NonNullable<Route['match']>, requests: readonly (string | [string, SendOptions])[]) {
  const routes = [{ match, respond: {} }, { respond: { status: 404 } }];
  const { port } = await startConfiguredProxy({ routes, trustedProxies: ['127.0.0.1'] });
  const found: number[] = [];
  for (const request of requests) {
    const [target, options] = typeof request === 'string' ? [request, {}] : request;
    found.push((await send(port, target, options)).status);
  }
  return found;
}

const withHeader = (name: string, value: string | string[]): [string, SendOptions] => [
  '/',
  { headers: { [name]: value } },
];

async function forwardedTarget(route: Route, target: string): Promise<string | number> {
  const app = await startApp();
  const { port } = await startConfiguredProxy({ routes: [{ pool: 'app', ...route }] }, { pools: { app: app.port } });
  const { status } = await send(port, target);
  return app.seen[0]?.url ?? status;
}

describe('conditions', () => {
  test('matches a regular expression against the normalized path, without the query', async () => {
    const paths = [
      '/users/12',
      '/users/12?a=b',
      '/users/%31',
      '/users//12',
      '/x/../users/12',
      '/users/x',
      '/users/12/a',
    ];
    expect(await statuses({ pathRegex: '^/users/[0-9]+$' }, paths)).toEqual([200, 200, 200, 200, 200, 404, 404]);
  });

  test('does not let an encoded line break escape a regular expression', async () => {
    expect(await statuses({ pathRegex: '^/admin/.*$' }, ['/admin/%0Aa', '/admin/a%0A'])).toEqual([200, 200]);
    expect(await statuses({ pathRegex: '^/public$' }, ['/public%0A', '/admin%0A/public'])).toEqual([400, 404]);
  });

  test('rejects a path that a backend would read as a host followed by the path of a route with rules', async () => {
    expect(await statuses({ pathPrefix: '/admin' }, ['//x/admin', '/\\x/admin', '//x/y'])).toEqual([400, 400, 404]);
  });

  test('matches non-ASCII text and ignores case on request', async () => {
    expect(await statuses({ pathRegex: '(?i)^/café/' }, ['/CAF%C3%A9/a', '/cafe/a'])).toEqual([200, 404]);
  });

  test('evaluates an expression that would take a backtracking engine for ever', async () => {
    expect(await statuses({ pathRegex: '^/(a+)+$' }, [`/${'a'.repeat(10_000)}b`, '/aaa'])).toEqual([404, 200]);
  });

  test('matches suffixes, and rejects a path whose suffix some servers would ignore', async () => {
    const paths = ['/a.css', '/a%2ejs', '/a.html', '/a.html?b.css', '/admin;.css'];
    expect(await statuses({ pathSuffix: ['.css', '.js'] }, paths)).toEqual([200, 200, 404, 404, 400]);
  });

  test('matches any occurrence of a query parameter by its decoded name and value', async () => {
    const targets = ['/?beta=a+b', '/?x&%62eta=a%20b', '/?beta=0&beta=a+b', '/?nobeta=a+b', '/?beta=%', '/'];
    expect(await statuses({ query: { beta: 'a b' } }, targets)).toEqual([200, 200, 200, 404, 404, 404]);
    expect(await statuses({ queryRegex: { debug: '' } }, ['/?debug', '/?debugger'])).toEqual([200, 404]);
  });

  test('matches the query string as it was sent, and an absent one as empty', async () => {
    const targets = ['/?id=a%20b', '/?id=a%20b&c', '/?%69d=a%20b', '/?id=a+b', '/'];
    expect(await statuses({ queryStringRegex: ['^id=', '=a%20b(&|$)'] }, targets)).toEqual([200, 200, 404, 404, 404]);
    expect(await statuses({ not: [{ queryStringRegex: ['^$'] }] }, ['/', '/?', '/?a'])).toEqual([404, 404, 200]);
  });

  test('matches cookies by their whole name, quoted or not', async () => {
    const cookies = ['a=1; group=b', 'group="b"', 'mygroup=b', 'a=group=b'].map((text) => withHeader('cookie', text));
    expect(await statuses({ cookie: { group: 'b' } }, cookies)).toEqual([200, 200, 404, 404]);
    expect(await statuses({ cookieRegex: { group: '^[ab]$' } }, cookies)).toEqual([200, 200, 404, 404]);
  });

  test('matches headers and hosts by regular expressions, and methods by a list', async () => {
    const agents = [withHeader('user-agent', 'a GoogleBot'), withHeader('user-agent', 'curl'), '/'];
    expect(await statuses({ headerRegex: { 'User-Agent': '(?i)bot' } }, agents)).toEqual([200, 404, 404]);
    const hosts = ['API1.test:80', 'api1.test.', 'api.test'].map((host) => withHeader('host', host));
    expect(await statuses({ hostRegex: String.raw`^api\d\.test$` }, hosts)).toEqual([200, 200, 404]);
    expect(await statuses({ methods: ['PUT', 'POST'] }, [['/', { method: 'POST' }], '/'])).toEqual([200, 404]);
  });

  test('matches the client behind a trusted proxy against thousands of networks', async () => {
    const many = Array.from({ length: 9_000 }, (_, at) => `10.${at >> 8}.${at & 255}.0/25`);
    const clients = ['10.3.7.127', '10.3.7.128', '::ffff:10.0.0.1', 'fd00::1', 'fe00::1', '10.0.0.1, 11.0.0.1'];
    const requests = clients.map((client) => withHeader('x-forwarded-for', client));
    expect(await statuses({ clientIp: [...many, 'fc00::/7'] }, requests)).toEqual([200, 404, 200, 200, 404, 404]);
  });

  test('excludes requests that meet all conditions of any negation', async () => {
    const not = [{ pathPrefix: '/private' }, { path: '/form', method: 'POST' }];
    const requests = ['/', '/private/a', '/a/../private', '/%70rivate', '/private%2fa', '/form'];
    expect(await statuses({ not }, [...requests, ['/form', { method: 'POST' }]])).toEqual([
      200, 404, 404, 404, 400, 200, 404,
    ]);
  });
});

describe('rewrites and redirects', () => {
  const files = { match: { pathRegex: '^/files(.*)' }, rewrite: { path: '/data/%{1}' } };
  const search = { match: { pathRegex: '^/u/([^/]+)(/x)?' }, rewrite: { path: '/user?id=%{1}%{2}' } };

  test.each([
    ['keeps the query', files, '/files-a?b=1', '/data/-a?b=1'],
    ['encodes what the match decoded', files, '/filesa%20b%3F%23%C3%A9%0D%0A', '/data/a%20b%3F%23%C3%A9%0D%0A'],
    ['keeps encoded slashes and percent signs', files, '/filesa%2Fb%252e', '/data/a%2Fb%252e'],
    ['rejects a group that would leave the directory', files, '/files../secret', 400],
    ['replaces the query, and adds no parameters from a group', search, '/u/a&admin=1?old', '/user?id=a%26admin%3D1'],
    ['drops a leading double slash', { ...files, rewrite: { path: '/%{1}' } }, '/files/a', '/a'],
    ['adds a slash to an empty path', { ...files, rewrite: { path: '%{1}' } }, '/files', '/'],
    ['escapes a query value in the path', { rewrite: { path: '/t/%{query.t}?' } }, '/?t=a/b%3Fc', '/t/a%2Fb%3Fc'],
  ])('rewrite.path %s', async (_, route, target, expected) => {
    expect(await forwardedTarget(route, target)).toBe(expected);
  });

  test.each([
    [{ location: 'https://new.test/%{1}?%{query}' }, '/old/a%20b?c=d', 'https://new.test/a%20b?c=d'],
    [{ location: 'https://new.test/%{1}?%{query}' }, '/old/a', 'https://new.test/a'],
    [{ location: '/%{1}' }, '/old/%0D%0Aa:b', '/%0D%0Aa:b'],
    [{ location: '%{scheme}://www.%{host}%{target}' }, '/old/a?b', 'http://www.a.test/old/a?b'],
    [{ location: '/login?next=%{target}' }, '/old/a%20?b=1&c', '/login?next=/old/a%2520%3Fb%3D1%26c'],
    [{ location: '/%{path}/' }, '//old/x', '/old/x/'],
    [{ scheme: 'https', port: 8443 }, '/old/a', 'https://a.test:8443/old/a'],
    [{ port: 80 }, '/old/a', 'http://a.test/old/a'],
  ] as const)('redirects with %j from %s', async (redirect, target, location) => {
    const { port } = await startConfiguredProxy({ routes: [{ match: { pathRegex: '^/old/(.*)' }, redirect }] });
    const { status, headers } = await send(port, target, { headers: { host: 'a.test:8080' } });
    expect([status, headers.location]).toEqual([308, location]);
  });
});

describe.each(PROTOCOLS)('over %s', (protocol) => {
  test('sends a fixed response as UTF-8, and only its length for HEAD', async () => {
    const respond = { status: 418, body: 'thé\n', headers: { 'X-Client': '%{clientIp} %%{x} %{query.q}' } };
    const { port } = await startConfiguredProxy({ routes: [{ respond, headers: { response: { set: { a: 'b' } } } }] });
    const fields = { 'content-type': 'text/plain; charset=utf-8', 'content-length': '5', a: 'b' };
    const headers = { ...fields, 'x-client': '127.0.0.1 %{x} a  b' };
    expect(await send(port, '/?q=a%0D%0Ab', { protocol })).toMatchObject({ status: 418, text: 'thé\n', headers });
    expect(await send(port, '/', { protocol, method: 'HEAD' })).toMatchObject({ text: '', headers: fields });
  });

  test("lets a route raise and lower the listener's body limits", async () => {
    const app = await startApp((_, response) => void response.end('x'.repeat(100)));
    const routes = [
      { match: { path: '/upload' }, pool: 'app', maxRequestBodyBytes: 0 },
      { match: { path: '/small' }, pool: 'app', maxResponseBodyBytes: 99 },
      { pool: 'app' },
    ];
    const { port } = await startConfiguredProxy({ maxRequestBodyBytes: 10, routes }, { pools: { app: app.port } });
    const post = { protocol, method: 'POST', body: 'x'.repeat(11) };
    const chunked = protocol === 'HTTP/2' ? post : { ...post, headers: { 'transfer-encoding': 'chunked' } };
    for (const options of [post, chunked]) {
      expect((await send(port, '/upload', options)).status).toBe(200);
      expect((await send(port, '/', options)).status).toBe(413);
    }
    expect((await send(port, '/small', { protocol })).headers['x-flotilla-error']).toBe('response-too-large');
  });

  test("lets a route shorten and extend the listener's request timeout", async () => {
    const held: (() => void)[] = [];
    const app = await startApp((_, response) => void held.push(() => response.end('late')));
    const routes = [
      { match: { path: '/short' }, pool: 'app', timeouts: { requestMs: 20 } },
      { match: { path: '/long' }, pool: 'app', timeouts: { requestMs: 3_600_000 } },
      { pool: 'app' },
    ];
    const proxy = await startConfiguredProxy(
      { timeouts: { requestMs: 600_000 }, routes },
      { pools: { app: app.port } },
    );
    expect((await send(proxy.port, '/short', { protocol })).status).toBe(504);
    const [long, plain] = [send(proxy.port, '/long', { protocol }), send(proxy.port, '/', { protocol })];
    await waitFor('both requests', () => app.seen.filter(({ url }) => url !== '/short').length === 2);
    proxy.aheadMs = 601_000;
    expect((await plain).status).toBe(504);
    for (const finish of held) finish();
    expect((await long).text).toBe('late');
  });
});

test('sends no Content-Length with a fixed 204 response', async () => {
  const { port } = await startConfiguredProxy({ routes: [{ respond: { status: 204 } }] });
  const response = await rawRequest(port, 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n');
  expect(response).toMatch(/^HTTP\/1.1 204 No Content\r\n/);
  expect(response).not.toMatch(/content-/i);
});
