/** Tests the `concurrency-limit` filter. */
import type { ServerResponse } from 'node:http';
import { connect } from 'node:net';
import { allocateClientCounts, ClientCounts } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { PROTOCOLS, send, startApp, startConfiguredProxy } from '../../testing/configured-proxy.ts';

test.each(PROTOCOLS)('counts the %s requests of a client on all routes until they end', async (protocol) => {
  const held: ServerResponse[] = [];
  const app = await startApp(({ url }, response) => void (url === '/slow' ? held.push(response) : response.end()));
  const filters = [{ type: 'concurrency-limit', name: 'shop', requests: 2 } as const];
  const routes = [
    { match: { path: '/slow' }, pool: 'app', filters },
    { pool: 'app', filters },
  ];
  const { port } = await startConfiguredProxy({ routes, trustedProxies: ['127.0.0.1'] }, { pools: { app: app.port } });
  const statusOf = async (headers = {}) => (await send(port, '/', { protocol, headers })).status;
  const slow = send(port, '/slow', { protocol });
  await waitFor('the first request', () => held.length === 1);
  const abandoned = connect(port, '127.0.0.1');
  abandoned.write('GET /slow HTTP/1.1\r\nHost: a\r\n\r\n');
  await waitFor('the second request', () => held.length === 2);
  expect([await statusOf(), await statusOf(), await statusOf({ 'x-forwarded-for': '10.0.0.9' })]).toEqual([
    429, 429, 200,
  ]);

  abandoned.resetAndDestroy();
  await waitFor('the reset to free a place', async () => (await statusOf()) === 200);
  held[0]?.end();
  expect((await slow).status).toBe(200);
});

test.each([{}, { scope: 'thread' }] as const)(
  'with %o, refuses a client at its limit on another thread',
  async (scope) => {
    const held: ServerResponse[] = [];
    const app = await startApp(({ url }, response) => void (url === '/slow' ? held.push(response) : response.end()));
    const filters = [{ type: 'concurrency-limit', name: 'shop', requests: 1, ...scope } as const];
    const memory = allocateClientCounts(2);
    const start = (threadId: number) =>
      startConfiguredProxy(
        { routes: [{ pool: 'app', filters }] },
        { pools: { app: app.port }, context: { clientCounts: new ClientCounts(threadId, memory) } },
      );
    const [first, second] = [await start(0), await start(1)];
    const slow = send(first.port, '/slow');
    await waitFor('the first request', () => held.length === 1);
    expect((await send(second.port, '/')).status).toBe(429);
    held[0]?.end();
    await slow;
    await waitFor('a free slot', async () => (await send(second.port, '/')).status === 200);
  },
);
