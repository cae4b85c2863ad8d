/**
 * Tests backends that close a keep-alive connection while a request is in transit. A POST is retried only if it was
 * certainly not read.
 */
import { once } from 'node:events';
import { createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { skipWithout } from '@flotilla/shared/testing';
import { afterEach, describe, expect, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { startProxy } from '../../testing/http-fixture.ts';
import { OK_RESPONSE, rawClient } from '../../testing/raw-tcp.ts';

const tls = { verify: false, ca: null, serverName: null, clientCertificate: null };
const ROUNDS = 5;
const LENGTHS = [3, 5_000, 65_000, 200_000, 5_000_000];
const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const post = (length: number): string =>
  `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${length}\r\n\r\n${'x'.repeat(length)}`;

const closers: (() => unknown)[] = [];
afterEach(() => {
  for (const close of closers.splice(0)) close();
});

/** Starts a server that responds to the first request on each connection, and calls `later` when more data arrives. */
async function startServer(withTls: boolean, later: (socket: Socket) => void = () => {}) {
  const sockets: Socket[] = [];
  const accept = (socket: Socket): void => {
    sockets.push(socket);
    let left = -1;
    let isUsed = false;
    socket.on('error', () => {});
    socket.on('data', (chunk: Buffer) => {
      if (isUsed) {
        later(socket);
        return;
      }
      if (left < 0) {
        const length = /Content-Length: (\d+)/.exec(chunk.toString('latin1'))?.[1];
        left = Number(length ?? 0) + chunk.indexOf('\r\n\r\n') + 4;
      }
      left -= chunk.length;
      if (left > 0) return;
      isUsed = true;
      socket.write(OK_RESPONSE);
    });
  };
  const { certPem, keyPem } = await (await TestAuthority.create()).issue('app');
  const server: Server = withTls ? createTlsServer({ cert: certPem, key: keyPem }, accept) : createServer(accept);
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  closers.push(() => server.close());
  return { port: (server.address() as AddressInfo).port, sockets };
}

/** Returns a client that has completed one request, which leaves a backend connection in the pool. */
async function warmedUpClient(port: number) {
  const client = await rawClient(port);
  closers.push(() => client.socket.destroy());
  client.send(GET);
  await client.contains('\r\n\r\nok');
  client.received = '';
  return client;
}

describe.each([
  ['plain', {}],
  ['TLS', { tls }],
] as const)('%s', (name, upstream) => {
  const isTls = name === 'TLS';

  test.for(LENGTHS)('retries a POST of %i bytes that the backend did not read', async (length, context) => {
    // Only Linux reports whether sent data was received. With the smallest body, the close is detected before sending.
    if (length > 3) skipWithout(context, 'Linux');
    const { port, sockets } = await startServer(isTls);
    const proxy = await startProxy([port], { upstream });
    for (let round = 0; round < ROUNDS; round++) {
      const client = await warmedUpClient(proxy.port);
      // The proxy sees the request and the close of the pooled connection in the same event loop turn.
      client.send(post(length));
      sockets.at(-1)?.destroy();
      expect(await client.contains('\r\n\r\n')).toMatch(/^HTTP\/1\.1 200 /);
      sockets.at(-1)?.destroy();
    }
  });

  test.each([3, 5_000, 200_000])('does not retry a POST of %i bytes that the backend partly read', async (length) => {
    for (const end of ['end', ...(isTls ? [] : ['resetAndDestroy' as const])] as const) {
      const { port, sockets } = await startServer(isTls, (socket) => socket[end]());
      const proxy = await startProxy([port], { upstream });
      const client = await warmedUpClient(proxy.port);
      client.send(post(length));
      expect(await client.contains('\r\n\r\n')).toMatch(/^HTTP\/1\.1 502 [^]*upstream-reset/);
      expect(sockets).toHaveLength(1);
    }
  });
});
