/** Tests that the outcomes of a pool's attempts are collected from all nodes. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, it, onTestFinished } from 'vitest';
import { TestCluster } from '../../testing/index.ts';
import { NO_STATS } from '../../testing/proxy-thread.ts';

it("sums a pool's attempts for each node, and reports an unknown pool", async () => {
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
  expect((await first!.request('/v1/pools/unknown/outcomes')).status).toBe(404);
});
