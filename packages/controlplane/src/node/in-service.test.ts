/**
 * Tests the readiness that a node reports to load balancers and Prometheus: it is not ready without a listener or while
 * drained. Peers use `operational` instead, so that the nodes of an empty cluster can be drained and restarted too.
 */
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../testing/index.ts';

const LISTENER = { port: 8080, protocol: 'http', routes: [{ match: {}, redirect: { scheme: 'https' } }] };

let cluster: TestCluster;
let first: TestNode;
let second: TestNode;

beforeAll(async () => {
  cluster = new TestCluster();
  [first, second] = (await cluster.start(3)) as [TestNode, TestNode, TestNode];
  await Promise.all(cluster.nodes.map((node) => node.whenReady()));
});
afterAll(() => cluster.close());

const readiness = async (): Promise<unknown> => {
  const { status, body } = await second.request('/ready');
  return [status, body.ready, body.reasons];
};

/** Returns the second node's ready, draining and fenced gauges as three digits. */
async function gauges(): Promise<string> {
  const { text } = await second.request('/metrics');
  return ['ready', 'draining', 'fenced'].map((name) => text.match(`\nflotilla_node_${name} (\\d)\n`)?.[1]).join('');
}

it('reports a node as ready only while it has a listener and is not draining, and allows draining it before', async () => {
  expect(await readiness()).toEqual([503, false, ['the cluster has no configuration yet']]);
  expect(await gauges()).toBe('000');
  await waitFor('all nodes to be operational', async () => {
    const { items } = (await first.request('/v1/members')).body as {
      items: Record<'alive' | 'ready' | 'operational', boolean>[];
    };
    return items.length === 3 && items.every(({ alive, ready, operational }) => alive && operational && !ready);
  });
  expect((await first.request('/v1/status')).body).toMatchObject({ ready: false, operational: true });
  await waitFor('a drain', async () => (await first.request('/v1/members/n2/drain', { method: 'PUT' })).status === 200);
  expect((await first.request('/v1/members/n2/drain', { method: 'DELETE' })).status).toBe(200);

  const path = '/v1/listeners/web';
  expect((await first.request(`${path}?wait=all`, { method: 'PUT', body: { name: 'web', ...LISTENER } })).status).toBe(
    200,
  );
  await waitFor('the node to be ready', async () => (await second.request('/ready')).status === 200);
  expect(await gauges()).toBe('100');
  expect((await first.request('/v1/members/n2/drain', { method: 'PUT' })).status).toBe(200);
  await waitFor('the drain to show', async () => (await gauges()) === '010');
  expect((await first.request('/v1/members/n2/drain', { method: 'DELETE' })).status).toBe(200);
  expect((await first.request(`${path}?wait=all`, { method: 'DELETE' })).status).toBe(200);
  await waitFor('the node to become unready', async () => (await second.request('/ready')).status === 503);
  expect(await readiness()).toEqual([503, false, ['the configuration has no listeners']]);
  expect((await second.request('/metrics')).text).toMatch(/\nflotilla_disk_free_bytes \d+\n/);
});
