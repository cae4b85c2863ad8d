/**
 * Story: a node's state becomes another one while a node of the first release is still a member, which knows fences and nothing
 * of healing: the node waits, and heals itself as soon as the last one is upgraded.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode } from '../harness/cluster.ts';
import { REPOSITORY } from '../harness/process.ts';
import { hasRelease, releasedCode, RELEASES } from '../harness/released-code.ts';

const SLOW_MS = 300_000;
const WITHIN = { timeoutMs: 60_000, everyMs: 50 };

const reasonsOf = async (node: ClusterNode): Promise<string> =>
  ((await node.call('GET', '/ready')).body as { reasons: string[] }).reasons.join();

describe.skipIf(!hasRelease(RELEASES['0.1.0'].commit))('beside the first release', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    const released = await releasedCode(RELEASES['0.1.0'].commit);
    cluster = await Cluster.prepare({ backends: 1, env: { FLOTILLA_DEBUG: 'diverge' }, settings: { drainMs: 500 } });
    await Promise.all(cluster.backends.map((backend) => backend.start()));
    cluster.node('n3').process.code = released;
    for (const { process } of cluster.nodes) process.start();
    await Promise.all(cluster.nodes.map((node) => node.waitReady()));
  }, SLOW_MS);
  afterAll(() => cluster?.[Symbol.asyncDispose]());

  it(
    'a node that diverges is fenced and votes on; once the last member is upgraded it heals itself',
    async () => {
      const [odd, other, old] = ['n1', 'n2', 'n3'].map((id) => cluster.node(id)) as [
        ClusterNode,
        ClusterNode,
        ClusterNode,
      ];
      expectIncidents('divergence', 'quarantine');
      const former = (await odd.status()).node.incarnation;
      odd.process.signal('SIGUSR2');
      await waitFor('the advice', async () => (await reasonsOf(odd)).includes('flotilla members remove n1'), WITHIN);
      for (const { call } of [other, old]) {
        const written = await call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 7 } });
        expect(written.status).toBe(200);
      }
      // It is drained by now, and would have gone on.
      const isDrained = async () => (await other.call('GET', '/v1/members/n1/drain')).body.phase === 'drained';
      await waitFor('the end of its traffic', isDrained, WITHIN);
      expect((await odd.status()).node.incarnation).toBe(former);
      await old.process.end();
      old.process.code = REPOSITORY;
      old.process.start();
      const isBack = async () => (await odd.isReady()) && (await odd.status()).node.incarnation !== former;
      await waitFor('n1 to be back', isBack, WITHIN);
      await cluster.converge();
    },
    SLOW_MS,
  );
});
