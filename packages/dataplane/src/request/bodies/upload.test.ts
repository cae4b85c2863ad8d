/** Tests that a request body and its response end independently, in each pair of HTTP versions. */
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import type { Duplex, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import type { ListenerInput } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { CONCURRENT_STREAMS_MAX_COUNT } from '../../http2/limits.ts';
import { configuredSnapshot, startApp } from '../../testing/configured-proxy.ts';
import { CLOSE, get, startFixture } from '../../testing/http-fixture.ts';
import { Http2Backend, http2Client } from '../../testing/http2-peers.ts';
import { InProcessProxy } from '../../testing/in-process-proxy.ts';
import { startProxyThreads } from '../../testing/proxy-threads.ts';
import { rawClient } from '../../testing/raw-tcp.ts';
import { scripted, startScripted } from '../../testing/scripted-filters.ts';

type RouteInput = NonNullable<ListenerInput['routes']>[number];

/** More than the buffers between a proxy and a backend hold. */
const LARGE = Buffer.alloc(8_000_000, '#');
const PAGE = 'p'.repeat(2_000);
const ACCEPTED = 'HTTP/1.1 202 Accepted\r\nContent-Length: 2\r\n\r\nok';
const POST = 'POST / HTTP/1.1\r\nHost: a\r\n';
const LENGTH = 'Content-Length: 4\r\n';
const until = (what: string, condition: () => boolean) => waitFor(what, condition, { everyMs: 2 });
const inFlight = (proxy: InProcessProxy, id = 'app1') => proxy.backend('app', id).runtime.inFlight();

/** Starts a backend that responds to a head at once, and reads the body only when `read` is called. */
async function startEarlyBackend(version: number, status = 202) {
  const { promise, resolve } = Promise.withResolvers<Duplex>();
  let bytes = 0;
  async function read(expectedBytes: number): Promise<void> {
    (await promise).on('data', (data: Buffer) => (bytes += data.length)).resume();
    await until('the whole body', () => bytes === expectedBytes);
  }
  if (version === 2) {
    const backend = await Http2Backend.start((stream) => {
      resolve(stream.pause());
      stream.respond({ ':status': status, 'content-type': 'text/plain' });
      stream.end(PAGE);
    });
    onTestFinished(() => backend.close());
    return { port: backend.port, read };
  }
  const server = createServer((socket) => {
    socket
      .on('error', () => {})
      .once('data', (data) => {
        bytes = data.length - data.indexOf('\r\n\r\n') - 4;
        resolve(socket.pause());
        socket.write(`HTTP/1.1 ${status} Early\r\nContent-Type: text/plain\r\nContent-Length: 2000\r\n\r\n${PAGE}`);
      });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    void promise.then((socket) => socket.destroy());
    server.close();
  });
  return { port: (server.address() as AddressInfo).port, read };
}

/** `version` applies to the pool `app`. */
async function startProxy(version: number, pools: Record<string, number>, route: Partial<RouteInput>) {
  const snapshot = configuredSnapshot({ routes: [{ pool: 'app', ...route }] }, { pools });
  const protocol = version === 2 ? 'h2c' : 'http1';
  const proxy = new InProcessProxy({
    ...snapshot,
    pools: snapshot.pools.map((pool) =>
      pool.name === 'app' ? { ...pool, upstream: { ...pool.upstream, protocol } } : pool,
    ),
  });
  await proxy.listen();
  onTestFinished(() => proxy.close());
  return proxy;
}

/** Sends a head. `status` resolves when the response is complete. */
async function post(version: number, port: number, bytes = LARGE.length) {
  const headers = { 'content-length': bytes, 'accept-encoding': 'gzip' };
  if (version === 2) {
    const session = await http2Client(port);
    onTestFinished(() => session.destroy());
    const stream = session.request({ ':method': 'POST', ...headers }).on('error', () => {});
    const status = Promise.all([once(stream, 'response'), once(stream.resume(), 'end')]).then(
      ([[head]]) => head[':status'],
    );
    return { body: stream as Writable, status, leave: () => session.destroy() };
  }
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  const outgoing = request({ host: '127.0.0.1', port, method: 'POST', headers, agent }).on('error', () => {});
  outgoing.flushHeaders();
  const status = once(outgoing, 'response').then(([response]) => buffer(response).then(() => response.statusCode));
  return { body: outgoing as Writable, status, leave: () => agent.destroy() };
}

describe.each([
  [1, 1],
  [1, 2],
  [2, 1],
  [2, 2],
])('HTTP/%i client, HTTP/%i backend', (clientVersion, backendVersion) => {
  async function start(route: Partial<RouteInput>, status = 202, bytes = LARGE.length) {
    const backend = await startEarlyBackend(backendVersion, status);
    const proxy = await startProxy(backendVersion, { app: backend.port }, route);
    return { backend, proxy, client: await post(clientVersion, proxy.port, bytes) };
  }

  test.each<[string, Partial<RouteInput>, number]>([
    ['plain', {}, LARGE.length],
    ['compressed', { filters: [{ type: 'compress' }] }, 100_000],
  ])('delivers a body that follows a %s response', async (_, route, bytes) => {
    const { backend, proxy, client } = await start(route, 202, bytes);
    expect([await client.status, inFlight(proxy)]).toEqual([202, 1]);
    client.body.end(LARGE.subarray(0, bytes));
    await backend.read(bytes);
    await until('the end of the request', () => inFlight(proxy) === 0);
  });

  test('delivers a buffered body after the client has left with its response', async () => {
    const { backend, proxy, client } = await start({ buffering: { request: true, response: true } });
    client.body.end(LARGE);
    expect(await client.status).toBe(202);
    client.leave();
    await backend.read(LARGE.length);
    await until('the end of the request', () => inFlight(proxy) === 0);
  });

  test.each(['leaves', 'stalls'])('frees the backend if the client %s within its body', async (way) => {
    const { proxy, client } = await start(way === 'stalls' ? { timeouts: { uploadMs: 50 } } : {});
    await client.status;
    if (way === 'leaves') client.leave();
    await until('the end of the request', () => inFlight(proxy) === 0);
  });
});

test('delivers a refusal to a client that reads only after sending, although the backend never reads', async () => {
  await Promise.all(
    [1, 2].map(async (version) => {
      const proxy = await startProxy(version, { app: (await startEarlyBackend(version, 413)).port }, {});
      const client = await rawClient(proxy.port);
      client.socket.pause().write(`${POST}Content-Length: ${3 * LARGE.length}\r\n\r\n`);
      await new Promise((resolve) => client.socket.write(Buffer.concat([LARGE, LARGE, LARGE]), resolve));
      client.socket.resume();
      expect(await client.contains(PAGE)).toMatch(/^HTTP\/1\.1 413 /);
      await until('the end of the request', () => inFlight(proxy) === 0);
    }),
  );
});

test('delivers an accepted body although a filter replaces the response', async () => {
  const backend = await startEarlyBackend(1);
  const filters = [scripted({ onResponse: (_, response) => response.replace({ status: 200, body: 'thanks' }) })];
  const { port, proxy } = await startScripted({ filters }, undefined, { app: backend.port });
  const client = await post(1, port, 4);
  expect(await client.status).toBe(200);
  client.body.end('body');
  await backend.read(4);
  await until('the end of the request', () => inFlight(proxy) === 0);
});

test('delivers the whole copy to a mirror that responds early', async () => {
  const [mirror, main] = [await startEarlyBackend(2), await startApp()];
  const proxy = await startProxy(
    2,
    { app: mirror.port, main: main.port },
    { pool: 'main', filters: [{ type: 'mirror', pool: 'app', includeBody: true, maxBodyBytes: 500_000 }] },
  );
  const client = await post(1, proxy.port, 500_000);
  client.body.end(LARGE.subarray(0, 500_000));
  await Promise.all([client.status, mirror.read(500_000)]);
  await until('the end of the copy', () => inFlight(proxy) === 0);
});

test('does not report a drain as complete while a backend has yet to read the body of a client that left', async () => {
  const [backend, [port = 0]] = [await startEarlyBackend(1), await freePorts(1)];
  const threads = startProxyThreads({ count: 1 });
  onTestFinished(() => threads.close());
  const routes = [{ pool: 'app', buffering: { request: true } }];
  await threads.apply(configuredSnapshot({ port, routes }, { pools: { app: backend.port } }));
  const client = await post(2, port);
  client.body.end(LARGE);
  await client.status;
  client.leave();
  const thread = threads.threads[0]!;
  thread.send({ type: 'drain', draining: true, deadlineMs: 200 });
  expect(await waitFor('the deadline', () => thread.of('drained')[0])).toMatchObject({ connections: 1 });
  thread.send({ type: 'drain', draining: true, deadlineMs: 60_000 });
  await backend.read(LARGE.length);
  expect(await waitFor('the drain', () => thread.of('drained')[1])).toMatchObject({ connections: 0 });
});

test('defers the requests of an HTTP/2 client while too many of its accepted bodies are unread', async () => {
  const unread: Duplex[] = [];
  const backend = await Http2Backend.start((stream) => {
    unread.push(stream.pause());
    stream.respond({ ':status': 202 });
    stream.end('ok');
  });
  onTestFinished(() => backend.close());
  const proxy = await startProxy(2, { app: backend.port }, {});
  const session = await http2Client(proxy.port);
  onTestFinished(() => session.destroy());
  const body = LARGE.subarray(0, 80_000);
  const open = () => session.request({ ':method': 'POST' }).resume();
  for (let count = 0; count < CONCURRENT_STREAMS_MAX_COUNT; count++) await once(open().end(body), 'close');
  const last = open();
  const closed = once(last, 'close');
  await new Promise((resolve) => last.write(body, resolve));
  await new Promise((resolve) => session.ping(resolve));
  expect(inFlight(proxy)).toBe(CONCURRENT_STREAMS_MAX_COUNT);
  last.end();
  unread[0]!.resume();
  await closed;
  expect((await buffer(unread[CONCURRENT_STREAMS_MAX_COUNT]!)).length).toBe(body.length);
});

describe('HTTP/1 connections', () => {
  async function start(head: string) {
    const { backend, proxy, port } = await startFixture((_, { received }) =>
      received.startsWith('GET') ? ACCEPTED : null,
    );
    const client = await rawClient(port);
    client.send(`${head}\r\n`);
    const peer = await backend.peer();
    await peer.contains('\r\n\r\n');
    return { proxy, client, peer };
  }

  test.each([
    { name: 'trailers', head: `${POST}Transfer-Encoding: chunked\r\n`, body: '1\r\na\r\n0\r\nX-Sum: 1\r\n\r\n' },
    { name: 'Connection: close from the client', head: POST + LENGTH + CLOSE, closes: true },
    { name: 'Connection: close from the backend', reply: ACCEPTED.replace('\r\n', `\r\n${CLOSE}`) },
    { name: 'a backend that half-closes', fin: true },
    {
      name: 'HTTP/1.0',
      head: `POST / HTTP/1.0\r\n${LENGTH}`,
      reply: 'HTTP/1.0 202 OK\r\n\r\nok',
      fin: true,
      closes: true,
    },
    {
      name: '100 Continue',
      head: `${POST}${LENGTH}Expect: 100-continue\r\n`,
      reply: `HTTP/1.1 100 Continue\r\n\r\n${ACCEPTED}`,
    },
    { name: 'an ignored Expect', head: `${POST}${LENGTH}Expect: 100-continue\r\n`, closes: true },
  ])(
    'delivers a late body with $name',
    async ({ head = POST + LENGTH, body = 'body', reply = ACCEPTED, fin, closes = false }) => {
      const { client, peer } = await start(head);
      peer.send(reply);
      if (fin) peer.socket.end();
      expect((await client.contains('\r\nok')).includes(CLOSE)).toBe(closes);
      client.send(body + get());
      expect((await peer.toEnd()).slice(-body.length)).toBe(body);
      expect((await client.toEnd()).match(/ 202 /g)).toHaveLength(closes ? 1 : 2);
    },
  );

  test('skips the body and serves the next request if the backend resets after its response', async () => {
    const { proxy, client, peer } = await start(POST + LENGTH);
    peer.send(ACCEPTED);
    await client.contains('\r\nok');
    peer.socket.resetAndDestroy();
    await until('the reset', () => inFlight(proxy, 'b1') === 0);
    client.send(`body${get()}`);
    expect((await client.toEnd()).match(/ 202 /g)).toHaveLength(2);
  });

  test('closes a draining connection only after the body', async () => {
    const { proxy, client, peer } = await start(POST + LENGTH);
    for (const connection of proxy.connections) connection.close();
    peer.send(ACCEPTED);
    expect(await client.contains('\r\nok')).not.toContain(CLOSE);
    client.send('body');
    await Promise.all([peer.contains('\r\nbody'), client.toEnd()]);
  });
});
