/**
 * Tests that the proxy reads the early response of a backend that rejects an upload and closes, even if writes fail.
 */
import { once } from 'node:events';
import { createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import type { PoolSpec } from '@flotilla/shared';
import { forgetNames, resolveName, waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, test } from 'vitest';
import { TestAuthority } from '../testing/certificates.ts';
import { startProxy } from '../testing/http-fixture.ts';
import { rawClient, RawPeer } from '../testing/raw-tcp.ts';
import { backendSpec } from '../testing/snapshots.ts';

const ROUNDS = 10;
const HEAD = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 50000000\r\n\r\n';
const REJECTION = 'HTTP/1.1 413 Content Too Large\r\nContent-Length: 4\r\n\r\nfull';
const PART = 'x'.repeat(100_000);
const tls = { verify: false, ca: null, serverName: null, clientCertificate: null };

const cleanups: (() => unknown)[] = [];
afterEach(() => {
  forgetNames();
  for (const close of cleanups.splice(0)) close();
});

/** Starts a server that records each connection after its optional PROXY header and TLS handshake. */
async function startServer({ tls: withTls, proxyProtocol }: Partial<PoolSpec['upstream']>) {
  const peers: RawPeer[] = [];
  const { certPem, keyPem } = await (await TestAuthority.create()).issue('app');
  const accept = (socket: Socket): number => peers.push(new RawPeer(socket));
  const secure = createTlsServer({ cert: certPem, key: keyPem }, accept);
  const server = createServer((socket) => {
    socket.on('error', () => {});
    if (withTls === undefined) accept(socket);
    else if (proxyProtocol === undefined) secure.emit('connection', socket);
    else
      socket.once('readable', () => {
        const bytes = socket.read() as Buffer;
        const end = bytes.indexOf('\r\n') + 2;
        if (end < bytes.length) socket.unshift(bytes.subarray(end));
        secure.emit('connection', socket);
      });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(() => server.close());
  return { port: (server.address() as AddressInfo).port, peers };
}

test.each([
  ['plain TCP', '127.0.0.1', {}],
  ['TLS', '127.0.0.1', { tls }],
  ['TLS with a PROXY header', '127.0.0.1', { tls, proxyProtocol: 'v1' }],
  ['TLS with a PROXY header and a host name', 'app.test', { tls, proxyProtocol: 'v1' }],
] as const)('forwards an early response to an upload over %s', async (_name, host, upstream) => {
  resolveName('app.test', ['127.0.0.1']);
  const { port, peers } = await startServer(upstream);
  const proxy = await startProxy([], { pool: { backends: [backendSpec('b1', { host, port })] }, upstream });
  for (let round = 0; round < ROUNDS; round++) {
    const client = await rawClient(proxy.port);
    client.send(HEAD);
    const peer = await waitFor('the connection', () => peers[round], { everyMs: 2 });
    await peer.contains('\r\n\r\n');
    peer.socket.pause();
    client.send(PART);
    await waitFor('unread bytes at the backend', () => peer.socket.readableLength > 0, { everyMs: 2 });
    // The proxy reads more of the upload before it sees the response, and writes it to a connection that was reset.
    client.send(PART);
    peer.send(REJECTION);
    peer.socket.destroy();
    await client.until('a response', (received) => received.includes('\r\n\r\n'));
    expect(client.received).toMatch(/^HTTP\/1\.1 413 /);
    client.socket.destroy();
  }
});
