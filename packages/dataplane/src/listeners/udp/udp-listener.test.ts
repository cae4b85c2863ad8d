/** Tests UDP sessions on a real proxy thread: dual-stack clients, unreachable backends and session limits. */
import { createSocket } from 'node:dgram';
import type { Socket } from 'node:dgram';
import { once } from 'node:events';
import { freePorts, skipWithout, waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, test } from 'vitest';
import type { BackendSpec, ListenerSpec } from '@flotilla/shared';
import { startProxyThreads } from '../../testing/proxy-threads.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../../testing/snapshots.ts';

/** Sessions start with a timeout that never expires during a test, even on a stalled machine. */
const LONG_IDLE_MS = 600_000;
const SHORT_IDLE_MS = 100;

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

async function echo(): Promise<number> {
  const socket = createSocket('udp4');
  socket.on('message', (message, from) => socket.send(message, from.port, from.address));
  socket.bind(0, '127.0.0.1');
  await once(socket, 'listening');
  cleanups.push(() => socket.close());
  return socket.address().port;
}

async function start(backends: readonly BackendSpec[], bindAddress: string, listener: Partial<ListenerSpec> = {}) {
  const names = { 'app.test': ['::1'], 'pair.test': ['127.0.0.2', '127.0.0.1'] };
  const threads = startProxyThreads({ bindAddress, names });
  cleanups.push(() => threads.close());
  const [thread] = threads.threads;
  if (thread === undefined) throw new Error('no thread');
  const lines = thread.collectAccessLog();
  const [port = 0] = await freePorts(1);
  let index = 0;
  /** Changes the idle timeout. Each session adopts it with its next datagram. */
  const setIdleMs = (udpIdleMs: number): Promise<void> => {
    const timeouts = { headerMs: 100, idleMs: 100, requestMs: 100, tunnelMs: 100, udpIdleMs };
    const spec = { port, protocol: 'udp', timeouts, accessLog: { sampleRatio: 1 }, routes: [routeTo('app')] } as const;
    const listeners = [listenerSpec('udp', { ...spec, ...listener })];
    return threads.apply(routingSnapshot({ index: ++index, listeners, pools: [poolSpec('app', { backends })] }));
  };
  await setIdleMs(LONG_IDLE_MS);
  return { port, lines, thread, memory: threads.memory, setIdleMs };
}

function client(): Socket {
  const socket = createSocket('udp4');
  cleanups.push(() => socket.close());
  return socket;
}

test('gives each UDP client a session with one backend, and expires it when idle', async () => {
  const backend = async (name: string): Promise<number> => {
    const socket = createSocket('udp4');
    socket.on('message', (message, connectFrom) =>
      socket.send(`${name}:${message.toString()}`, connectFrom.port, connectFrom.address),
    );
    socket.bind(0, '127.0.0.1');
    await once(socket, 'listening');
    cleanups.push(() => socket.close());
    return socket.address().port;
  };
  const ports = [await backend('one'), await backend('two')];
  const backends = ports.map((backendPort, slot) => backendSpec(`b${slot + 1}`, { port: backendPort, slot }));
  const { port, lines, thread, memory, setIdleMs } = await start(backends, '127.0.0.1');
  const firstClient = client();
  const send = async (text: string): Promise<string> => {
    firstClient.send(text, port, '127.0.0.1');
    const [reply] = (await once(firstClient, 'message')) as [Buffer];
    return reply.toString();
  };
  const first = await send('a');
  expect(await send('b')).toBe(`${first.slice(0, 3)}:b`);
  expect((await thread.stats()).connections).toEqual([['udp', 1]]);
  await setIdleMs(SHORT_IDLE_MS);
  firstClient.send('c', port, '127.0.0.1');
  await waitFor('the session to end', async () => (await thread.stats()).connections[0]?.[1] === 0);
  expect(new Int32Array(memory.inFlight).slice(0, 2)).toEqual(new Int32Array([0, 0]));
  await waitFor('the log entry', () => lines.length > 0);
  expect(lines).toEqual([
    expect.objectContaining({
      protocol: 'udp',
      client: '127.0.0.1',
      backend: expect.stringMatching(/^b[12]$/),
      bytesIn: 3,
    }),
  ]);
  // Two clients at the same address get two sessions, so two more log lines.
  for (const sender of [firstClient, client()]) sender.send('d', port, '127.0.0.1');
  await waitFor('a log line for each client', () => lines.length === 3);
  expect(new Set(lines.slice(1).map((line) => line['backend']))).toEqual(new Set(['b1', 'b2']));
});

test('logs an IPv4 client of a dual-stack socket with its IPv4 address', async (context) => {
  skipWithout(context, 'IPv6');
  const { port, lines, setIdleMs } = await start([backendSpec('b1', { port: await echo() })], '::');
  const socket = client();
  socket.send('ping', port, '127.0.0.1');
  await once(socket, 'message');
  await setIdleMs(SHORT_IDLE_MS);
  socket.send('ping', port, '127.0.0.1');
  await waitFor('the log entry', () => lines.length > 0);
  expect(lines.map((line) => line['client'])).toEqual(['127.0.0.1']);
});

test('reaches a backend whose host name has only an IPv6 address', async (context) => {
  skipWithout(context, 'IPv6');
  const backend = createSocket('udp6');
  cleanups.push(() => backend.close());
  backend.on('message', (message, from) => backend.send(message, from.port, from.address));
  backend.bind(0, '::1');
  await once(backend, 'listening');
  const { port } = await start([backendSpec('b1', { host: 'app.test', port: backend.address().port })], '127.0.0.1');
  const socket = client();
  socket.send('ping', port, '127.0.0.1');
  expect(String((await once(socket, 'message'))[0])).toBe('ping');
});

test("uses the next address of a backend's name if the first is unreachable", async () => {
  const { port } = await start([backendSpec('b1', { host: 'pair.test', port: await echo() })], '127.0.0.1');
  const socket = client();
  const replies: string[] = [];
  socket.on('message', (reply) => replies.push(String(reply)));
  await waitFor('a reply', () => {
    socket.send('ping', port, '127.0.0.1');
    return replies.length > 0;
  });
  const another = client();
  another.send('only once', port, '127.0.0.1');
  expect(String((await once(another, 'message'))[0])).toBe('only once');
});

test('sends the next datagram to another backend if a host name does not resolve', async () => {
  const unresolvable = backendSpec('b1', { host: 'no-such-host.invalid', slot: 0 });
  const backends = [unresolvable, backendSpec('b2', { port: await echo(), slot: 1 })];
  const { port, thread, setIdleMs } = await start(backends, '127.0.0.1');
  const sockets = [client(), client(), client(), client()];
  const replied = new Set<Socket>();
  for (const socket of sockets) socket.on('message', () => replied.add(socket));
  await waitFor('a reply to every client', () => {
    for (const socket of sockets) if (!replied.has(socket)) socket.send('ping', port, '127.0.0.1');
    return replied.size === sockets.length;
  });
  await setIdleMs(SHORT_IDLE_MS);
  for (const socket of sockets) socket.send('ping', port, '127.0.0.1');
  await waitFor('the sessions to end', async () => (await thread.stats()).connections[0]?.[1] === 0);
});

test('limits the sessions per client and admits a new one after another expires', async () => {
  const limits = { maxConnectionsPerClient: 2 };
  const { port, thread, setIdleMs } = await start([backendSpec('b1', { port: await echo() })], '127.0.0.1', limits);
  const sockets = [client(), client(), client()];
  const replied = new Set<Socket>();
  for (const socket of sockets) {
    socket.on('message', () => replied.add(socket));
    socket.send('ping', port, '127.0.0.1');
  }
  const reasons = async () => (await thread.stats()).errors.map(([, reason]) => reason);
  await waitFor('a refusal', async () => (await reasons()).includes('max-connections-per-client'));
  await waitFor('both replies', () => replied.size === 2);
  const [refused] = sockets.filter((socket) => !replied.has(socket));
  await setIdleMs(SHORT_IDLE_MS);
  for (const socket of replied) socket.send('ping', port, '127.0.0.1');
  await waitFor('a reply after the other sessions expire', () => {
    refused?.send('ping', port, '127.0.0.1');
    return replied.size === 3;
  });
});
