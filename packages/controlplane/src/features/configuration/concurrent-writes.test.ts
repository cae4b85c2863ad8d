/**
 * Sends hundreds of concurrent writes with `If-Match` to three nodes. One write per revision must succeed, and the
 * others must receive the current revision.
 */
import { rounds, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster, type TestNode } from '../../testing/index.ts';

const WRITERS_COUNT = rounds(300, 1_000);
const ROUNDS_COUNT = rounds(2, 3);
/** On a busy machine, a write may time out. The state then shows whether it has won. */
const UNKNOWN_OUTCOME = 504;
/** All nodes share one event loop, so a burst of requests can delay heartbeats until an election starts. */
const isLeaderless = (code: unknown): boolean => code === 'NO_LEADER';
const DOCUMENT = {
  pools: [{ name: 'api', health: { protocol: 'none' }, backends: [{ id: 'b1', address: '10.0.0.1:80' }] }],
};

let cluster: TestCluster;
let nodes: TestNode[];
beforeAll(async () => {
  cluster = new TestCluster({ seedConfig: DOCUMENT });
  nodes = await cluster.start(3);
  await Promise.all(nodes.map((node) => node.whenReady()));
});
afterAll(() => cluster.close());

const at = (index: number): TestNode => nodes[index % nodes.length] as TestNode;
const currentRevision = async (): Promise<number> =>
  Number(String((await at(0).request('/v1/config')).headers['etag']).replaceAll('"', ''));

it('accepts exactly one of many concurrent conditional writes per revision', async () => {
  const won: number[] = [];
  let revision = await currentRevision();
  for (let round = 0; round < ROUNDS_COUNT; round += 1) {
    const responses = await Promise.all(
      Array.from({ length: WRITERS_COUNT }, (_, writer) =>
        at(writer).request('/v1/pools/api/backends/b1?wait=commit', {
          method: 'PATCH',
          headers: { 'if-match': `"${revision}"` },
          body: { weight: writer },
        }),
      ),
    );
    const next = await waitFor('a new revision', async () => {
      const current = await currentRevision();
      return current > revision ? current : null;
    });
    const winner = (await at(0).request('/v1/pools/api/backends/b1')).body.weight as number;
    const accepted = responses[winner];
    expect([`200 ${next}`, `${UNKNOWN_OUTCOME} undefined`]).toContain(`${accepted?.status} ${accepted?.body.revision}`);
    const lost = responses.filter(
      ({ status, body }, writer) => writer !== winner && status !== UNKNOWN_OUTCOME && !isLeaderless(body.error?.code),
    );
    expect(new Set(lost.map(({ status, body }) => `${status} ${body.error?.code}`))).toEqual(
      new Set(['412 REVISION_MISMATCH']),
    );
    // Each rejected writer receives the revision that the winner created.
    expect(new Set(lost.map(({ body }) => Number(body.error.details[0].message)))).toEqual(new Set([next]));
    for (const node of nodes) {
      expect((await node.request('/v1/pools/api/backends/b1')).body.weight).toBe(winner);
    }
    won.push(next);
    revision = next;
  }
  const { body } = await at(1).request('/v1/config/history');
  const made = (body.items as { revision: number }[]).map((item) => item.revision).slice(0, ROUNDS_COUNT);
  expect(made).toEqual(won.reverse());
});
