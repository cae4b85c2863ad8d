/** Tests that the outcomes of a pool's attempts are collected from all nodes. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster } from '../../testing/index.ts';
import { NO_STATS } from '../../testing/proxy-thread.ts';

const RESPONSE = {
  route: 'web/a',
  backend: 'b1',
  group: 'GET /cart',
  client: '10.0.0.1',
  result: 'error',
  outcome: 'server-error',
  hiddenBy: null,
  isSequel: false,
  weight: 2,
} as const;

it("sums a pool's attempts for each node, returns its responses after a cursor, and reports an unknown pool", async () => {
  const cluster = new TestCluster({ seedConfig: { pools: [{ name: 'api' }] } });
  onTestFinished(() => cluster.close());
  const [first, second] = await cluster.start(2);
  second!.thread.stats = {
    ...NO_STATS,
    attempts: [
      ['api', 'b1', 'success', 2],
      ['api', 'b1', 'success', 3],
      ['api', 'b1', 'response-cut', 1],
      ['other', 'b1', 'success', 9],
    ],
  };
  const { body } = await waitFor('both nodes', async () => {
    const response = await first!.request('/v1/pools/api/outcomes');
    return response.text.includes('response-cut') ? response : null;
  });
  expect(body).toEqual({
    nodes: [
      { id: 'n1', error: null, backends: [] },
      { id: 'n2', error: null, backends: [{ backend: 'b1', counts: { success: 5, 'response-cut': 1 } }] },
    ],
  });

  const read = async (after: string) => (await first!.request(`/v1/pools/api/outcomes?after=${after}`)).body;
  const report = (pool: string) => {
    const responses = [{ ...RESPONSE, pool }];
    const routes = { keys: [], names: [], counts: new Uint32Array(), listeners: {}, revision: 7, responses };
    second!.thread.send({ type: 'route-counts', routes });
  };
  const rows = [['10.0.0.1', 'GET /cart', { total: 2, squares: 4, error: 2 }]];
  const expected = [{ responses: [] }, { responses: [{ revision: 7, backend: 'b1', rows }] }];
  for (const pool of ['api', 'other']) report(pool);
  const { cursor, nodes } = await read('start');
  expect(nodes).toMatchObject(expected);
  expect((await read(cursor)).nodes).toMatchObject([{ responses: [] }, { responses: [] }]);
  report('api');
  expect((await read(cursor)).nodes).toMatchObject(expected);
  expect((await first!.request('/v1/pools/unknown/outcomes')).status).toBe(404);
});
