/** Story: the control thread of every node crashes in turn, at last where no other node is left; the proxy threads do not notice. */
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { Cluster, targetsOf } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { Traffic } from '../harness/traffic.ts';

/** Tells an answer from a hang on a busy machine. What is promised is 5 s: measured in docs/failure-modes.md. */
const BACK_WITHIN_MS = 30_000;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ env: { FLOTILLA_DEBUG: '1' } });
});
beforeEach(() => expectIncidents('crash'));
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('serves without a control thread, and starts a new one', async () => {
  const traffic = new Traffic({ targets: targetsOf(cluster.nodes) }).start();
  for (const node of cluster.nodes) {
    const { startedAt } = (await node.call('GET', '/v1/status')).body.node;
    node.process.signal('SIGUSR2');
    await node.process.waitForOutput('thread crashed');
    const back = async (): Promise<boolean> =>
      (await node.isReady()) && (await node.call('GET', '/v1/status')).body.node.startedAt !== startedAt;
    await waitFor(`${node.id} to have a new control thread`, back, { timeoutMs: BACK_WITHIN_MS });
    const written = await node.call('PATCH', '/v1/pools/api/backends/b1?wait=all', { body: { weight: 55 } });
    expect(written.status).toBe(200);
  }
  expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, faults: [] });
  await cluster.converge();
});

it('knows what was acknowledged last, also where nobody is left to tell', async () => {
  const [survivor, ...others] = cluster.nodes as [ClusterNode, ...ClusterNode[]];
  const { startedAt } = (await survivor.call('GET', '/v1/status')).body.node;
  for (const id of ['b1', 'b2']) {
    const path = `/v1/pools/api/backends/${id}?wait=all`;
    expect((await survivor.call('PATCH', path, { body: { weight: 0 } })).status).toBe(200);
  }
  // At once: the disk of the survivor may not have been told yet that this is committed.
  const gone = Promise.all(others.map((node) => node.process.end('SIGKILL')));
  survivor.process.signal('SIGUSR2');
  const traffic = new Traffic({ targets: targetsOf([survivor]) }).start();
  const seen = new Set<string>();
  const isBack = async (): Promise<boolean> => {
    const local = await survivor.call('GET', '/v1/pools/api?consistency=local');
    if (local.status === 503) return false;
    seen.add(local.body.backends.map(({ weight }: { weight: number }) => weight === 0).join());
    return (await survivor.call('GET', '/v1/status')).body.node.startedAt !== startedAt;
  };
  await waitFor('a new control thread', isBack, { timeoutMs: BACK_WITHIN_MS, everyMs: 5 });
  expect([...seen]).toEqual(['true,true,false']);
  await gone;
  const before = traffic.okCount;
  await waitFor('more answers', () => traffic.okCount > before + 100);
  const { okByBackend, ...report } = await traffic.stop();
  expect(report).toMatchObject({ failed: 0, wrong: 0, faults: [] });
  expect(Object.keys(okByBackend)).toEqual(['b3']);
});
