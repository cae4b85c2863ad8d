/** Tests the exit code of a change that moves a route to backends whose health checks only time out. */
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster, WEB_PORT } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';

/** Responds to `/ready`, and never to `/hang`. */
const server = createServer((request, response) => void (request.url === '/hang' || response.end()));
const SLOW_CHECK = { timeoutMs: 90_000, intervalMs: 3_600_000 };
let cluster: Cluster;
beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cluster = await Cluster.start({ nodes: 1, backends: 0, document: configuration('old') });
});
afterAll(async () => {
  server.close().closeAllConnections();
  await cluster?.[Symbol.asyncDispose]();
});

function configuration(pool: string, health: object = {}): object {
  const backends = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  return {
    listeners: [{ name: 'web', port: WEB_PORT, protocol: 'http', routes: [{ pool }] }],
    pools: [{ name: pool, health, backends }],
  };
}

async function apply(document: object) {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'flotilla-hanging-'));
  const file = join(directory.path, 'cluster.yaml');
  writeFileSync(file, JSON.stringify(document));
  const env = { FLOTILLA_SERVER: cluster.node('n1').api };
  return await flotilla(['apply', file, '--yes', '--overwrite'], { env });
}

it.for([
  ['a new pool', 'new', {}],
  ['a new pool with a long timeout', 'new', { timeoutMs: 4_000, unhealthyAfter: 1 }],
  ['a new pool whose timeout exceeds the wait', 'new', SLOW_CHECK],
  ['a changed check', 'old', {}],
] as const)('exits with 1 after a change to %s that hangs', async ([, pool, health]) => {
  expect((await apply(configuration('old'))).code).toBe(0);
  const { code, stderr } = await apply(configuration(pool, { ...health, path: '/hang' }));
  expect([code, stderr]).toEqual([1, expect.stringContaining(`without a working backend in pool ${pool}`)]);
});

it.for([
  ['a new pool', 'new', {}],
  ['a changed check', 'old', { path: '/other' }],
] as const)('exits with 0 after a change to %s that works, however slow its checks are', async ([, pool, health]) => {
  expect((await apply(configuration('old'))).code).toBe(0);
  const { code, stderr } = await apply(configuration(pool, { ...health, ...SLOW_CHECK }));
  expect([code, stderr]).toEqual([0, expect.not.stringContaining('warning')]);
});
