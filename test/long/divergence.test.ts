/** Story: the state of one replica becomes another one, which must never happen; it is found, fenced, and heals itself. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { Cluster, type ClusterNode, targetsOf } from '../harness/cluster.ts';
import { Traffic } from '../harness/traffic.ts';

/** For machines that are busy with other work; by itself it takes some seconds. */
const HEALED_WITHIN_MS = 60_000;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({
    env: { FLOTILLA_DEBUG: 'diverge' },
    settings: { drainMs: 500 },
  });
  const [node] = cluster.nodes;
  // Long enough to look at a fenced node.
  const settings = { drainPropagationMs: 2_000 };
  const document = (await node!.call('GET', '/v1/config')).body as object;
  await node!.call('PUT', '/v1/config?wait=all', { body: { ...document, settings } });
});
beforeEach(() => expectIncidents('divergence', 'quarantine'));
afterAll(() => cluster?.[Symbol.asyncDispose]());

const reasonsOf = async (node: ClusterNode): Promise<string> =>
  ((await node.call('GET', '/ready')).body as { reasons: string[] }).reasons.join();

/** Makes it differ and waits until it says so itself. */
async function fenced(node: ClusterNode): Promise<void> {
  node.process.signal('SIGUSR2');
  await waitFor(`${node.id} to be fenced`, async () => (await reasonsOf(node)).includes('quarantined'), {
    timeoutMs: HEALED_WITHIN_MS,
    everyMs: 20,
  });
}

interface Member {
  readonly id: string;
  readonly incarnation: string;
  readonly voter: boolean;
  readonly ready: boolean;
  readonly drain: object | null;
  readonly healed: object | null;
}

async function memberOf(asked: ClusterNode, id: string): Promise<Member | undefined> {
  const { items } = (await asked.call('GET', '/v1/members')).body as { items?: readonly Member[] };
  return items?.find((member) => member.id === id);
}

/** Another replica than before votes and serves under this name. */
async function healed(node: ClusterNode, former: string): Promise<void> {
  const other = cluster.nodes.find((one) => one !== node)!;
  await waitFor(
    `${node.id} to be a voter again`,
    async () => {
      const member = await memberOf(other, node.id);
      return member?.voter === true && member.ready && member.drain === null && member.incarnation !== former;
    },
    { timeoutMs: HEALED_WITHIN_MS, everyMs: 20 },
  );
  expect((await memberOf(other, node.id))?.healed).not.toBeNull();
  expect((await fetch(`http://127.0.0.1:${node.webPort}/`)).status).toBe(200);
  await cluster.converge();
}

const incarnationOf = async (node: ClusterNode): Promise<string> => (await node.status()).node.incarnation;

it('a follower that diverges is fenced, answers nothing that could be wrong, and rejoins', async () => {
  const leader = await cluster.leader();
  const [odd] = (await cluster.followers()) as [ClusterNode];
  const former = await incarnationOf(odd);
  const others = cluster.nodes.filter((node) => node !== odd);
  const traffic = new Traffic({ targets: targetsOf(others) }).start();
  const startedMs = performance.now();
  await fenced(odd);
  const read = await odd.call('GET', '/v1/pools/api/backends/b1?consistency=local');
  expect([read.status, read.body.error.code, read.body.error.retry]).toEqual([503, 'QUARANTINED', 'other-node']);
  const write = await odd.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 9 } });
  expect(write.body.error.code).toBe('QUARANTINED');
  const seen = await waitFor('the others to know', async () => {
    const member = await memberOf(leader, odd.id);
    return member?.ready === false ? member : null;
  });
  expect(seen.drain).toMatchObject({ reason: expect.stringContaining('fenced'), fence: { index: expect.any(Number) } });
  const undo = await leader.call('DELETE', `/v1/members/${odd.id}/drain`);
  expect([undo.status, undo.body.error.code]).toEqual([409, 'CONFLICT']);
  await healed(odd, former);
  console.log(
    `${odd.id} was healed after ${Math.round(performance.now() - startedMs)} ms, 2,000 of them for its drain`,
  );
  const summaries = (await leader.call('GET', '/v1/audit')).body.items
    .filter(({ target }: { target: string }) => target === odd.id)
    .map(({ summary }: { summary: string }) => summary)
    .join('\n');
  expect(summaries).toMatch(/digest at index \d+ is \w+, not \w+/);
  expect(summaries).toContain('its state differs in: backends (api/b1)');
  expect(summaries).toContain('heals itself');
  for (const node of [leader, odd]) expect(node.process.output).toContain('"where":"backends (api/b1)"');
  expect(readdirSync(join(cluster.directory, odd.id)).join()).toContain('raft.fenced-');
  expect((await leader.call('PATCH', '/v1/pools/api/backends/b1?wait=all', { body: { weight: 50 } })).status).toBe(200);
  expect(await traffic.stop()).toMatchObject({ failed: 0, wrong: 0, faults: [] });
});

it('the second time within a day it stays out, over a restart, and is taken in again with another disk', async () => {
  const leader = await cluster.leader();
  const odd = await healedBefore(leader);
  await fenced(odd);
  const advice = async (): Promise<boolean> => (await reasonsOf(odd)).includes(`flotilla members remove ${odd.id}`);
  await waitFor('the advice', advice);
  await odd.process.end();
  odd.process.start();
  await waitFor('the fence to hold', advice, { timeoutMs: HEALED_WITHIN_MS });
  await odd.process.end();
  rmSync(join(cluster.directory, odd.id), { recursive: true });
  await waitFor('its removal', async () => (await leader.call('DELETE', `/v1/members/${odd.id}`)).status === 200);
  const again = await cluster.addJoining(odd.id, leader);
  again.process.start();
  await again.waitReady();
  (cluster.nodes as ClusterNode[]).splice(cluster.nodes.indexOf(odd), 1);
  await cluster.converge();
});

/** What its log says at each step of its way back, the last one after its restart. */
const STEPS = [
  'its state differs from the other nodes',
  'differences between the state of this node and the leader',
  'healing: this node rejoins',
  'the cluster accepted the new replica',
  'moved the differing data aside',
  'healed: using',
];

it('a leader that diverges leads no longer, and heals itself though it is killed at each of its steps', async () => {
  await cluster.countedIn();
  const leader = await cluster.leader();
  const former = await incarnationOf(leader);
  await fenced(leader);
  const other = cluster.nodes.find((node) => node !== leader)!;
  await waitFor('another leader', async () => {
    const { body } = await other.call('GET', '/v1/leader');
    return body.id !== undefined && body.id !== leader.id;
  });
  for (const step of STEPS) {
    await waitFor(step, () => leader.process.output.includes(step), { timeoutMs: HEALED_WITHIN_MS, everyMs: 1 });
    await leader.process.end('SIGKILL');
    leader.process.start();
  }
  await healed(leader, former);
  const written = await other.call('PATCH', '/v1/pools/api/backends/b2', { body: { weight: 60 } });
  expect(written.body.changed).toBe(true);
});

async function healedBefore(asked: ClusterNode): Promise<ClusterNode> {
  for (const node of cluster.nodes) if ((await memberOf(asked, node.id))?.healed) return node;
  throw new Error('no node has healed itself');
}
