/**
 * Tests the RFC 9112 requirements for an HTTP intermediary, numbered as in the project's list of 30. Only the main
 * cases of each rejection are here; `http1/reject.test.ts` covers all of them.
 */
import { waitFor } from '@flotilla/shared/testing';
import { describe, expect, test } from 'vitest';
import { startFixture, CLOSE, get, response, proxyRequest } from '../testing/http-fixture.ts';
import { OK_RESPONSE, rawClient } from '../testing/raw-tcp.ts';

/**
 * Asserts that the proxy responds with `status`, closes the connection and forwards nothing, not even a pipelined
 * request.
 */
async function isRefused(lines: string, status: number): Promise<void> {
  const { sent, got } = await proxyRequest(`${lines}\r\n0\r\n\r\nGET /second HTTP/1.1\r\nHost: a\r\n\r\n`);
  expect(got).toMatch(new RegExp(`^HTTP/1\\.1 ${status} [^]*\r\nConnection: close\r\n`));
  expect(got.split('HTTP/1.1 ')).toHaveLength(2);
  expect(sent).toBe('');
}

describe('RFC 9112', () => {
  test('MUST 25: replaces Host with the authority of an absolute target and forwards it in origin-form', async () => {
    const { sent } = await proxyRequest(`GET http://b.example:81/x?y HTTP/1.1\r\nHost: a\r\n${CLOSE}\r\n`);
    expect(sent).toMatch(/^GET \/x\?y HTTP\/1\.1\r\nHost: b\.example:81\r\n/);
    expect(sent.match(/\r\nHost:/g)).toHaveLength(1);
    expect((await proxyRequest(`GET http://b HTTP/1.1\r\nHost: a\r\n${CLOSE}\r\n`)).sent).toMatch(/^GET \/ HTTP/);
    expect((await proxyRequest(`OPTIONS http://b HTTP/1.1\r\nHost: a\r\n${CLOSE}\r\n`)).sent).toMatch(
      /^OPTIONS \* HTTP/,
    );
    expect((await proxyRequest(`OPTIONS * HTTP/1.1\r\nHost: a\r\n${CLOSE}\r\n`)).sent).toMatch(/^OPTIONS \* HTTP/);
  });

  test.each([
    ['no Host', 'GET / HTTP/1.1\r\n'],
    ['two Hosts', 'GET / HTTP/1.1\r\nHost: a\r\nHost: a\r\n'],
    ['an invalid Host', 'GET / HTTP/1.1\r\nHost: a/b@c\r\n'],
    ['authority form without CONNECT', 'GET a:443 HTTP/1.1\r\nHost: a\r\n'],
    ['asterisk form without OPTIONS', 'GET * HTTP/1.1\r\nHost: a\r\n'],
  ])('MUST 25: responds with 400 to a request with %s', (_, lines) => isRefused(lines, 400));

  test.each([
    ['space before the first field', 'GET / HTTP/1.1\r\n X: a\r\nHost: a\r\n'],
    ['space before a colon', 'GET / HTTP/1.1\r\nHost: a\r\nX : a\r\n'],
    ['a bare CR in the request line', 'GET /\r HTTP/1.1\r\nHost: a\r\n'],
    ['a bare CR in a field', 'GET / HTTP/1.1\r\nHost: a\rX: b\r\n'],
    ['a bare LF', 'GET / HTTP/1.1\nHost: a\n'],
  ])('MUST 26: responds with 400 to a request with %s', (_, lines) => isRefused(lines, 400));

  test('MUST 26: strips whitespace before a colon in a response', async () => {
    expect((await proxyRequest(get(), response('X-A  : b\r\n'))).got).toContain('X-A: b\r\n');
  });

  test('MUST 27: rejects a folded header in a request and unfolds it in a response', async () => {
    await isRefused('GET / HTTP/1.1\r\nHost: a\r\nX: a\r\n b\r\n', 400);
    expect((await proxyRequest(get(), response('X-A: b\r\n c\r\n'))).got).toContain('\r\nX-A: b   c\r\n');
  });

  test.each([
    ['chunked not last', 'Transfer-Encoding: chunked, gzip\r\n', 400],
    ['no chunked at all', 'Transfer-Encoding: gzip\r\n', 400],
    ['an unknown coding', 'Transfer-Encoding: sdch, chunked\r\n', 501],
    ['two lengths', 'Content-Length: 3\r\nContent-Length: 4\r\n', 400],
  ])('MUST 28: rejects requests and responses with invalid framing: %s', async (_, fields, status) => {
    await isRefused(`POST / HTTP/1.1\r\nHost: a\r\n${fields}`, status);
    const { got } = await proxyRequest(get(), `HTTP/1.1 200 OK\r\n${fields}\r\n0\r\n\r\n`);
    expect(got).toMatch(/^HTTP\/1\.1 502 /);
  });

  test.each([
    ['both Content-Length and chunked encoding', 'HTTP/1.1', 'Content-Length: 3\r\nTransfer-Encoding: chunked\r\n'],
    ['chunked encoding in HTTP/1.0', 'HTTP/1.0', 'Transfer-Encoding: chunked\r\n'],
  ])(
    'MUST 28: rejects a request with %s, but reads such a response as chunked and closes its connection',
    async (_, version, fields) => {
      await isRefused(`POST / ${version}\r\nHost: a\r\n${fields}`, 400);
      const chunkedResponse = `${version} 200 OK\r\n${fields}\r\n2\r\nok\r\n0\r\n\r\n`;
      const { backend, port } = await startFixture((request) =>
        request === 0 ? `${chunkedResponse}${OK_RESPONSE}` : OK_RESPONSE,
      );
      const client = await rawClient(port);
      client.send('GET /1 HTTP/1.1\r\nHost: a\r\n\r\n');
      await client.contains('\r\n\r\n2\r\nok\r\n0\r\n\r\n');
      expect(client.received).not.toMatch(/content-length/i);
      client.send(get());
      await client.toEnd();
      expect(backend.peers).toHaveLength(2);
    },
  );

  test('MUST 28: never treats extra bytes from a backend as the next response', async () => {
    const { backend, port } = await startFixture((request) =>
      request === 0 ? `${OK_RESPONSE}HTTP/1.1 200 OK\r\nX-Evil: 1\r\nContent-Length: 0\r\n\r\n` : OK_RESPONSE,
    );
    const client = await rawClient(port);
    client.send('GET /1 HTTP/1.1\r\nHost: a\r\n\r\n');
    await client.contains('\r\n\r\nok');
    client.send(get());
    expect(await client.toEnd()).not.toContain('X-Evil');
    expect(backend.peers).toHaveLength(2);
  });

  test('MUST 29: drops chunk extensions', async () => {
    const { sent } = await proxyRequest(
      `POST / HTTP/1.1\r\nHost: a\r\n${CLOSE}Transfer-Encoding: chunked\r\n\r\n3;x="y"\r\nabc\r\n0;z\r\n\r\n`,
    );
    expect(sent.endsWith('\r\n\r\n3\r\nabc\r\n0\r\n\r\n')).toBe(true);
  });

  test.each(['0x3', '+3', '-3', ' 3', '1_0', 'fffffffffffffffff', '', '3;a\nb', '3\n', '3\r'])(
    'MUST 29: rejects the chunk size %j in both directions',
    async (size) => {
      const chunks = `${size}\r\nabc\r\n0\r\n\r\n`;
      const { sent, got } = await proxyRequest(
        `POST / HTTP/1.1\r\nHost: a\r\n${CLOSE}Transfer-Encoding: chunked\r\n\r\n${chunks}`,
      );
      expect(got).toMatch(/^HTTP\/1\.1 400 /);
      expect(sent).not.toContain('\r\n0\r\n');
      const badResponse = await proxyRequest(get(), `HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n${chunks}`);
      expect(badResponse.got).not.toMatch(/\r\n0\r\n/);
    },
  );

  test('MUST 30: always sends HTTP/1.1, and keeps HTTP/1.0 alive only on request and with a known length', async () => {
    const { sent, got } = await proxyRequest(
      'GET / HTTP/1.0\r\n\r\n',
      'HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok',
    );
    expect(sent).toMatch(/^GET \/ HTTP\/1\.1\r\nHost: 127\.0\.0\.1:\d+\r\n/);
    expect(got).toMatch(/^HTTP\/1\.1 200 OK\r\n[^]*Connection: close\r\n/);
    const { port } = await startFixture();
    const client = await rawClient(port);
    client.send('GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n');
    await client.contains('Connection: keep-alive\r\n\r\nok');
    client.send('GET / HTTP/1.0\r\n\r\n');
    expect((await client.toEnd()).match(/200 OK/g)).toHaveLength(2);
    const unknownLength = await proxyRequest(
      'GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n',
      'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n',
    );
    expect(unknownLength.got).toMatch(/Connection: close\r\n\r\nok$/);
  });

  test('MUST 30: delivers the last response even if the client sends unexpected bytes', async () => {
    const { port } = await startFixture();
    const client = await rawClient(port);
    client.send('GET / HTTP/1.0\r\nHost: a\r\n\r\n');
    await client.contains('\r\n\r\nok');
    // Closing with these bytes unread would make the kernel send a reset, which could destroy the response.
    client.send('x'.repeat(100_000));
    expect(await client.toEnd()).toContain('\r\n\r\nok');
    client.socket.end();
    await waitFor('the orderly end', () => client.closed);
    expect(client.error).toBeNull();
  });
});
