/** Tests `flotilla top --clients` and `--paths` with real traffic on three nodes. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import type { ApiResponse } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { apiOf } from '../../harness/api.ts';
import type { Cluster, ClusterNode } from '../../harness/cluster.ts';
import { flotilla, REPOSITORY } from '../../harness/process.ts';
import { freshCluster } from './cluster.ts';

const hasScript = spawnSync('script', ['--version']).status === 0;
const SLOW_MS = 400;
const FLOOD_COUNT = 40;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await freshCluster();
});

it('finds a flooding client, a slow path and a failing one on all nodes, and a small site beside them', async () => {
  await using backend = createServer(({ url = '' }, response) => {
    response.writeHead(url === '/pay' ? 500 : 200, { connection: 'close' });
    setTimeout(() => response.end(), url.startsWith('/orders/') ? SLOW_MS : 0);
  });
  await once(backend.listen(0, '127.0.0.1'), 'listening');
  const backends = [{ id: 'b1', address: `127.0.0.1:${(backend.address() as AddressInfo).port}` }];
  const routes = [{ match: { path: '/login' }, filters: [{ type: 'deny' }], pool: 'shop' }, { pool: 'shop' }];
  const body = {
    listeners: [{ name: 'web', port: 8080, protocol: 'http', trustedProxies: ['127.0.0.1'], routes }],
    pools: [{ name: 'shop', health: { protocol: 'none' }, outlier: null, backends }],
  };
  const applied = await cluster.node('n1').call('PUT', '/v1/config?wait=all&changeApps=*', { body });
  expect(applied.status, JSON.stringify(applied.body)).toBe(200);

  const send = (node: ClusterNode, client: string, host: string, path: string) =>
    apiOf(`http://127.0.0.1:${node.webPort}`)('GET', path, { headers: { host, 'x-forwarded-for': client } });
  for (const [at, node] of cluster.nodes.entries()) {
    await send(node, '10.0.0.1', 'shop.test', `/orders/${at}?token=secret`);
    await send(node, '10.0.0.1', 'shop.test', '/pay');
    await send(node, '10.0.0.2', 'blog.test', '/post');
    await connect({ host: '127.0.0.1', port: node.webPort, localAddress: '127.0.0.77' }).end().toArray();
    const flood = Array.from({ length: FLOOD_COUNT }, (_, sent) => `fd00:0:0:9::${sent + 1}`);
    await Promise.all(flood.map((client) => send(node, client, 'shop.test', '/login')));
  }

  const top = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await flotilla(['top', ...args, '--server', cluster.node('n2').api]);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  const paths = JSON.parse(await top('--paths', '--host', 'shop.test', '--output', 'json'));
  const { clients, busiestPaths, slowestPaths, failingPaths, nodes } = paths as ApiResponse<'GET /v1/busiest'>;
  expect(nodes.map(({ error }) => error)).toEqual([null, null]);
  expect(clients[0]).toMatchObject({ client: 'fd00:0:0:9::/64', refusedCount: 3 * FLOOD_COUNT });
  expect(busiestPaths[0]).toMatchObject({ path: '/login', requestsCount: 3 * FLOOD_COUNT });
  expect(slowestPaths.find(({ path }) => path === '/orders/*')).toMatchObject({ requestsCount: 3, slowCount: 3 });
  expect(failingPaths).toMatchObject([{ path: '/pay', failedCount: 3, failure: 'server-error' }]);
  expect(await top('--host', 'shop.test')).toMatch(/Most failing\n.*\n.* 3 +100 % +server-error +shop\.test\/pay\n/);
  expect(await top('--clients', '--host', 'blog.test')).toMatch(/EXAMPLE\n10\.0\.0\.2 .* blog\.test\/post\n\n/);
  expect(await top('--clients')).toMatch(/fd00:0:0:9::\/64 .* shop\.test\/login/);
  const all = JSON.parse(await top('--clients', '--limit', '100', '--output', 'json'));
  expect(all.clients).toContainEqual(expect.objectContaining({ client: '127.0.0.77', connectionsCount: 3 }));
  await send(cluster.node('n3'), '10.0.0.2', 'blog.test', '/post');
  expect(await top('--every', '100')).toMatch(/^busiest client \S+ \(.* req\/s\), path /m);
});

it.runIf(hasScript)('switches between the screens of top with keys', async () => {
  // `script` provides a pseudo-terminal.
  const command = `stty rows 40 cols 120; ${join(REPOSITORY, 'flotilla')} top --clients --server ${cluster.node('n1').api}`;
  const child = spawn('script', ['-qec', command, '/dev/null'], { env: { ...process.env, TERM: 'xterm' } });
  onTestFinished(() => void child.kill());
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
  for (const [text, key] of [
    ['block ADDRESS', 'p'],
    ['Most failing', 'b'],
    ['nodes ready', 'q'],
  ] as const) {
    await waitFor(text, () => output.includes(text));
    child.stdin.write(key);
  }
  expect(await once(child, 'close')).toEqual([0, null]);
});
