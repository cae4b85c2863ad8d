/** Tests HTTP, TCP, UDP and PROXY headers over IPv6 on both sides of real proxy threads. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server } from 'node:net';
import { freePorts, skipWithout } from '@flotilla/shared/testing';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ListenerSpec, PoolSpec } from '@flotilla/shared';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import { backendSpec, listenerSpec, poolSpec, routingSnapshot } from '../testing/snapshots.ts';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

async function listen(server: Server): Promise<number> {
  server.listen(0, '::1');
  await once(server, 'listening');
  cleanups.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

/** Creates a server that replies to the first chunk it receives and then closes the connection. */
const replyingServer = (respond: (received: string) => string): Server =>
  createServer((socket) => {
    socket.on('error', () => socket.destroy());
    socket.once('data', (chunk: Buffer) => socket.end(respond(chunk.toString('latin1'))));
  });

async function proxy(
  backendPort: number,
  listener: Partial<ListenerSpec>,
  pool: Partial<PoolSpec> = {},
): Promise<number> {
  const threads = startProxyThreads({ bindAddress: '::1' });
  cleanups.push(() => threads.close());
  const [port = 0] = await freePorts(1);
  const backends = [backendSpec('b1', { host: '::1', port: backendPort })];
  await threads.apply(
    routingSnapshot({
      listeners: [listenerSpec('web', { port, ...listener })],
      pools: [poolSpec('app', { backends, ...pool })],
    }),
  );
  return port;
}

async function exchange(port: number, text: string): Promise<string> {
  const socket = connect(port, '::1');
  cleanups.push(() => socket.destroy());
  socket.write(text);
  let received = '';
  socket.on('data', (chunk: Buffer) => (received += chunk.toString('latin1')));
  await once(socket, 'end');
  return received;
}

describe('IPv6', () => {
  beforeEach((context) => skipWithout(context, 'IPv6'));

  test('forwards the IPv6 client address and brackets the address in a generated Host header', async () => {
    const respond = (received: string) =>
      `HTTP/1.1 200 OK\r\nContent-Length: ${received.length}\r\nConnection: close\r\n\r\n${received}`;
    const port = await proxy(await listen(replyingServer(respond)), {});
    const response = await exchange(port, 'GET / HTTP/1.0\r\n\r\n');
    expect(response).toContain('X-Forwarded-For: ::1\r\n');
    expect(response).toMatch(/\r\nHost: \[::1\]:\d+\r\n/);
  });

  test.each([
    ['v1', /^PROXY TCP6 ::1 ::1 \d+ \d+\r\nhello$/],
    ['v2', /^\r\n\r\n\0\r\nQUIT\n\x21\x21\0\x24[^]{36}hello$/],
  ] as const)('sends a PROXY %s header with IPv6 addresses', async (proxyProtocol, header) => {
    const pool = { upstream: { ...poolSpec('x').upstream, proxyProtocol } };
    const backend = createServer((socket) => {
      let received = '';
      socket.on('error', () => socket.destroy());
      socket.on('data', (chunk: Buffer) => {
        received += chunk.toString('latin1');
        if (received.endsWith('hello')) socket.end(received, 'latin1');
      });
    });
    const port = await proxy(await listen(backend), { protocol: 'tcp' }, pool);
    expect(await exchange(port, 'hello')).toMatch(header);
  });

  test('proxies UDP over IPv6', async () => {
    const backend = createSocket('udp6');
    backend.on('message', (message, from) => backend.send(`<${message.toString()}>`, from.port, from.address));
    backend.bind(0, '::1');
    await once(backend, 'listening');
    cleanups.push(() => backend.close());
    const port = await proxy(backend.address().port, { protocol: 'udp' });
    const client = createSocket('udp6');
    cleanups.push(() => client.close());
    client.send('ping', port, '::1');
    const [reply] = (await once(client, 'message')) as [Buffer];
    expect(reply.toString()).toBe('<ping>');
  });
});
