/**
 * Tests that a proxy thread keeps its connections apart, although they share buffers, a pipe and descriptor numbers,
 * and that it releases their descriptors.
 */
import { createCipheriv } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readlinkSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { ListenerSpec } from '@flotilla/shared';
import { CERTIFICATE_ONE, freePorts, rounds, TEST_SEED, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { startProxyThreads, type TestProxyThreads } from '../testing/proxy-threads.ts';
import { seededRandom } from '../testing/random.ts';
import { rawClient } from '../testing/raw-tcp.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { startStreamBackend } from '../testing/stream-fixture.ts';

/** More than the kernel buffers for a client that does not read, so that the proxy's writes are partial. */
const STALLED_BYTES = 6_000_000;
/** From a batched write to several splices. */
const SIZES_BYTES = [1, 300, 5_000, 16_384, 70_000, 400_000];
const CLIENTS_COUNT = 12;
const TLS = { certificates: ['one'], clientCa: null, clientAuth: 'require', minVersion: '1.2', alpn: [] } as const;

interface Path {
  readonly listener: Partial<ListenerSpec>;
  /** Returns the request head that makes the backend echo this many bytes. */
  readonly head?: (length: number) => string;
}

const post = (length: number): string => `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${length}\r\n\r\n`;
const upgrade = (): string => 'GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n';
const PATHS: readonly Path[] = [
  { listener: { protocol: 'http' }, head: post },
  { listener: { protocol: 'https', tls: TLS }, head: post },
  { listener: { protocol: 'http' }, head: upgrade },
  { listener: { protocol: 'https', tls: TLS }, head: upgrade },
  { listener: { protocol: 'tcp' } },
  { listener: { protocol: 'tcp', tls: TLS } },
];

async function listen(server: Server): Promise<number> {
  server.on('connection', (socket) => socket.on('error', () => socket.destroy()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Starts a listener for each path, with backends that echo. Returns the ports. */
async function startPaths(threads: TestProxyThreads): Promise<number[]> {
  onTestFinished(() => threads.close());
  const http = createHttpServer({ keepAliveTimeout: 0 }, (request, response) => {
    request.pipe(response.writeHead(200, { 'content-length': request.headers['content-length'] }));
  });
  http.on('upgrade', (_request, socket) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n');
    socket.pipe(socket);
  });
  const backends = { http, raw: createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket)) };
  const pools = await Promise.all(
    Object.entries(backends).map(async ([name, server], slot) =>
      poolSpec(name, { backends: [backendSpec('b1', { port: await listen(server), slot })] }),
    ),
  );
  const ports = await freePorts(PATHS.length);
  const listeners = PATHS.map(({ listener, head }, at) =>
    listenerSpec(`l${at}`, { ...listener, port: ports[at]!, routes: [routeTo(head ? 'http' : 'raw')] }),
  );
  await threads.apply(routingSnapshot({ listeners, pools, certificates: [{ name: 'one', ...CERTIFICATE_ONE }] }));
  return ports;
}

let payloadsCount = 0;

/** Returns bytes that depend on both the payload and the position, so that foreign, lost and repeated ones all show. */
function taggedPayload(length: number): Buffer {
  const key = Buffer.alloc(16);
  key.writeUInt32BE(++payloadsCount);
  return createCipheriv('aes-128-ctr', key, Buffer.alloc(16)).update(Buffer.alloc(length));
}

interface Client {
  readonly socket: Socket;
  reset(): void;
  /** Sends a payload, and resolves once `awaitedBytes` of its echo have arrived intact. */
  echo(length: number, awaitedBytes?: number): Promise<void>;
}

function openClient({ listener, head }: Path, port: number): Client {
  const tcp = connect({ host: '127.0.0.1', port });
  const socket = listener.tls ? connectTls({ socket: tcp, rejectUnauthorized: false }) : tcp;
  onTestFinished(() => void socket.destroy());
  const echo = (length: number, awaitedBytes = length): Promise<void> =>
    new Promise((resolve, reject) => {
      const payload = taggedPayload(length);
      let isInHead = head !== undefined;
      let at = 0;
      const fail = (what: string): void => reject(new Error(`${listener.protocol}: ${what} at ${at} of ${length}`));
      socket.on('error', reject).on('close', () => fail('closed'));
      socket.on('data', (chunk: Buffer) => {
        const body = isInHead ? chunk.subarray(chunk.indexOf('\r\n\r\n') + 4) : chunk;
        if (isInHead && head === upgrade) socket.write(payload);
        isInHead = false;
        if (!body.equals(payload.subarray(at, at + body.length))) fail('wrong bytes');
        at += body.length;
        if (at >= awaitedBytes) resolve();
      });
      if (head === undefined) socket.end(payload);
      else socket.write(head(length));
      if (head === post) socket.write(payload);
    });
  const reset = (): void => {
    // Node.js cannot reset a socket that it has shut down. Closing it with unread data has the same effect.
    if (!socket.writableEnded) tcp.resetAndDestroy();
    socket.destroy();
  };
  return { socket, echo, reset };
}

/** Returns the process's sockets, pipes, and epoll and io_uring instances. */
function descriptors(): string[] {
  return readdirSync('/proc/self/fd').flatMap((fd) => {
    try {
      const target = readlinkSync(`/proc/self/fd/${fd}`);
      return target.startsWith('/') ? [] : [`${fd} ${target}`];
    } catch {
      // It was closed after the directory was read.
      return [];
    }
  });
}

test('each client receives exactly its own bytes while others stall, reset and reuse descriptors', async () => {
  const threads = startProxyThreads();
  const ports = await startPaths(threads);
  const random = seededRandom(TEST_SEED);
  const below = (limit: number): number => Math.floor(random() * limit);
  const stalled = await Promise.all(
    PATHS.map(async (path, at) => {
      const client = openClient(path, ports[at]!);
      const done = client.echo(STALLED_BYTES);
      await Promise.race([done, once(client.socket, 'data')]);
      client.socket.pause();
      return { client, done };
    }),
  );
  const churn = async (): Promise<void> => {
    for (let round = 0; round < rounds(12, 200); round++) {
      const at = below(PATHS.length);
      const length = SIZES_BYTES[below(SIZES_BYTES.length)]!;
      const client = openClient(PATHS[at]!, ports[at]!);
      await client.echo(length, random() < 0.5 ? length : below(length));
      client.reset();
    }
  };
  await Promise.all(Array.from({ length: CLIENTS_COUNT }, churn));
  for (const { client, done } of stalled) {
    client.socket.resume();
    await done;
    client.reset();
  }
  const open = new Int32Array(threads.memory.connections);
  await waitFor('the proxy to close all connections', () => Atomics.load(open, 0) === 0);
});

// Only Linux lists descriptors in /proc.
test.runIf(process.platform === 'linux')(
  'a terminated proxy thread leaves no descriptor and no listening socket',
  async () => {
    const before = new Set(descriptors());
    const threads = startProxyThreads({ ownWorkers: {} });
    const ports = await startPaths(threads);
    const clients = PATHS.map((path, at) => openClient(path, ports[at]!));
    await Promise.all(clients.map((client) => client.echo(400_000)));
    await threads.close();
    for (const port of ports) await expect(rawClient(port)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
    await waitFor('the clients to be disconnected', () => clients.every(({ socket }) => socket.destroyed));
    // The two backends are still listening.
    const left = (): string[] => descriptors().filter((entry) => !before.has(entry));
    await waitFor('the descriptors to be closed', () => left().length <= 2);
  },
);

test('a client receives the greeting of a backend that is given by host name and speaks first', async () => {
  const backend = await startStreamBackend('220 ready\r\n');
  const threads = startProxyThreads({ names: { 'mail.test': ['127.0.0.1'] } });
  onTestFinished(() => threads.close());
  const [port = 0] = await freePorts(1);
  const pools = [poolSpec('app', { backends: [backendSpec('b1', { host: 'mail.test', port: backend.port })] })];
  await threads.apply(routingSnapshot({ listeners: [listenerSpec('mail', { port, protocol: 'tcp' })], pools }));
  // The greeting then arrives before the thread sees that it is connected.
  threads.threads[0]!.stall({ turns: 20, ms: 5 });
  const client = await rawClient(port);
  onTestFinished(() => void client.socket.destroy());
  expect(await client.contains('\n')).toBe('220 ready\r\n');
  client.socket.end('QUIT');
  expect(await (await backend.peer()).toEnd()).toBe('QUIT');
});
