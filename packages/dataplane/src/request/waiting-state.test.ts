/** Tests that a request that has waited goes only to a backend that is still in service. */
import { once } from 'node:events';
import { request } from 'node:http';
import { expect, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { configuredSnapshot, send, startApp, startConfiguredProxy } from '../testing/configured-proxy.ts';
import { fixtureSnapshot, startProxy } from '../testing/http-fixture.ts';
import { backendSpec, poolSpec } from '../testing/snapshots.ts';

const { listeners: AUTH_LISTENERS } = configuredSnapshot(
  { routes: [{ respond: {}, filters: [{ type: 'forward-auth', pool: 'app', path: '/' }] }] },
  { pools: { app: 1 } },
);

test.each([
  { change: 'removal', isSubrequest: false },
  { change: 'maintenance', isSubrequest: false },
  { change: 'removal', isSubrequest: true },
])('moves a request out of the queue of a backend that leaves service: %j', async ({ change, isSubrequest }) => {
  const [previous, next] = [await startApp(), await startApp()];
  const pool = { algorithm: 'maglev' as const, retry: { ...poolSpec('app').retry, attempts: 0 } };
  const snapshot = isSubrequest ? { listeners: AUTH_LISTENERS } : {};
  const options = { pool, snapshot, upstream: { maxConnections: 1, queueTimeoutMs: 50_000 } };
  const proxy = await startProxy([previous.port], options);
  const { runtime } = proxy.backend('app', 'b1');
  runtime.begin();
  const response = send(proxy.port, '/', isSubrequest ? {} : { method: 'POST', body: Buffer.alloc(200_000) });
  await waitFor('the request to be queued', () => runtime.upstream !== null);
  const backends = [backendSpec('b2', { port: next.port, slot: 1 })];
  if (change === 'maintenance') backends.push(backendSpec('b1', { port: previous.port, slot: 0, state: change }));
  proxy.replace(fixtureSnapshot([], { ...options, pool: { ...pool, backends } }));
  runtime.end();
  expect([(await response).status, previous.seen.length, next.seen.length]).toEqual([200, 0, 1]);
});

test.each([
  { changes: {}, status: 200 },
  { changes: { name: 'green', timeouts: { requestMs: 50_000 } }, status: 200 },
  { changes: { filters: [{ type: 'deny' as const }] }, status: 503 },
])('does not send a buffered upload to a pool that was deleted meanwhile: %j', async ({ changes, status }) => {
  const [blue, green] = [await startApp(), await startApp()];
  const buffering = { request: true };
  const proxy = await startConfiguredProxy({ routes: [{ pool: 'blue', buffering }] }, { pools: { blue: blue.port } });
  const headers = { expect: '100-continue' };
  const upload = request({ host: '127.0.0.1', port: proxy.port, method: 'POST', headers, agent: false });
  await once(upload, 'continue');
  const routes = [{ pool: 'green', buffering, ...changes }];
  proxy.replace(configuredSnapshot({ routes }, { pools: { green: green.port } }));
  const [response] = await once(upload.end('body'), 'response');
  expect([response.resume().statusCode, blue.seen.length]).toEqual([status, 0]);
});

test('completes a queued authentication and the next one if all pools are renamed meanwhile', async () => {
  const [app, auth, removed] = [await startApp(), await startApp(), await startApp()];
  const snapshot = (version: number, secondPort: number) => {
    const names = [`first${version}`, `second${version}`] as const;
    const filters = names.map((pool) => ({ type: 'forward-auth' as const, pool, path: '/', timeoutMs: 30_000 }));
    const { pools, ...rest } = configuredSnapshot(
      { routes: [{ pool: `app${version}`, filters }] },
      { pools: { [`app${version}`]: app.port, [names[0]]: auth.port, [names[1]]: secondPort } },
    );
    const upstream = { ...poolSpec('app').upstream, maxConnections: 1, queueTimeoutMs: 50_000 };
    return { ...rest, pools: pools.map((pool) => ({ ...pool, upstream })) };
  };
  const proxy = await startConfiguredProxy({ routes: [{ respond: {} }] });
  proxy.replace(snapshot(1, removed.port));
  const { runtime } = proxy.backend('first1', 'first11');
  runtime.begin();
  const response = send(proxy.port, '/');
  await waitFor('the check to be queued', () => runtime.waiting.queue !== null);
  proxy.replace(snapshot(1, auth.port));
  proxy.replace(snapshot(2, auth.port));
  runtime.end();
  expect([(await response).status, app.seen.length, auth.seen.length, removed.seen.length]).toEqual([200, 1, 2, 0]);
});

test('serves the first request of a removed listener from the last backends of its deleted pools', async () => {
  const [last, removed] = [await startApp(), await startApp()];
  const filters = [{ type: 'forward-auth' as const, pool: 'app', path: '/' }];
  const listener = { filters, routes: [{ pool: 'app', filters }] };
  const proxy = await startConfiguredProxy(listener, { pools: { app: removed.port } });
  const snapshot = { ...configuredSnapshot(listener, { pools: { app: last.port } }), listeners: [] };
  proxy.replace(snapshot);
  proxy.replace({ ...snapshot, pools: [] });
  expect([(await send(proxy.port, '/')).status, last.seen.length, removed.seen.length]).toEqual([200, 3, 0]);
});
