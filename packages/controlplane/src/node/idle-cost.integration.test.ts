/** Counts the API calls between nodes and the log entries, to show that neither grows per node with the cluster. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { MemberStatus } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { OBSERVE_HEARTBEAT_MS } from '../features/health/limits.ts';
import { TestCluster, type TestNode } from '../testing/control-cluster.ts';

const CHANNEL = 'http.server.request.start';
const POLL = '/ready?load=true';
const NODES_COUNT = 9;

const directory = mkdtempSync(join(tmpdir(), 'flotilla-secrets-'));

function withSecretFile(id: string) {
  const [file, none] = [join(directory, id), { location: 'its settings', files: [] }];
  writeFileSync(file, 'between us\n');
  return { sources: { secret: { location: file, files: [file] }, key: none, ca: none, token: none } };
}

const cluster = new TestCluster(withSecretFile('n1'));
const calls: string[] = [];
const record = (message: unknown): void => void calls.push((message as { request: IncomingMessage }).request.url ?? '');

beforeAll(async () => {
  subscribe(CHANNEL, record);
  const [first] = (await cluster.start(1)) as [TestNode];
  await first.whenReady();
  for (let number = 2; number <= NODES_COUNT; number++)
    await cluster.join(`n${number}`, first, withSecretFile(`n${number}`));
  for (const node of cluster.nodes) await node.whenReady();
});

afterAll(async () => {
  unsubscribe(CHANNEL, record);
  await cluster.close();
  rmSync(directory, { recursive: true });
});

async function ordinaryNodes(): Promise<[TestNode, TestNode]> {
  const leader = await cluster.leader();
  return cluster.nodes.filter((node) => node !== leader).slice(-2) as [TestNode, TestNode];
}

const membersOf = async (node: TestNode): Promise<MemberStatus[]> =>
  (await node.request('/v1/members?consistency=local')).body.items;

it('gives each of nine idle nodes no more calls and log entries than one of three', async () => {
  const [node] = await ordinaryNodes();
  const index = async (): Promise<number> => (await node.request('/v1/status')).body.appliedIndex;
  // The cluster is idle only once it has chosen its voters. A slow machine makes both rates lower.
  await waitFor('an idle period', async () => {
    const [startMs, startIndex] = [performance.now(), await index()];
    calls.length = 0;
    await waitFor('the longest period of a small cluster', () => performance.now() - startMs > OBSERVE_HEARTBEAT_MS);
    const [callsCount, entriesCount] = [calls.length, (await index()) - startIndex];
    const seconds = (performance.now() - startMs) / 1_000;
    expect(callsCount).toBeGreaterThan(0);
    // Among three nodes, each gets two calls per second, and applies 1.75 entries.
    expect(callsCount / NODES_COUNT / seconds).toBeLessThan(1.5);
    expect(entriesCount / seconds).toBeLessThan(2);
    return true;
  });
});

it('calls no peer for a write, a scrape or the status', async () => {
  const [node] = await ordinaryNodes();
  calls.length = 0;
  expect((await node.request('/v1/pools/web', { method: 'PUT', body: { backends: [] } })).status).toBeLessThan(300);
  await node.request('/metrics');
  await node.request('/v1/status');
  expect(calls.filter((path) => path !== POLL)).toEqual(['/v1/pools/web', '/metrics', '/v1/status']);
});

it('distributes a new secret with one transfer to each member', async () => {
  const [starter, coordinator] = await ordinaryNodes();
  const { body, text } = await starter.request('/v1/rotation', { method: 'POST', body: { kind: 'secret' } });
  expect(body.external, text).toBe(false);
  calls.length = 0;
  // These nodes store their files, but have no supervisor to load them, so the step itself cannot succeed.
  await coordinator.request('/v1/rotation/steps', { method: 'POST', body: { id: body.id } });
  const files = cluster.nodes.map(({ settings }) => readFileSync(join(directory, settings.nodeId), 'utf8'));
  expect([...new Set(files)]).toEqual([expect.stringContaining('accept:')]);
  // The coordinator lacks the secret too, and requests it from all members.
  expect(calls.filter((path) => path.startsWith('/v1/rotation/transfers')).length).toBeLessThan(2 * NODES_COUNT);
});

it('polls the peers for the member list of an ordinary node, with and without a quorum', async () => {
  const [first, second] = await ordinaryNodes();
  await waitFor('the progress of all members', async () =>
    (await membersOf(first)).every(({ matchIndex }) => matchIndex !== null),
  );
  await Promise.all(cluster.nodes.filter((node) => node !== second).map((node) => node.stop()));
  await waitFor('the loss of the quorum', async () => (await second.request('/v1/status')).body.quorum === false);
  await waitFor('one live member', async () => (await membersOf(second)).filter(({ alive }) => alive).length === 1);
});
