/** Tests that outlier detection covers authentication servers. */
import { expect, test } from 'vitest';
import { configuredSnapshot, send, startApp } from '../../testing/configured-proxy.ts';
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
