/** Tests that outlier detection covers authentication servers and mirrors. */
import { expect, test } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { configuredSnapshot, filterEvents, send, startApp } from '../../testing/configured-proxy.ts';
import { startProxy } from '../../testing/http-fixture.ts';

test('reports an authentication server as an outlier after consecutive failures, but not for its refusals', async () => {
  const statuses = [500, 401, 500];
  const server = await startApp((_, response) => {
    const status = statuses.shift();
    if (status === undefined) response.destroy();
    else response.writeHead(status).end();
  });
  const { listeners } = configuredSnapshot(
    { routes: [{ respond: {}, filters: [{ type: 'forward-auth', pool: 'app', path: '/' }] }] },
    { pools: { app: server.port } },
  );
  const outlier = { consecutiveErrors: 2, baseEjectionMs: 1, maxEjectedRatio: 1 };
  const proxy = await startProxy([server.port], { pool: { outlier }, snapshot: { listeners } });
  for (const expected of [0, 0, 0, 1]) {
    await send(proxy.port, '/');
    expect(proxy.outliers).toHaveLength(expected);
  }
});

const OUTLIER = { consecutiveErrors: 1, baseEjectionMs: 1, maxEjectedRatio: 1 };

test.each([0, 1])("counts a filter's timeout only if the pool's has passed too: %i ms", async (responseTimeoutMs) => {
  const server = await startApp(() => {});
  const { listeners } = configuredSnapshot(
    { routes: [{ respond: {}, filters: [{ type: 'forward-auth', pool: 'app', path: '/', timeoutMs: 200 }] }] },
    { pools: { app: server.port } },
  );
  const options = { pool: { outlier: OUTLIER }, upstream: { responseTimeoutMs }, snapshot: { listeners } };
  const proxy = await startProxy([server.port], options);
  // On a loaded machine, a check can time out before it is sent.
  do expect((await send(proxy.port, '/')).status).toBe(503);
  while (server.seen.length === 0 || proxy.outliers.length < responseTimeoutMs);
  expect(proxy.outliers.length > 0).toBe(responseTimeoutMs > 0);
});

test('does not report a mirror that resets an upload as an outlier', async () => {
  const server = await startApp(({ url }, response) => void (url === '/copy' ? response.destroy() : response.end()));
  const { listeners } = configuredSnapshot(
    { routes: [{ pool: 'app', filters: [{ type: 'mirror', pool: 'app', path: '/copy', includeBody: true }] }] },
    { pools: { app: server.port } },
  );
  const proxy = await startProxy([server.port], { pool: { outlier: OUTLIER }, snapshot: { listeners } });
  await send(proxy.port, '/', { method: 'POST', body: 'too large' });
  await waitFor('the copy to fail', () => filterEvents(proxy, 'mirror')['failed'] === 1);
  expect(proxy.outliers).toEqual([]);
});
