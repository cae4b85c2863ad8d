/** Tests that pooled connections are closed at their maximum age or when the backend's DNS record changes. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import { forgetNames, resolveName, waitFor } from '@flotilla/shared/testing';
import { afterEach, expect, test } from 'vitest';
import { NAME_REFRESH_MS } from '../limits.ts';
import { startProxy } from '../testing/http-fixture.ts';
import { rawRequest } from '../testing/raw-tcp.ts';
import { backendSpec } from '../testing/snapshots.ts';

const GET = 'GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n';
const cleanups: (() => unknown)[] = [];
afterEach(() => {
  forgetNames();
  for (const close of cleanups.splice(0)) close();
});

/** Starts a backend that responds with its address and the number of connections it has accepted. */
async function start(protocol: 'http1' | 'h2c', host: string, port = 0): Promise<number> {
  let connections = 0;
  const server: Server =
    protocol === 'http1'
      ? createServer((_request, response) => response.end(`${host} ${connections}`))
      : createHttp2Server((_request, response) => response.end(`${host} ${connections}`));
  server.on('connection', () => connections++);
  server.listen(port, host);
  await once(server, 'listening');
  cleanups.push(() => server.close());
  return (server.address() as AddressInfo).port;
}

test.each(['http1', 'h2c'] as const)(
  "%s: moves traffic to the new address when the backend's DNS record changes",
  async (protocol) => {
    const port = await start(protocol, '127.0.0.11');
    await start(protocol, '127.0.0.12', port);
    resolveName('app.test', ['127.0.0.11']);
    const pool = { backends: [backendSpec('b1', { host: 'app.test', port })] };
    const proxy = await startProxy([], { pool, upstream: { protocol, keepAliveMs: 3_600_000 } });
    const send = async (): Promise<string | undefined> =>
      /127\.0\.0\.\d+ \d+/.exec(await rawRequest(proxy.port, GET))?.[0];
    expect([await send(), await send()]).toEqual(['127.0.0.11 1', '127.0.0.11 1']);
    // Adding a second address must not close the existing connection.
    resolveName('app.test', ['127.0.0.11', '127.0.0.13']);
    proxy.aheadMs += NAME_REFRESH_MS;
    await waitFor('the clock to advance', () => proxy.timers.nowMs > proxy.nowMs() + proxy.aheadMs - 1_000);
    expect(await send()).toBe('127.0.0.11 1');
    resolveName('app.test', ['127.0.0.12']);
    await waitFor('the other address', async () => {
      proxy.aheadMs += NAME_REFRESH_MS;
      return (await send()) === '127.0.0.12 1';
    });
  },
);

test.each(['http1', 'h2c'] as const)('%s: replaces a connection after maxConnectionAgeMs', async (protocol) => {
  const port = await start(protocol, '127.0.0.1');
  const upstream = { protocol, keepAliveMs: 3_600_000, maxConnectionAgeMs: 600_000 };
  const proxy = await startProxy([port], { upstream });
  const send = async (): Promise<string | undefined> =>
    /127\.0\.0\.\d+ \d+/.exec(await rawRequest(proxy.port, GET))?.[0];
  expect([await send(), await send()]).toEqual(['127.0.0.1 1', '127.0.0.1 1']);
  proxy.aheadMs += 600_000;
  await waitFor('a second connection', async () => (await send()) === '127.0.0.1 2');
});

test('uses the addresses of a name in turn with rotateAddresses, and skips one that refuses', async () => {
  const port = await start('http1', '127.0.0.11');
  await start('http1', '127.0.0.12', port);
  resolveName('app.test', ['127.0.0.11', '127.0.0.12', '127.0.0.13']);
  const pool = { backends: [backendSpec('b1', { host: 'app.test', port })] };
  const proxy = await startProxy([], { pool, upstream: { rotateAddresses: true } });
  // A client's first POST does not take a connection that was never reused, so each of these opens one.
  const post = GET.replace('GET', 'POST');
  const responses = await Promise.all([1, 2, 3].map(() => rawRequest(proxy.port, post)));
  const hosts = responses.map((response) => /127\.0\.0\.\d+/.exec(response)?.[0] ?? response);
  expect(hosts.toSorted()).toEqual(['127.0.0.11', '127.0.0.11', '127.0.0.12']);
});
