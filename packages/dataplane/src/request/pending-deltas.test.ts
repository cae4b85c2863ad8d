/** Tests that a request uses the deltas that were posted before it, even if their message has not been delivered. */
import { expect, test } from 'vitest';
import type { RoutingTable } from '../routing/table.ts';
import { get, response, startBackend, startProxy } from '../testing/http-fixture.ts';
import { rawRequest } from '../testing/raw-tcp.ts';

test('does not choose a backend that a pending delta drains', async () => {
  const backends = await Promise.all(['one', 'two'].map((name) => startBackend(() => response('', name))));
  const delta = { pool: 'app', id: 'b1', weight: 100, state: 'draining', verdict: 'up', upSinceMs: 0 } as const;
  const table = (): RoutingTable => {
    proxy.table.pools.entries.get('app')?.update(delta);
    return proxy.table;
  };
  const proxy = await startProxy(
    backends.map(({ port }) => port),
    { overrides: { table } },
  );
  for (let count = 0; count < 4; count++) expect(await rawRequest(proxy.port, get())).toMatch(/two$/);
});
