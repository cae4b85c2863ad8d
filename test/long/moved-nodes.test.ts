/** Story: nodes come back with their disks under other addresses, one, then the leader, then all at once, then one without being told. */
import { readFileSync, writeFileSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Cluster } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';

const FOUND_WITHIN_MS = 30_000;
let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ backends: 1 });
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

type Settings = Record<string, string>;
const settingsOf = (node: ClusterNode): Settings => parse(readFileSync(node.settingsFile, 'utf8')) as Settings;

function set(node: ClusterNode, changed: Readonly<Settings>): void {
  writeFileSync(node.settingsFile, stringify({ ...settingsOf(node), ...changed }));
}

/** `peers` with other places for some. */
const withMoved = (peers: string, moved: ReadonlyMap<string, string>): string =>
  peers
    .split(',')
    .map((peer) => {
      const [id = '', place = ''] = peer.split('=');
      return `${id}=${moved.get(id) ?? place}`;
    })
    .join(',');

/** Other Raft addresses for these nodes, which are stopped; only they are told. */
async function move(nodes: readonly ClusterNode[]): Promise<Map<string, string>> {
  const ports = await freePorts(nodes.length);
  const moved = new Map(nodes.map(({ id }, at) => [id, `127.0.0.1:${ports[at]}`] as const));
  for (const node of nodes)
    set(node, { raftListen: moved.get(node.id) ?? '', peers: withMoved(settingsOf(node)['peers'] ?? '', moved) });
  return moved;
}

async function expectListed(moved: ReadonlyMap<string, string>): Promise<void> {
  const isListed = async (node: ClusterNode): Promise<boolean> => {
    const { items } = (await node.call('GET', '/v1/members')).body as { items: { id: string; raft: string }[] };
    return [...moved].every(([id, raft]) => items.some((item) => item.id === id && item.raft === raft));
  };
  await waitFor('the new addresses on every node', async () =>
    (await Promise.all(cluster.nodes.map(isListed))).every(Boolean),
  );
}

it('a follower moves, then the leader: each is ready again, and the others list where it is', async () => {
  const [follower] = await cluster.followers();
  for (const node of [follower, await cluster.leader()]) {
    if (node === undefined) throw new Error('no follower');
    await node.process.end('SIGTERM');
    const moved = await move([node]);
    node.process.start();
    await node.waitReady(FOUND_WITHIN_MS);
    await expectListed(moved);
  }
  await cluster.converge();
});

it('all three move at once: the new peers tell them where the others are', async () => {
  await Promise.all(cluster.nodes.map((node) => node.process.end('SIGTERM')));
  const moved = await move(cluster.nodes);
  for (const node of cluster.nodes) node.process.start();
  await Promise.all(cluster.nodes.map((node) => node.waitReady(FOUND_WITHIN_MS)));
  await expectListed(moved);
  await cluster.converge();
});

it('all three move and one is told nothing but where an API is, with which it finds them', async () => {
  await Promise.all(cluster.nodes.map((node) => node.process.end('SIGTERM')));
  const [n1, n2, n3] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  const moved = await move([n1, n2, n3]);
  for (const node of [n1, n2]) node.process.start();
  await Promise.all([n1, n2].map((node) => node.waitReady(FOUND_WITHIN_MS)));
  const { peers: _, ...rest } = settingsOf(n3);
  writeFileSync(n3.settingsFile, stringify({ ...rest, join: n1.api }));
  n3.process.start();
  await n3.waitReady(FOUND_WITHIN_MS);
  await expectListed(moved);
});

it('one that cannot find the others says why, in its log and to whoever asks whether it is ready', async () => {
  const [n1, n2, n3] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
  await Promise.all([n1, n2, n3].map((node) => node.process.end('SIGKILL')));
  n1.process.start();
  const reasons = async (): Promise<string> => String((await n1.call('GET', '/ready')).body.reasons);
  await waitFor('their absence', async () => {
    const text = await reasons();
    if (!['n2', 'n3'].every((id) => text.includes(`${id}: connection refused at 127`))) throw new Error(text);
    return true;
  });
  // Written when the node looks again.
  await waitFor('the log line', () => n1.process.output.includes('cannot find the other members'));
  expect(n1.process.output).toContain('FLOTILLA_JOIN=<API address of a member>');
});
