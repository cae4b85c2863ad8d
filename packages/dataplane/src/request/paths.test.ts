/** Tests that no spelling of a path can bypass its route's rules or escape the route's prefix on the backend. */
import { describe, expect, test } from 'vitest';
import type { RouteSpec } from '@flotilla/shared';
import { explain } from '../explain/explain.ts';
import { startFixture, fixtureSnapshot, get, startProxy } from '../testing/http-fixture.ts';
import { http2Client, http2Get } from '../testing/http2-peers.ts';
import { rawClient, rawRequest } from '../testing/raw-tcp.ts';
import type { RawPeer } from '../testing/raw-tcp.ts';
import { routeTo } from '../testing/snapshots.ts';

/** Responds with the last request line that the backend received. */
const echo = (_: number, peer: RawPeer): string => {
  const [line = ''] = peer.received.split('\r\n\r\n').at(-2)?.split('\r\n') ?? [];
  return `HTTP/1.1 200 OK\r\nContent-Length: ${line.length}\r\n\r\n${line}`;
};

function marked(pathPrefix: string | null, mark: string, rewritten: string | null = null): RouteSpec {
  const route = routeTo('app', { pathPrefix });
  const response = { set: [{ name: 'X-Route', value: mark }], remove: [] };
  return { ...route, rewrite: { pathPrefix: rewritten, host: null }, headers: { ...route.headers, response } };
}

const ROUTES = [
  marked('/app1', 'app1', '/tenant1'),
  marked('/admin', 'admin'),
  marked('/public', 'public'),
  marked(null, 'rest'),
];
const NAMES = ['app1', 'admin', 'public', 'rest'];

/** Each case is the requested target, the expected route and the target that the backend receives. */
const PATHS: readonly (readonly [string, string, string])[] = [
  ['/app1/../tenant2/x', 'rest', '/tenant2/x'],
  ['/app1/%2e%2e/tenant2/x', 'rest', '/tenant2/x'],
  ['/app1/.%2E/tenant2', 'rest', '/tenant2'],
  ['/app1/%2e./admin', 'admin', '/admin'],
  ['/public/../admin?x=/../y', 'admin', '/admin?x=/../y'],
  ['/public/x/../../admin/', 'admin', '/admin/'],
  ['/app1/x/..', 'app1', '/tenant1/'],
  ['/app1/..', 'rest', '/'],
  ['/app1/./x/.', 'app1', '/tenant1/x/'],
  ['/../../admin', 'admin', '/admin'],
  // Alternative spellings of the same path.
  ['/%61dmin/x', 'admin', '/%61dmin/x'],
  ['//admin/x', 'admin', '//admin/x'],
  ['/%61pp1/x', 'app1', '/tenant1/x'],
  ['//app1//x', 'app1', '/tenant1//x'],
  // Unusual but harmless paths.
  ['/app1/a%2Fb;v=1/c%20d//e', 'app1', '/tenant1/a%2Fb;v=1/c%20d//e'],
  ['/app1/.well-known/...', 'app1', '/tenant1/.well-known/...'],
  ['/files/a..b/%zz/100%', 'rest', '/files/a..b/%zz/100%'],
  ['/app1/%252e%252e/x', 'app1', '/tenant1/%252e%252e/x'],
  ['/app1?/../x', 'app1', '/tenant1?/../x'],
  ['/pkg.Service/Method', 'rest', '/pkg.Service/Method'],
];
const REFUSED = [
  '/app1/..%2ftenant2',
  '/app1/%2e%2e%2Ftenant2',
  '/app1/..;/tenant2',
  '/app1/..;x=1/tenant2',
  '/app1/..\\tenant2',
  '/app1\\..\\tenant2',
  '/app1/..%5ctenant2',
  '/app1/x%00/y',
  // Servers disagree on which route these paths belong to.
  '/admin;x=1/users',
  '/admin%2Fusers',
  '/%2fadmin',
  '/admin\\users',
];

/** Requests each target in origin-form, in absolute-form and over HTTP/2, and also runs explain on it. */
async function requestAllForms(targets: readonly string[]) {
  const { port, backend } = await startFixture(echo, { listener: { routes: ROUTES } });
  const session = await http2Client(port);
  const snapshot = fixtureSnapshot([backend.port], { listener: { routes: ROUTES } });
  const results = [];
  for (const target of targets) {
    const query = { listener: 'web', method: 'GET', host: 'a', path: target, clientIp: '192.0.2.1', headers: [] };
    results.push({
      target,
      plain: await rawRequest(port, get('', target)),
      absolute: await rawRequest(port, get('', `http://a${target}`)),
      http2: await http2Get(session, { ':path': target }),
      explained: explain(snapshot, query),
    });
  }
  session.destroy();
  return { results, received: backend.received };
}

test('selects the same route for a path over HTTP/1.1, over HTTP/2 and in explain', async () => {
  const { results } = await requestAllForms(PATHS.map(([target]) => target));
  for (const [at, { target, plain, absolute, http2, explained }] of results.entries()) {
    const [, route = '', seen = ''] = PATHS[at] ?? [];
    const line = `GET ${seen} HTTP/1.1`;
    expect(plain, target).toContain(`X-Route: ${route}\r\n`);
    expect(plain.slice(plain.indexOf('\r\n\r\n') + 4), target).toBe(line);
    expect(absolute.slice(absolute.indexOf('\r\n\r\n') + 4), target).toBe(line);
    expect([http2.headers['x-route'], http2.body], target).toEqual([route, line]);
    expect(explained, target).toMatchObject({ route: NAMES.indexOf(route), refusal: '' });
  }
});

test('rejects a path that servers interpret differently', async () => {
  const { results, received } = await requestAllForms(REFUSED);
  for (const { target, plain, absolute, http2, explained } of results) {
    expect(plain, target).toMatch(/^HTTP\/1\.1 400 [^]*X-Flotilla-Error: ambiguous-path/);
    expect(absolute, target).toContain('X-Flotilla-Error: ambiguous-path');
    expect(http2.headers['x-flotilla-error'], target).toBe('ambiguous-path');
    expect(explained, target).toMatchObject({ route: -1, refusal: 'ambiguous-path' });
  }
  expect(received).toBe('');
});

test('normalizes and rewrites the path of an upgrade request', async () => {
  const { port, backend } = await startFixture(() => null, { listener: { routes: ROUTES } });
  const client = await rawClient(port);
  client.send(
    'GET /app1/../app1/socket HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: x\r\n\r\n',
  );
  const peer = await backend.peer();
  expect(await peer.contains('Upgrade: websocket\r\n')).toContain('GET /tenant1/socket HTTP/1.1\r\n');
  client.socket.destroy();
});

describe('routes that do not depend on the path', () => {
  const odd = '/a/../b/%2e%2e;/c%2f..\\d//';

  test('forwards the target unchanged if no route depends on the path', async () => {
    const { port } = await startFixture(echo, { listener: { routes: [marked('/', 'all')] } });
    expect(await rawRequest(port, get('', odd))).toContain(`GET ${odd} HTTP/1.1`);
  });

  test('normalizes paths only for hosts that have path routes', async () => {
    const own = { ...marked(null, 'own'), match: { ...marked(null, 'own').match, host: 'a' } };
    const { port } = await startFixture(echo, { listener: { routes: [own, ...ROUTES] } });
    expect(await rawRequest(port, get('', odd))).toContain(`GET ${odd} HTTP/1.1`);
    expect(await rawRequest(port, get('', odd).replace('Host: a', 'Host: b'))).toContain('ambiguous-path');
  });

  test('forwards OPTIONS * unchanged', async () => {
    const { port } = await startFixture(echo, { listener: { routes: ROUTES } });
    expect(await rawRequest(port, get('', '*').replace('GET', 'OPTIONS'))).toContain('OPTIONS * HTTP/1.1');
  });
});

test('matches prefixes configured with Unicode, escapes or double slashes', async () => {
  const routes = [marked('/café', 'cafe', '/ein Café'), marked('/a%20b;c', 'blank'), marked('/x//y', 'slashes')];
  const { port } = await startFixture(echo, { listener: { routes } });
  const cafe = await rawRequest(port, get('', '/caf%c3%a9/x'));
  expect(cafe).toContain('X-Route: cafe\r\n');
  expect(cafe).toContain('GET /ein%20Caf%C3%A9/x HTTP/1.1');
  expect(await rawRequest(port, get('', '/a%20b;c/x'))).toContain('X-Route: blank\r\n');
  expect(await rawRequest(port, get('', '/x/y/z'))).toContain('X-Route: slashes\r\n');
});

test('collapses leading slashes after removing a prefix, so that the path cannot look like a host', async () => {
  const { port } = await startFixture(echo, { listener: { routes: [marked('/app', 'app', '/')] } });
  expect(await rawRequest(port, get('', '/app//evil.example/..'))).toContain('GET / HTTP/1.1');
  expect(await rawRequest(port, get('', '/app//evil.example/x'))).toContain('GET /evil.example/x HTTP/1.1');
});

test('uses the normalized path in redirects and the access log', async () => {
  const moved: RouteSpec = {
    ...routeTo('app', { pathPrefix: '/old' }),
    action: { type: 'redirect', scheme: null, host: 'new.example', path: null, status: 308 },
  };
  const proxy = await startProxy([1], { listener: { routes: [moved], accessLog: { sampleRatio: 1 } } });
  const response = await rawRequest(proxy.port, get('', '/x/../old/a?b'));
  expect(response).toContain('Location: http://new.example/old/a?b\r\n');
  expect(proxy.accessLines[0]).toMatchObject({ target: '/old/a?b', status: 308 });
});
