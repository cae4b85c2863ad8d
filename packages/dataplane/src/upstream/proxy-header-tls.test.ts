/** Tests that a TLS backend gets the PROXY header in plaintext before the handshake, for HTTP/1.1 and HTTP/2. */
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import { createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { forgetNames, resolveName } from '@flotilla/shared/testing';
import { afterEach, expect, test } from 'vitest';
import { TestAuthority } from '../testing/certificates.ts';
import { startProxy } from '../testing/http-fixture.ts';
import { rawRequest } from '../testing/raw-tcp.ts';
import { backendSpec } from '../testing/snapshots.ts';

const cleanups: (() => unknown)[] = [];
afterEach(() => {
  forgetNames();
  for (const close of cleanups.splice(0)) close();
});

const GET = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';
const tls = { verify: false, ca: null, serverName: null, clientCertificate: null };

/** Starts a server that records the first line of each connection, and then serves HTTP/1.1 or HTTP/2 over TLS. */
async function startServer(headers: string[]): Promise<number> {
  const { certPem, keyPem } = await (await TestAuthority.create()).issue('app');
  const secure = createSecureServer({ cert: certPem, key: keyPem, allowHTTP1: true }, (request, response) => {
    response.end(`over ${request.httpVersion}`);
  });
  const server = createServer((socket: Socket) => {
    socket.on('error', () => {});
    socket.once('readable', () => {
      const bytes = socket.read() as Buffer;
      const end = bytes.indexOf('\r\n') + 2;
      headers.push(bytes.toString('latin1', 0, end));
      if (end < bytes.length) socket.unshift(bytes.subarray(end));
      secure.emit('connection', socket);
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

test.each([
  ['http1', '127.0.0.1', 'over 1.1'],
  ['http1', 'app.test', 'over 1.1'],
  ['h2', '127.0.0.1', 'over 2.0'],
  ['h2', 'app.test', 'over 2.0'],
] as const)('%s: sends the PROXY header before the TLS handshake with %s', async (protocol, host, expectedBody) => {
  // Nothing listens on the first address, so the proxy must fall back to the second.
  resolveName('app.test', ['::1', '127.0.0.1']);
  const headers: string[] = [];
  const port = await startServer(headers);
  const pool = { backends: [backendSpec('b1', { host, port })] };
  const proxy = await startProxy([], { pool, upstream: { protocol, tls, proxyProtocol: 'v1' } });
  for (const round of [1, 2]) {
    expect(await rawRequest(proxy.port, GET)).toMatch(new RegExp(`^HTTP/1\\.1 200 [^]*${expectedBody}`));
    expect(headers).toHaveLength(round);
  }
  expect(headers[0]).toMatch(new RegExp(`^PROXY TCP4 127\\.0\\.0\\.1 127\\.0\\.0\\.1 \\d+ ${proxy.port}\r\n$`));
  expect(proxy.backend('app', 'b1').runtime.inFlight()).toBe(0);
});

test('reports an unreachable backend as a connect failure rather than a TLS failure', async () => {
  resolveName('app.test', ['::1', '127.0.0.1']);
  const port = await startServer([]);
  for (const close of cleanups.splice(0)) close();
  for (const host of ['127.0.0.1', 'app.test']) {
    const pool = { backends: [backendSpec('b1', { host, port })] };
    const proxy = await startProxy([], { pool, upstream: { tls, proxyProtocol: 'v2' } });
    expect(await rawRequest(proxy.port, GET)).toMatch(/^HTTP\/1\.1 502 [^]*upstream-connect-failure/);
  }
});
