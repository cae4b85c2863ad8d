/** Tests that configured text is escaped in messages, so that it cannot inject headers or break clients. */
import http from 'node:http';
import { describe, expect, test } from 'vitest';
import type { RouteSpec } from '@flotilla/shared';
import { startFixture, get } from '../../testing/http-fixture.ts';
import { Http2Backend } from '../../testing/http2-peers.ts';
import { startProxy } from '../../testing/http-fixture.ts';
import { OK_RESPONSE, rawRequest } from '../../testing/raw-tcp.ts';
import { routeTo } from '../../testing/snapshots.ts';

const BREAK = '\r\nX-Evil: 1\r\n\r\n\0';

function everywhere(text: string): RouteSpec {
  const edits = { set: [{ name: 'X-Text', value: `a${text}b` }], remove: [] };
  return {
    ...routeTo('app', { pathPrefix: '/' }),
    rewrite: { pathPrefix: `/p${text}`, host: `h${text}` },
    headers: { request: edits, response: edits },
  };
}

function redirectTo(to: { readonly host?: string; readonly path?: string; readonly scheme?: 'https' }): RouteSpec {
  const { scheme = null, host = null, path = null } = to;
  return { ...routeTo('app'), action: { type: 'redirect', scheme, host, path, status: 302 } };
}

describe('line breaks', () => {
  test('escapes line breaks in configured headers, paths and hosts', async () => {
    const { port, backend } = await startFixture(() => OK_RESPONSE, { listener: { routes: [everywhere(BREAK)] } });
    const got = await rawRequest(port, get());
    expect(got).toMatch(/^HTTP\/1\.1 200 OK\r\n/);
    expect(got).toContain('X-Text: a  X-Evil: 1     b\r\n');
    expect(backend.received).toMatch(/^GET \/p%0D%0AX-Evil:%201%0D%0A%0D%0A%00\/ HTTP\/1\.1\r\nHost: h%0D%0AX-Evil/);
    for (const message of [got, backend.received]) expect(message).not.toMatch(/\0|\nX-Evil|\r(?!\n)/);
  });

  test('escapes configured line breaks for an HTTP/2 backend', async () => {
    const backend = await Http2Backend.start((stream) => {
      stream.respond({ ':status': 200 });
      stream.end('ok');
    });
    const listener = { routes: [everywhere(BREAK)] };
    const { port } = await startProxy([backend.port], { listener, upstream: { protocol: 'h2c' } });
    expect(await rawRequest(port, get())).toContain('HTTP/1.1 200');
    expect(backend.requests[0]).toMatchObject({ 'x-text': 'a  X-Evil: 1     b' });
    expect(backend.requests[0]).not.toHaveProperty('x-evil');
    await backend.close();
  });

  test.each([{ host: `a${BREAK}` }, { path: `/a${BREAK}` }])(
    'escapes line breaks in the Location of the redirect %j',
    async (to) => {
      const { port } = await startFixture(() => OK_RESPONSE, { listener: { routes: [redirectTo(to)] } });
      const got = await rawRequest(port, get());
      expect(got).toMatch(/Location: http:\/\/a\S*%0D%0AX-Evil\S*\r\n/);
      expect(got).not.toMatch(/\0|\nX-Evil/);
    },
  );
});

test('encodes configured text outside Latin-1 so that strict clients accept it', async () => {
  const routes = [everywhere(' 100 Kč')];
  const { port, backend } = await startFixture(() => OK_RESPONSE, { listener: { routes } });
  const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
    http.get({ port, path: '/x' }, resolve).on('error', reject);
  });
  response.resume();
  expect(Buffer.from(String(response.headers['x-text']), 'latin1').toString('utf8')).toBe('a 100 Kčb');
  expect(backend.received).toContain('GET /p%20100%20K%C4%8D/x HTTP/1.1\r\n');
});

test.each([
  [{ path: '/ceník?a=1#top' }, 'http://a:81/cen%C3%ADk?a=1#top'],
  [{ host: 'Bücher.example' }, 'http://xn--bcher-kva.example/old'],
  [{ host: 'www.example.com/shop' }, 'http://www.example.com/shop/old'],
  [{ scheme: 'https' as const }, 'https://a/old'],
])('the redirect %j leads to %s', async (to, location) => {
  const { port } = await startFixture(() => OK_RESPONSE, { listener: { routes: [redirectTo(to)] } });
  expect(await rawRequest(port, get('', '/old').replace('Host: a', 'Host: a:81'))).toContain(
    `Location: ${location}\r\n`,
  );
});

test('redirects a request without Host to the listener address, not to a host in its path', async () => {
  const { port } = await startFixture(() => OK_RESPONSE, { listener: { routes: [redirectTo({ path: '/new' })] } });
  expect(await rawRequest(port, 'GET //evil.example/ HTTP/1.0\r\n\r\n')).toContain(
    `Location: http://127.0.0.1:${port}/new\r\n`,
  );
});

test('matches non-ASCII header values encoded as UTF-8 or Latin-1', async () => {
  const match = { headers: [{ name: 'X-City', value: 'Plzeň' }] };
  const latin = { headers: [{ name: 'X-City', value: 'Köln' }] };
  const { port } = await startFixture(() => OK_RESPONSE, {
    listener: { routes: [routeTo('app', match), routeTo('app', latin)] },
  });
  const utf8 = (text: string) => Buffer.from(text).toString('latin1');
  for (const city of [utf8('Plzeň'), utf8('Köln'), 'Köln'])
    expect(await rawRequest(port, get(`X-City: ${city}\r\n`))).toContain('HTTP/1.1 200');
  expect(await rawRequest(port, get('X-City: PlzeH\r\n'))).toContain('no-route');
});
