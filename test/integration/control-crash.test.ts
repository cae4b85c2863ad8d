/** Crashes the control thread of each node, finally on a lone survivor, and checks that traffic is unaffected. */
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { Cluster, targetsOf } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { Traffic } from '../harness/traffic.ts';

/** Only detects a hang, even on a busy machine. docs/failure-modes.md has measurements for the 5 s target. */
const RESTART_TIMEOUT_MS = 30_000;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ env: { FLOTILLA_DEBUG: '1' } });
});
beforeEach(() => expectIncidents('crash'));
afterAll(() => cluster?.[Symbol.asyncDispose]());

it('keeps serving traffic while a crashed control thread restarts', async () => {
  const traffic = new Traffic({ targets: targetsOf(cluster.nodes) }).start();
  for (const node of cluster.nodes) {
    const { startedAt } = (await node.call('GET', '/v1/status')).body.node;
    node.process.signal('SIGUSR2');
    await node.process.waitForOutput('thread crashed');
    const back = async (): Promise<boolean> =>
      (await node.isReady()) && (await node.call('GET', '/v1/status')).body.node.startedAt !== startedAt;
    await waitFor(`${node.id} to have a new control thread`, back, { timeoutMs: RESTART_TIMEOUT_MS });
    const written = await node.call('PATCH', '/v1/pools/api/backends/b1?wait=all', { body: { weight: 55 } });
    expect(written.status).toBe(200);
  }
  expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, errors: [] });
  await cluster.converge();
});

it('keeps the last acknowledged write after a control thread crash with no peers left', async () => {
  const [survivor, ...others] = cluster.nodes as [ClusterNode, ...ClusterNode[]];
  const { startedAt } = (await survivor.call('GET', '/v1/status')).body.node;
  for (const id of ['b1', 'b2']) {
    const path = `/v1/pools/api/backends/${id}?wait=all`;
    expect((await survivor.call('PATCH', path, { body: { weight: 0 } })).status).toBe(200);
  }
  // Crash immediately, when the survivor may not have persisted the commit index yet.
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
  await waitFor('a new control thread', isBack, { timeoutMs: RESTART_TIMEOUT_MS, everyMs: 5 });
  expect([...seen]).toEqual(['true,true,false']);
  await gone;
  const before = traffic.okCount;
  await waitFor('more responses', () => traffic.okCount > before + 100);
  const { okByBackend, ...report } = await traffic.stop();
  expect(report).toMatchObject({ failed: 0, wrong: 0, errors: [] });
  expect(Object.keys(okByBackend)).toEqual(['b3']);
});
