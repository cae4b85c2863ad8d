/**
 * Tests the RFC 9110 requirements for an HTTP intermediary, numbered as in the project's list of 30. The RFC 9112
 * requirements are in `must-rfc9112.test.ts`.
 */
import { describe, expect, test } from 'vitest';
import { startFixture, CLOSE, get, response, proxyRequest } from '../testing/http-fixture.ts';
import { OK_RESPONSE, rawClient, rawRequest } from '../testing/raw-tcp.ts';

describe('RFC 9110', () => {
  test('MUST 1: removes the headers listed in Connection, except essential ones', async () => {
    const { sent, got } = await proxyRequest(
      get('X-Drop: 1\r\nAuthorization: b\r\nX-Keep: 2\r\nConnection: X-Drop, Authorization, Host, X-Forwarded-For\r\n'),
      response('Connection: X-Internal\r\nX-Internal: 1\r\nX-Public: 2\r\n'),
    );
    expect(sent).not.toContain('X-Drop');
    expect(sent).toContain('X-Keep: 2\r\n');
    expect(sent).toContain('Host: a\r\n');
    expect(sent).toContain('Authorization: b\r\n');
    expect(sent).toContain('X-Forwarded-For: 127.0.0.1\r\n');
    expect(got).not.toContain('X-Internal');
    expect(got).toContain('X-Public: 2\r\n');
  });

  test('MUST 1: removes the trailers listed in Connection', async () => {
    const { sent } = await proxyRequest(
      `POST / HTTP/1.1\r\nHost: a\r\nConnection: X-T, close\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nX-T: 1\r\nX-U: 2\r\n\r\n`,
    );
    expect(sent).toContain('0\r\nX-U: 2\r\n\r\n');
    expect(sent).not.toContain('X-T');
  });

  test('MUST 2: removes hop-by-hop headers in both directions', async () => {
    const { sent, got } = await proxyRequest(
      get(
        'Keep-Alive: timeout=5\r\nProxy-Connection: keep-alive\r\nTE: trailers\r\nUpgrade: foo\r\nHTTP2-Settings: x\r\n',
      ),
      response('Keep-Alive: timeout=5\r\nProxy-Connection: close\r\nUpgrade: h2c\r\n'),
    );
    for (const name of ['Keep-Alive', 'Proxy-Connection', 'TE:', 'Upgrade', 'HTTP2-Settings'])
      expect(sent).not.toContain(name);
    for (const name of ['Keep-Alive', 'Proxy-Connection', 'Upgrade']) expect(got).not.toContain(name);
  });

  test('MUST 3: decrements Max-Forwards for OPTIONS, responds at 0, and never adds the header', async () => {
    const down = await proxyRequest(`OPTIONS / HTTP/1.1\r\nHost: a\r\nMax-Forwards: 2\r\n${CLOSE}\r\n`);
    expect(down.sent).toContain('Max-Forwards: 1\r\n');
    const zero = await proxyRequest(`OPTIONS / HTTP/1.1\r\nHost: a\r\nMax-Forwards: 0\r\n${CLOSE}\r\n`);
    expect(zero.sent).toBe('');
    expect(zero.got).toMatch(/^HTTP\/1\.1 200 [^]*\r\nAllow: /);
    expect((await proxyRequest(get())).sent).not.toContain('Max-Forwards');
    expect((await proxyRequest(get('Max-Forwards: 7\r\n'))).sent).toContain('Max-Forwards: 7\r\n');
  });

  test('MUST 4: appends to Via with the HTTP version of the request', async () => {
    const { sent } = await proxyRequest(get('Via: 1.0 other\r\n'));
    expect(sent).toMatch(/Via: 1\.0 other\r\n[^]*Via: 1\.1 flotilla\r\n/);
    const old = await proxyRequest('GET / HTTP/1.0\r\nHost: a\r\n\r\n');
    expect(old.sent).toContain('Via: 1.0 flotilla\r\n');
  });

  test('MUST 5: rejects a request that is in a forwarding loop', async () => {
    const { sent, got } = await proxyRequest(
      get('Via: 1.1 flotilla, 1.1 flotilla\r\nVia: 1.1 flotilla, 1.1 flotilla\r\n'),
    );
    expect(sent).toBe('');
    expect(got).toMatch(/^HTTP\/1\.1 502 [^]*X-Flotilla-Error: loop-detected/);
  });

  test('MUST 6: forwards the path and query unchanged', async () => {
    const target = '/a//b/../c;d=1/%2e%2E/?q=%20x&y=[1]|{}^';
    expect((await proxyRequest(get('', target))).sent).toMatch(
      new RegExp(`^GET ${target.replaceAll(/[.*+?^${}()|[\]\\]/g, '\\$&')} HTTP/1\\.1\r\n`),
    );
  });

  test('MUST 7: does not transform a body or its headers', async () => {
    const { got } = await proxyRequest(
      get(),
      response('Cache-Control: no-transform\r\nContent-Encoding: gzip\r\nETag: "x"\r\n', '\x1f\x8b\0\xff'),
    );
    expect(got).toContain('Content-Encoding: gzip\r\nETag: "x"\r\nContent-Length: 4\r\n');
    expect(got.endsWith('\r\n\r\n\x1f\x8b\0\xff')).toBe(true);
  });

  test('MUST 8: forwards Upgrade only if Connection lists it and the request is not HTTP/1.0', async () => {
    const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n';
    expect((await proxyRequest(`GET / HTTP/1.1\r\nHost: a\r\n${upgrade}Connection: close\r\n\r\n`)).sent).toContain(
      'Upgrade: websocket\r\n',
    );
    expect((await proxyRequest(get('Upgrade: websocket\r\n'))).sent).not.toContain('Upgrade');
    expect((await proxyRequest(`GET / HTTP/1.0\r\nHost: a\r\n${upgrade}\r\n`)).sent).not.toContain('Upgrade');
  });

  test('MUST 8: drops an Upgrade that is empty or offers h2c on any line', async () => {
    const offers = [
      'Upgrade: h2c\r\n',
      'Upgrade: websocket\r\nUpgrade: h2c\r\n',
      'Upgrade: foo, H2C\r\n',
      'Upgrade: \r\n',
    ];
    for (const offer of offers)
      expect((await proxyRequest(get(`Connection: upgrade\r\n${offer}`))).sent).not.toContain('pgrade');
  });

  test('MUST 8: rejects a 101 that switches to a protocol the client did not offer', async () => {
    const request = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade, close\r\nUpgrade: foo/2, WebSocket\r\n\r\n';
    const switching = (fields: string) => `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\n${fields}\r\n`;
    for (const fields of ['Upgrade: h2c\r\n', 'Upgrade: foo\r\n', 'Upgrade: foo/2, h2c\r\n', 'Upgrade:\r\n', '']) {
      const { got } = await proxyRequest(request, switching(fields));
      expect(got).toMatch(/^HTTP\/1\.1 502 [^]*X-Flotilla-Error: upstream-invalid-response\r\n/);
    }
    const { port, backend } = await startFixture(() => switching('Upgrade: websocket\r\n'));
    const client = await rawClient(port);
    client.send(request);
    await client.contains('HTTP/1.1 101 ');
    (await backend.peer()).socket.destroy();
    await client.toEnd();
    client.socket.destroy();
  });

  test('MUST 9: forwards unknown headers byte for byte', async () => {
    const lines = 'x-LOWER: a, b\r\nX-Other: \xe9\r\n!#$%&*+-.^_`|~09: odd but a name\r\nX-Empty: \r\n';
    const listener = { dropUnderscoreHeaders: false };
    const { sent, got } = await proxyRequest(get(lines), response(lines), { listener });
    expect(sent).toContain(`Host: a\r\n${lines}`);
    expect(got).toContain(`200 OK\r\n${lines}`);
  });

  test('MUST 10: keeps repeated headers separate and in order', async () => {
    const lines = 'X-Same: 1\r\nX-Other: 0\r\nX-Same: 2\r\nCookie: a=1\r\nCookie: b=2\r\n';
    const cookies = 'Set-Cookie: a=1\r\nX-Between: 1\r\nSet-Cookie: b=2\r\n';
    const { sent, got } = await proxyRequest(get(lines), response(cookies));
    expect(sent).toContain(`Host: a\r\n${lines}`);
    expect(got).toContain(`200 OK\r\n${cookies}`);
  });

  test.each(['a\0b', 'a\rb', 'a\nb', 'a\r\rb', 'a\n\nb', '\x0b', '\x7f'])(
    'MUST 11: forwards the header value %j in neither direction',
    async (value) => {
      const badRequest = await proxyRequest(get(`X: ${value}\r\n`));
      expect(badRequest.got).toMatch(/^HTTP\/1\.1 400 /);
      expect(badRequest.sent).toBe('');
      const badResponse = await proxyRequest(get(), response(`X: ${value}\r\n`));
      expect(badResponse.got).toMatch(
        value.length === 1 ? /\r\nX: \r\n/ : /^HTTP\/1\.1 502 [^]*X-Flotilla-Error: upstream-invalid-response/,
      );
    },
  );

  test('MUST 12: forwards trailers in both directions and removes forbidden ones', async () => {
    const chunked = (trailers: string) => `3\r\nabc\r\n0\r\n${trailers}\r\n`;
    const bad = 'Host: b\r\nX-Forwarded-For: 1.1.1.1\r\nAuthorization: x\r\n';
    const { sent, got } = await proxyRequest(
      `POST / HTTP/1.1\r\nHost: a\r\n${CLOSE}Transfer-Encoding: chunked\r\nTrailer: X-Sum\r\n\r\n${chunked(`X-Sum: 1\r\n${bad}`)}`,
      `HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTrailer: grpc-status\r\n\r\n${chunked('grpc-status: 0\r\n')}`,
    );
    expect(sent.endsWith('\r\n\r\n3\r\nabc\r\n0\r\nX-Sum: 1\r\n\r\n')).toBe(true);
    expect(sent).toContain('Trailer: X-Sum\r\n');
    expect(got.endsWith('\r\n\r\n3\r\nabc\r\n0\r\ngrpc-status: 0\r\n\r\n')).toBe(true);
  });

  test('MUST 13: adds Date only if the backend sent none', async () => {
    expect((await proxyRequest(get())).got).toMatch(/\r\nDate: \w{3}, \d\d \w{3} \d{4} [\d:]{8} GMT\r\n/);
    const kept = await proxyRequest(get(), response('Date: Thu, 01 Jan 1970 00:00:00 GMT\r\n'));
    expect(kept.got.match(/Date: /g)).toHaveLength(1);
    expect(kept.got).toContain('\r\nDate: Thu, 01 Jan 1970 00:00:00 GMT\r\n');
  });

  test('MUST 14: never forwards an invalid Content-Length', async () => {
    for (const length of ['42, 42', '4x', '99999999999999999999']) {
      const { sent, got } = await proxyRequest(`POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${length}\r\n\r\n`);
      expect(got).toMatch(/^HTTP\/1\.1 400 /);
      expect(sent).toBe('');
      const bad = await proxyRequest(
        get(),
        `HTTP/1.1 200 OK\r\nContent-Length: ${length.replace('42, ', '4, ')}\r\n\r\n`,
      );
      expect(bad.got).toMatch(/^HTTP\/1\.1 502 /);
    }
  });

  test('MUST 15: does not retry a non-idempotent request', async () => {
    const { backend, port } = await startFixture(
      (_, peer) => {
        peer.socket.destroy();
        return null;
      },
      { pool: { retry: { attempts: 3, on: ['connect-failure', 'reset', 502], budgetRatio: 1, budgetMinCount: 9 } } },
    );
    const got = await rawRequest(port, `POST / HTTP/1.1\r\nHost: a\r\n${CLOSE}Content-Length: 1\r\n\r\nx`);
    expect(got).toMatch(/^HTTP\/1\.1 502 [^]*X-Flotilla-Error: upstream-reset/);
    expect(backend.peers).toHaveLength(1);
  });

  test('MUST 16: sends no body for HEAD, 204 and 304, regardless of their headers', async () => {
    const head = await proxyRequest(
      `HEAD / HTTP/1.1\r\nHost: a\r\n${CLOSE}\r\n`,
      'HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n',
    );
    expect(head.got).toMatch(/Content-Length: 10\r\n[^]*\r\n\r\n$/);
    const none = await proxyRequest(get(), 'HTTP/1.1 204 No Content\r\n\r\n');
    expect(none.got).toMatch(/^HTTP\/1\.1 204 No Content\r\n[^]*\r\n\r\n$/);
    const unchanged = await proxyRequest(get(), 'HTTP/1.1 304 Not Modified\r\nContent-Length: 10\r\n\r\n');
    expect(unchanged.got).toMatch(/^HTTP\/1\.1 304 [^]*Content-Length: 10\r\n[^]*\r\n\r\n$/);
  });

  test('MUST 17: rejects CONNECT', async () => {
    const { sent, got } = await proxyRequest('CONNECT b:443 HTTP/1.1\r\nHost: b:443\r\n\r\n');
    expect(got).toMatch(/^HTTP\/1\.1 501 /);
    expect(sent).toBe('');
  });

  test('MUST 18: omits credentials from its own TRACE response', async () => {
    const { got } = await proxyRequest(
      `TRACE / HTTP/1.1\r\nHost: a\r\nMax-Forwards: 0\r\nCookie: s=1\r\nAuthorization: b\r\nX-Y: z\r\n${CLOSE}\r\n`,
    );
    expect(got).toContain('Content-Type: message/http\r\n');
    expect(got).toContain('X-Y: z');
    expect(got).not.toMatch(/s=1|Authorization/);
  });

  test('MUST 19: forwards Expect, relays 100 Continue and then forwards the body', async () => {
    const { backend, port } = await startFixture(() => null);
    const client = await rawClient(port);
    client.send('POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n');
    const peer = await backend.peer();
    await peer.contains('Expect: 100-continue\r\n');
    peer.send('HTTP/1.1 100 Continue\r\n\r\n');
    await client.contains('HTTP/1.1 100 Continue\r\n\r\n');
    client.send('abc');
    await peer.contains('\r\n\r\nabc');
    peer.send(OK_RESPONSE);
    expect(await client.contains('\r\n\r\nok')).toMatch(/^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 200 OK\r\n/);
  });

  test('MUST 19: serves a client that does not wait for 100 Continue, and ignores Expect in HTTP/1.0', async () => {
    const eager = await proxyRequest(
      `POST / HTTP/1.1\r\nHost: a\r\n${CLOSE}Expect: 100-continue\r\nContent-Length: 3\r\n\r\nabc`,
    );
    expect(eager.got).toContain('200 OK');
    const old = await proxyRequest(
      'POST / HTTP/1.0\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\nabc',
    );
    expect(old.sent).not.toContain('Expect');
    expect(old.got).toContain('200 OK');
  });

  test('MUST 19: sends 100 Continue on behalf of an HTTP/1.0 backend', async () => {
    const { port, backend } = await startFixture(() => 'HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok');
    await rawRequest(port, get());
    const got = await rawRequest(
      port,
      `POST / HTTP/1.1\r\nHost: a\r\n${CLOSE}Expect: 100-continue\r\nContent-Length: 3\r\n\r\nabc`,
    );
    expect(got).toMatch(/^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 200 OK\r\n/);
    expect(backend.received).not.toContain('Expect');
    expect(backend.received).toContain('\r\n\r\nabc');
  });

  test('MUST 20: forwards interim responses, except to HTTP/1.0 clients', async () => {
    const interim = 'HTTP/1.1 102 Processing\r\nLink: </a>\r\n\r\n';
    const { got } = await proxyRequest(get(), interim + interim + OK_RESPONSE);
    expect(got.startsWith(`${interim}${interim}HTTP/1.1 200 OK\r\n`)).toBe(true);
    const old = await proxyRequest('GET / HTTP/1.0\r\nHost: a\r\n\r\n', interim + OK_RESPONSE);
    expect(old.got).toMatch(/^HTTP\/1\.1 200 /);
  });

  test('departs from MUST 20 by not forwarding Early Hints to HTTP/1.1 clients', async () => {
    const { got } = await proxyRequest(get(), `HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${OK_RESPONSE}`);
    expect(got).toMatch(/^HTTP\/1\.1 200 /);
  });

  test('MUST 20: rejects a 101 if the client did not request an upgrade', async () => {
    const { got } = await proxyRequest(
      get(),
      'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n',
    );
    expect(got).toMatch(/^HTTP\/1\.1 502 /);
  });

  test('MUST 21: forwards conditional headers without evaluating them', async () => {
    const lines = 'If-None-Match: "x"\r\nIf-Modified-Since: now\r\nIf-Range: "y"\r\nRange: bytes=0-1\r\n';
    const { sent, got } = await proxyRequest(get(lines), response('ETag: "x"\r\n'));
    expect(sent).toContain(lines);
    expect(got).toMatch(/^HTTP\/1\.1 200 /);
  });

  test('MUST 22: forwards credentials and challenges unchanged', async () => {
    const lines = 'Authorization: Basic x\r\nProxy-Authorization: y\r\n';
    const challenges =
      'WWW-Authenticate: Basic\r\nProxy-Authenticate: Basic\r\nAuthentication-Info: z\r\nProxy-Authentication-Info: z\r\n';
    for (const status of ['401 Unauthorized', '407 Proxy Authentication Required']) {
      const { sent, got } = await proxyRequest(
        get(lines),
        `HTTP/1.1 ${status}\r\n${challenges}Content-Length: 0\r\n\r\n`,
      );
      expect(sent).toContain(lines);
      expect(got).toContain(challenges);
    }
  });

  test('MUST 23: forwards a 421 from the backend but never generates one', async () => {
    expect((await proxyRequest(get())).got).toMatch(/^HTTP\/1\.1 200 /);
    const { got } = await proxyRequest(get(), 'HTTP/1.1 421 Misdirected Request\r\nContent-Length: 0\r\n\r\n');
    expect(got).toMatch(/^HTTP\/1\.1 421 Misdirected Request\r\n/);
  });

  test('MUST 24: does not add a Vary header', async () => {
    expect((await proxyRequest(get())).got).not.toContain('Vary');
    expect((await proxyRequest(get(), response('Vary: Accept\r\n'))).got.match(/Vary/g)).toHaveLength(1);
  });
});
