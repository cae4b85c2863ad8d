/**
 * Tests membership changes: growing and shrinking under traffic and writes, replacing a wiped node, and rejecting
 * unsafe removals and foreign nodes.
 */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, targetsOf } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { flotilla } from '../harness/process.ts';
import { Traffic } from '../harness/traffic.ts';
import { Writer } from '../harness/writer.ts';

let cluster: Cluster | null = null;
afterEach(async () => {
  await cluster?.[Symbol.asyncDispose]();
  cluster = null;
});

async function voters(node: ClusterNode): Promise<string[]> {
  const { body } = await node.call('GET', '/v1/members');
  const items = body.items as { id: string; voter: boolean; alive: boolean; ready: boolean }[];
  return items.filter(({ voter, alive, ready }) => voter && alive && ready).map(({ id }) => id);
}

const waitForVoters = (node: ClusterNode, ids: string) =>
  waitFor(`voters ${ids}`, async () => (await voters(node)).join() === ids, { timeoutMs: 60_000, everyMs: 100 });

/** Drains, removes and stops a node, as an operator would. */
async function decommission(node: ClusterNode, through: ClusterNode, traffic: Traffic): Promise<void> {
  const drained = await through.call('PUT', `/v1/members/${node.id}/drain`, {
    body: { deadlineMs: 5_000, propagationMs: 300 },
  });
  expect(drained.status, JSON.stringify(drained.body)).toBe(200);
  await waitFor(`${node.id} not to be ready`, async () => !(await node.isReady()), { everyMs: 20 });
  traffic.withdraw(node.id);
  const path = `/v1/members/${node.id}/drain`;
  await waitFor('drained', async () => (await through.call('GET', path)).body.phase === 'drained');
  const removed = await flotilla(['members', 'remove', node.id, '--server', through.api]);
  expect(removed.code, removed.stderr).toBe(0);
  await waitFor(`${node.id} to report its removal`, async () => {
    const { body } = await node.call('GET', '/ready');
    return (body.reasons as string[]).join().includes('removed');
  });
  expect(await node.process.end('SIGTERM')).toEqual({ code: 0, signal: null });
}

it('grows from one node to five and shrinks to three without losing a request or a write', async () => {
  const c = (cluster = await Cluster.start({ nodes: 1, backends: 2 }));
  const first = c.node('n1');
  for (const id of ['n2', 'n3', 'n4', 'n5']) await c.addJoining(id, first);
  const traffic = new Traffic({ targets: targetsOf(c.nodes) });
  for (const id of ['n2', 'n3', 'n4', 'n5']) traffic.withdraw(id);
  traffic.start();
  const writer = new Writer(c.nodes.slice(2), 'b1', 60);
  const early = new Writer([first], 'b2', 60).start();
  const grow = async (...ids: string[]): Promise<void> => {
    for (const id of ids) c.node(id).process.start();
    for (const id of ids) {
      await c.node(id).waitReady();
      traffic.restore(id);
    }
  };
  await grow('n2', 'n3');
  await waitForVoters(first, 'n1,n2,n3');
  await grow('n4', 'n5');
  await waitForVoters(first, 'n1,n2,n3,n4,n5');
  const earlyWrites = await early.stop();
  writer.start();
  await decommission(first, c.node('n4'), traffic);
  await decommission(c.node('n2'), c.node('n4'), traffic);
  await waitForVoters(c.node('n3'), 'n3,n4,n5');
  const before = writer.acknowledgedCount;
  await waitFor('more writes', () => writer.acknowledgedCount > before + 20);
  const written = await writer.stop();
  expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, excused: 0, errors: [] });
  expect(earlyWrites.acknowledged.length).toBeGreaterThan(0);
  for (const [backend, { possible }] of [
    ['b1', written],
    ['b2', earlyWrites],
  ] as const) {
    const { body } = await c.node('n5').call('GET', `/v1/pools/api/backends/${backend}`);
    expect([...possible]).toContain(body.weight);
  }
});

it('replaces a dead node with a wiped one after its old membership is removed', async () => {
  const c = (cluster = await Cluster.start({ backends: 1 }));
  const [first, second, third] = c.nodes as [ClusterNode, ClusterNode, ClusterNode];
  await second.process.end('SIGKILL');
  rmSync(join(c.directory, 'n2'), { recursive: true });
  await waitFor('n2 to be seen dead', async () => (await voters(first)).join() === 'n1,n3');

  // With an empty disk and its old settings, the node refuses to start and explains how to join.
  second.process.start();
  expect(await second.process.waitForEnd()).toEqual({ code: 78, signal: null });
  expect(second.process.output).toContain('FLOTILLA_JOIN');
  // Joining under the name of an existing member is also rejected, until that member is removed.
  const again = await c.addJoining('n2', third);
  again.process.start();
  await again.process.waitForOutput('flotilla members remove n2');
  expect((await flotilla(['members', 'remove', 'n2', '--server', third.api])).code).toBe(0);
  await again.waitReady();
  await waitForVoters(first, 'n1,n2,n3');
  const written = await again.call('PATCH', '/v1/pools/api/backends/b1?wait=all', { body: { weight: 9 } });
  expect(written.status, JSON.stringify(written.body)).toBe(200);
});

it('refuses to remove a member that is needed for a quorum', async () => {
  const c = (cluster = await Cluster.start({ backends: 1 }));
  const [first, second, third] = c.nodes as [ClusterNode, ClusterNode, ClusterNode];
  await third.process.end('SIGKILL');
  await waitFor('n3 to be seen dead', async () => (await voters(first)).join() === 'n1,n2');
  const refused = await flotilla(['members', 'remove', 'n2', '--server', first.api]);
  expect(refused.code, refused.stderr).toBe(1);
  expect(refused.stderr).toContain('1 of 2 voters would be running');
  expect((await second.status()).quorum).toBe(true);
});

it('rejects a node from another cluster and a clone of a member', async () => {
  const c = (cluster = await Cluster.start({ backends: 1 }));
  const [first, , third] = c.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const foreign = await c.addJoining('n9', first, { clusterName: 'other' });
  foreign.process.start();
  await foreign.process.waitForOutput('this is cluster test, not other');
  expect(await voters(first)).toEqual(['n1', 'n2', 'n3']);
  await foreign.process.end('SIGKILL');

  await third.process.end('SIGTERM');
  const copy = await c.addJoining('n3', first, { join: undefined, peers: `n3=127.0.0.1:1` });
  cpSync(join(c.directory, 'n3'), copy.settingsFile.replace('.yaml', ''), { recursive: true });
  third.process.start();
  await third.waitReady();
  copy.process.start();
  const message = /another running process has the same identity: was a data directory copied\?/;
  await waitFor(
    'the refusal of the copy',
    () => [copy, ...c.nodes].some(({ process }) => message.test(process.output)),
    {
      timeoutMs: 60_000,
    },
  );
  const written = await first.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 5 } });
  expect(written.status).toBe(200);
});
