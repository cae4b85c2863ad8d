/** Tests the lenient forms in the initial configuration and in each kind of request. */
import { parseYaml } from '@flotilla/shared/yaml';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const LENIENT = `
x-health: &health { protocol: NONE, intervalMs: 1m }
pools:
  - { name: plain, failOpen: on, health: { <<: *health, expectStatus: 204 }, backends: [127.0.0.1:1] }
  - { name: secure, health: *health, upstream: { tls: {} }, backends: [https://127.0.0.1:2/] }`;
const health = { protocol: 'none', intervalMs: 60_000 };
const backends = (port: number) => [{ id: `127-0-0-1-${port}`, address: `127.0.0.1:${port}` }];
const CANONICAL = {
  pools: [
    { name: 'plain', failOpen: true, health: { ...health, expectStatus: [204] }, backends: backends(1) },
    { name: 'secure', health, upstream: { tls: {} }, backends: backends(2) },
  ],
};

let cluster: TestCluster;
let node: TestNode;
beforeAll(async () => {
  cluster = new TestCluster({ seedConfig: parseYaml(LENIENT) });
  [node] = (await cluster.start(1)) as [TestNode];
  await waitFor('the initial configuration', async () => (await node.request('/v1/pools/plain')).status === 200);
});
afterAll(() => cluster.close());

it('stores the same configuration for the canonical and the lenient form, as JSON and as YAML', async () => {
  for (const request of [
    { body: CANONICAL },
    { body: parseYaml(LENIENT) },
    { body: LENIENT, headers: { 'content-type': 'application/yaml' } },
  ]) {
    const { body, text } = await node.request('/v1/config', { method: 'PUT', ...request });
    expect(body.changed, text).toBe(false);
  }
});

it.each<[number, string, string, object]>([
  [200, 'PATCH', 'plain/backends/127-0-0-1-1', { weight: '5', state: 'Draining' }],
  [200, 'PUT', 'secure/backends/b2', { address: 'https://127.0.0.1' }],
  [422, 'PUT', 'plain/backends/b2', { address: 'https://127.0.0.1' }],
  [404, 'PUT', 'none/backends/b2', { address: 'https://127.0.0.1' }],
  [200, 'PATCH', 'secure', { slowStartMs: '5s', backends: ['https://127.0.0.1'] }],
  [422, 'PATCH', 'secure', { backends: ['http://127.0.0.1'] }],
  [422, 'PATCH', 'secure', { upstream: { tls: null }, backends: ['https://127.0.0.1'] }],
  [422, 'PUT', 'secure', { backends: ['https://127.0.0.1'] }],
])('responds with %i to %s of pool %s with %j', async (expected, method, path, body) => {
  const { status, text } = await node.request(`/v1/pools/${path}?dryRun=true`, { method, body });
  expect(status, text).toBe(expected);
});

it('lists refused values together with other errors, without quoting them', async () => {
  const pools = [{ name: 'api', algorithm: 'none', backends: ['http://me:hunter2@127.0.0.1'] }];
  const body = { pools, certificates: [{ name: 'shop', certFile: 'shop.pem' }] };
  const response = await node.request('/v1/config', { method: 'PUT', body });
  expect(response.body.error.details.map(({ path }: { path: string }) => path)).toEqual(
    expect.arrayContaining(['pools[0].backends[0].address', 'pools[0].algorithm', 'certificates[0].certFile']),
  );
  expect(response.text).not.toContain('hunter2');
});

it('accepts a duration with units in a request that is not part of the configuration', async () => {
  const { status, text } = await node.request('/v1/leases/one', {
    method: 'POST',
    body: { holder: 'me', ttlMs: '10s' },
  });
  expect(status, text).toBeLessThan(300);
});
