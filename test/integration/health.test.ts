/**
 * Tests that all nodes agree on the verdict for a failing backend, stop using it, and use it again after it recovers.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, targetsOf } from '../harness/cluster.ts';
import { Traffic } from '../harness/traffic.ts';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

async function verdicts(): Promise<string[]> {
  const responses = await Promise.all(cluster.nodes.map((node) => node.call('GET', '/v1/health?consistency=local')));
  return responses.map(
    ({ body }) => body.items.find((item: { backend: string }) => item.backend === 'b3').verdict as string,
  );
}

const backendsSeen = async (): Promise<Set<string>> => {
  const seen = new Set<string>();
  for (const node of cluster.nodes) {
    for (let count = 0; count < 9; count += 1) {
      const response = (await (await fetch(`http://127.0.0.1:${node.webPort}/`)).json()) as { backend: string };
      seen.add(response.backend);
    }
  }
  return seen;
};

it('marks a failing backend down on all nodes and up again without failing requests', async () => {
  const { port } = cluster.backends[2]!;
  const traffic = new Traffic({ targets: targetsOf(cluster.nodes) }).start();
  await fetch(`http://127.0.0.1:${port}/fail`, { method: 'POST' });
  await waitFor('the verdict down everywhere', async () => (await verdicts()).every((verdict) => verdict === 'down'));
  expect([...(await backendsSeen())].sort()).toEqual(['b1', 'b2']);
  const [node] = cluster.nodes;
  const { body } = await node!.call('GET', '/v1/health');
  const item = body.items.find((row: { backend: string }) => row.backend === 'b3');
  expect(item.observers.filter((observer: { ok: boolean }) => !observer.ok).length).toBeGreaterThanOrEqual(2);
  expect(item.reason).not.toBe('');

  await fetch(`http://127.0.0.1:${port}/recover`, { method: 'POST' });
  await waitFor('the verdict up everywhere', async () => (await verdicts()).every((verdict) => verdict === 'up'));
  await waitFor('traffic to it', async () => (await backendsSeen()).has('b3'));
  expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, errors: [] });
});

it('exports the verdict and request counters in the metrics of every node', async () => {
  for (const node of cluster.nodes) {
    const { body, status } = await node.call('GET', '/metrics');
    expect(status).toBe(200);
    expect(body).toMatch(/flotilla_backend_up\{[^}]*backend="b3"[^}]*\} 1/);
    expect(body).toMatch(/flotilla_requests_total\{[^}]*pool="api"[^}]*\} [1-9]/);
    expect(body).toMatch(/flotilla_raft_has_leader 1/);
  }
});
