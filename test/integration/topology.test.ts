/** Tests `GET /v1/topology` and `GET /v1/traffic` on real nodes. */
import type { CurrentTraffic, Topology } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../harness/cluster.ts';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 2, backends: 1 });
  await cluster.waitAllListedReady();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('reports the topology and the traffic of all nodes', async () => {
  const { body, headers } = await cluster.node('n1').call('GET', '/v1/topology');
  expect((body as Topology).listeners[0]?.routes).toMatchObject([{ pools: [{ pool: 'api', percent: 100 }] }]);
  const current = { headers: { 'if-none-match': headers.get('etag')! } };
  expect((await cluster.node('n2').call('GET', '/v1/topology', current)).status).toBe(304);
  await fetch(`http://127.0.0.1:${cluster.node('n2').webPort}/`);
  const traffic = await waitFor('traffic', async () => {
    const now = (await cluster.node('n1').call('GET', '/v1/traffic?consistency=local')).body as CurrentTraffic;
    return now.backends.length > 0 && now;
  });
  expect(traffic).toMatchObject({ backends: [{ pool: 'api', backend: 'b1' }], nodes: [{ id: 'n2', error: null }] });
});
