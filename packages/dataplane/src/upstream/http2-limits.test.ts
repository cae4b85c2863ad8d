/** Tests HTTP/2 backends that temporarily allow no streams, and the limit on PINGs that gRPC servers enforce. */
import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { Http2Server, ServerHttp2Session } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, test } from 'vitest';
import { startProxy } from '../testing/http-fixture.ts';
import { rawClient, rawRequest } from '../testing/raw-tcp.ts';
import { fileBudget } from '../wire/file-budget.ts';

const GET = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';
const cleanups: (() => unknown)[] = [];
afterEach(() => {
  for (const close of cleanups.splice(0)) close();
});

interface Backend {
  readonly port: number;
  readonly sessions: ServerHttp2Session[];
  pings: number;
}

async function start(server: Http2Server): Promise<Backend> {
  const sessions: ServerHttp2Session[] = [];
  server.on('session', (session) => {
    sessions.push(session);
    session.on('error', () => {});
    session.on('ping', () => backend.pings++);
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  cleanups.push(() => {
    for (const session of sessions) session.destroy();
    server.close();
  });
  const backend = { port: (server.address() as AddressInfo).port, sessions, pings: 0 };
  return backend;
}

test('waits on one connection while the backend allows no streams', async () => {
  const limitedServer = createServer({ settings: { maxConcurrentStreams: 0 } }, (_request, response) =>
    response.end('ok'),
  );
  const backend = await start(limitedServer);
  const { port } = await startProxy([backend.port], { upstream: { protocol: 'h2c', connectTimeoutMs: 20_000 } });
  const responses = Promise.all([1, 2, 3, 4].map(() => rawRequest(port, GET)));
  const [session] = await waitFor('a connection', () => (backend.sessions.length > 0 ? backend.sessions : null));
  await new Promise<void>((resolve) => void session?.ping(() => resolve()));
  session?.settings({ maxConcurrentStreams: 10 });
  for (const response of await responses) expect(response).toMatch(/^HTTP\/1\.1 200 /);
  expect(backend.sessions).toHaveLength(1);
});

test('times out all requests on one connection if the backend never allows a stream', async () => {
  const backend = await start(createServer({ settings: { maxConcurrentStreams: 0 } }));
  const retry = { attempts: 0, on: [], budgetRatio: 0, budgetMinCount: 0 };
  const upstream = { protocol: 'h2c', connectTimeoutMs: 200 } as const;
  const { port } = await startProxy([backend.port], { upstream, pool: { retry } });
  for (const response of await Promise.all([1, 2, 3, 4].map(() => rawRequest(port, GET))))
    expect(response).toMatch(/^HTTP\/1\.1 504 [^]*upstream-connect-timeout/);
  expect(backend.sessions).toHaveLength(1);
});

test('sends at most one PING between responses, however many requests are canceled', async () => {
  let requests = 0;
  const backend = await start(createServer(() => requests++));
  const proxy = await startProxy([backend.port], { upstream: { protocol: 'h2c' } });
  for (const round of [1, 2, 3, 4]) {
    const client = await rawClient(proxy.port);
    client.send(GET);
    await waitFor('the request', () => requests === round);
    const before = proxy.timers.nowMs;
    proxy.aheadMs += 1_500;
    await waitFor('the clock to advance', () => proxy.timers.nowMs > before + 1_500);
    client.socket.resetAndDestroy();
    await waitFor('the request to end', () => proxy.backend('app', 'b1').runtime.inFlight() === 0);
  }
  // On each connection, the first canceled request triggers a PING and the second one closes the connection.
  await waitFor('a PING on each connection', () => backend.pings === 2);
  expect(backend.sessions).toHaveLength(2);
});

test('closes an idle connection when file descriptors run short', async () => {
  const backend = await start(createServer((_request, response) => response.end('ok')));
  const { port } = await startProxy([backend.port], { upstream: { protocol: 'h2c' } });
  await rawRequest(port, GET);
  // A descriptor that is at the limit shows that none are left.
  while (fileBudget.admitsClient(fileBudget.limit));
  await waitFor('the close', () => backend.sessions.every(({ closed, destroyed }) => closed || destroyed));
  expect(await rawRequest(port, GET)).toMatch(/^HTTP\/1.1 200/);
  expect(backend.sessions).toHaveLength(2);
});
