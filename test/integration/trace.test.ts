/**
 * Tests `flotilla trace` and `flotilla failures`: following requests on all nodes without an access log, and finding a
 * failed request by its ID, even without a quorum.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { flotilla, FlotillaProcess } from '../harness/process.ts';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ backends: 1 });
  await cluster.waitAllListedReady();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const get = (node: ClusterNode, path: string, headers: Record<string, string> = {}): Promise<Response> =>
  fetch(`http://127.0.0.1:${node.webPort}${path}`, { headers: { connection: 'close', ...headers } });

it('streams matching requests from all nodes and ends the trace when the command exits', async () => {
  const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const command = new FlotillaProcess(['trace', '--path', '/checkout', '--server', first.api]);
  command.start();
  const id = (await command.waitForOutput(/flotilla trace [0-9a-f]{8}/)).slice(-8);
  await get(second, '/checkout/1', { 'x-request-id': 'my-42' });
  await get(third, '/checkout/2');
  await get(third, '/other');
  await command.waitForOutput(/n2 127\.0\.0\.1 GET 127\.0\.0\.1:\d+\/checkout\/1 200 api\/b1 .* my-42/);
  await command.waitForOutput('/checkout/2');
  expect((await command.end('SIGINT')).code).toBe(0);
  expect(command.output).not.toContain('/other');

  await get(second, '/checkout/3');
  const read = await flotilla(['trace', id, '--output', 'json', '--server', third.api]);
  expect(read.code, read.stderr).toBe(0);
  const lines = read.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { access: { target: string } });
  expect(lines.map(({ access }) => access.target)).toEqual(['/checkout/1', '/checkout/2']);
  expect((await flotilla(['trace', '--server', second.api])).stdout).toMatch(new RegExp(`${id}.*/checkout.*ended`));
});

it("finds a backend's 500 response by request ID through any node", async () => {
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
  await using failing = createServer((_request, response) => void response.writeHead(500).end());
  await once(failing.listen(0, '127.0.0.1'), 'listening');
  const { body: original } = await first.call('GET', '/v1/pools/api');
  const backends = [{ id: 'failing', address: `127.0.0.1:${(failing.address() as AddressInfo).port}` }];
  const setPool = (body: object) => first.call('PUT', '/v1/pools/api?wait=all', { body });
  await setPool({ health: { protocol: 'none' }, backends });
  expect((await get(second, '/pay', { 'x-request-id': 'order-7' })).status).toBe(500);
  await get(second, '/other');
  const search = async (id: string) => (await flotilla(['failures', id, '--server', first.api])).stdout;
  expect(await waitFor('the failure', () => search('order-7'))).toMatch(
    /^.* n2 .*\/pay 500 api\/failing .*order-7.*\n$/,
  );
  expect(await search('order-8')).toBe('');
  expect((await setPool(original)).status).toBe(200);
});

it('traces a failed request by its request ID without a quorum', async () => {
  const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  await Promise.all([second.process.end('SIGKILL'), third.process.end('SIGKILL')]);
  await cluster.backends[0]?.kill();
  await waitFor('no quorum', async () => !(await first.status()).quorum);
  const started = await flotilla(['trace', '--client', '127.0.0.1', '--detach', '--server', first.api]);
  expect(started.code, started.stderr).toBe(0);
  const failed = await get(first, '/broken');
  expect(failed.status).toBeGreaterThanOrEqual(502);
  const id = failed.headers.get('x-request-id') ?? 'none';
  const reason = failed.headers.get('x-flotilla-error') ?? 'none';
  await first.process.waitForOutput(new RegExp(`"status":50\\d,"reason":"${reason}".*"requestId":"${id}"`));
  const [trace = ''] = /[0-9a-f]{8}$/m.exec(started.stdout) ?? [];
  expect((await flotilla(['trace', trace, '--server', first.api])).stdout).toMatch(new RegExp(`${reason}.*${id}`));
});

it('rejects traces with a missing or invalid filter, and too many concurrent traces', async () => {
  const { call } = cluster.node('n1');
  expect((await call('POST', '/v1/traces', { body: {} })).status).toBe(400);
  expect((await call('POST', '/v1/traces', { body: { client: 'somebody' } })).status).toBe(400);
  const start = () => call('POST', '/v1/traces', { body: { path: '/' } });
  for (let count = 0; count < 3; count++) expect((await start()).status).toBe(200);
  const refused = [await start(), await start()].at(-1);
  expect(refused?.status).toBe(409);
  expect(refused?.body.error.hint).toContain('--end');
});
