/**
 * Story: the power is cut. All three nodes are killed at once while they are written, read and browsed through, and start
 * again while their clients go on asking; several times. Required after each: every promise is kept on every node, the states
 * are equal, and no node is quarantined.
 */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { rounds, waitFor } from '@flotilla/shared/testing';
import type { ApiCall } from '../harness/api.ts';
import { Cluster, targetsOf, TEST_HEALTH } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { Pins } from '../harness/pins.ts';
import { Promises } from '../harness/promises.ts';
import type { Kept } from '../harness/promises.ts';

const CUTS = rounds(2, 10);
/** For a machine that does much else; on an idle one each cut takes a few seconds. */
const TIMEOUT_MS = 900_000;
/** Each cut finds a snapshot that is new, with a log of some length behind it. */
const SNAPSHOT_EVERY = 100;
const CHANGES_BEFORE_CUT = 100;
const CHANGES_AFTER_CUT = 10;
/** Not more than the history keeps. */
const CHANGES_MAX = 900;
const HISTORY_LIMIT = 1_000;
/** On a busy machine; a second on an idle one. */
const SOON = { timeoutMs: 120_000, everyMs: 10 };
/** Written all at once, so that a busy machine, too, gets through many in one batch. */
const WEIGHTS = Array.from({ length: 30 }, (_, at) => `w${at + 1}`);
/** So large that reading it takes a while: requests arrive before the state is there. */
const BALLAST_BACKENDS = 20;
const BALLAST_TAGS = 20;
const BALLAST_CHARS = 1_000;

const backend = (id: string, tags = {}): object => ({ id, address: '127.0.0.1:9', tags });
const tags = Object.fromEntries(Array.from({ length: BALLAST_TAGS }, (_, at) => [`t${at}`, 'x'.repeat(BALLAST_CHARS)]));

const weight = (id: string): Kept => ({
  name: `weight of ${id}`,
  inHistory: `backend ledger/${id}`,
  valueOf: (number) => 1 + (number % 1_000),
  write: (call, value, timeoutMs) =>
    call('PATCH', `/v1/pools/ledger/backends/${id}?wait=commit`, { body: { weight: value }, timeoutMs }),
  read: async (call) => (await local(call, `/v1/pools/ledger/backends/${id}`)).weight,
});

const KEPT: readonly Kept[] = [
  ...WEIGHTS.map(weight),
  {
    name: 'failures until a verdict',
    inHistory: 'pool api',
    // Never the initial value: a write that changes nothing has no row in the history.
    valueOf: (number) => TEST_HEALTH.unhealthyAfter + 1 + (number % 90),
    write: (call, value, timeoutMs) =>
      call('PATCH', '/v1/pools/api?wait=commit', { body: { health: { unhealthyAfter: value } }, timeoutMs }),
    read: async (call) => (await local(call, '/v1/pools/api')).health.unhealthyAfter,
    pauseMs: 20,
  },
  {
    name: 'a whole pool',
    inHistory: 'pool other',
    valueOf: (number) => `b${number}`,
    write: (call, value, timeoutMs) =>
      call('PUT', '/v1/pools/other?wait=commit', {
        body: { health: { protocol: 'none' }, backends: [backend(String(value))] },
        timeoutMs,
      }),
    read: async (call) => (await local(call, '/v1/pools/other')).backends[0].id,
    pauseMs: 20,
  },
  {
    name: 'drain of n3',
    inHistory: null,
    valueOf: (number) => `reason ${number}`,
    write: (call, value, timeoutMs) =>
      call('PUT', '/v1/members/n3/drain?force=true', { body: { reason: value, propagationMs: 600_000 }, timeoutMs }),
    read: async (call) => (await local(call, '/v1/members/n3/drain')).reason,
    pauseMs: 20,
  },
];

async function local(call: ApiCall, path: string) {
  const { status, body } = await call('GET', `${path}?consistency=local`);
  expect(status, `${path}: ${JSON.stringify(body)}`).toBe(200);
  return body;
}

async function history(call: ApiCall): Promise<readonly { readonly revision: number }[]> {
  const { status, body } = await call('GET', `/v1/config/history?consistency=local&limit=${HISTORY_LIMIT}`);
  expect(status).toBe(200);
  return body.items;
}

let cluster: Cluster;
let nodes: readonly ClusterNode[];

beforeAll(async () => {
  cluster = await Cluster.start({
    pool: { affinity: { type: 'header', name: 'x-user', ttlMs: 3_600_000 } },
    env: { FLOTILLA_SNAPSHOT_EVERY: String(SNAPSHOT_EVERY) },
  });
  ({ nodes } = cluster);
  const silent = { health: { protocol: 'none' } };
  const ballast = Array.from({ length: BALLAST_BACKENDS }, (_, at) => backend(`x${at}`, tags));
  const pools = { ballast, ledger: WEIGHTS.map((id) => backend(id)) };
  for (const [name, backends] of Object.entries(pools)) {
    const { status, body } = await nodes[0]!.call('PUT', `/v1/pools/${name}`, { body: { ...silent, backends } });
    if (status >= 300) throw new Error(`pool ${name}: ${status} ${JSON.stringify(body)}`);
  }
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

/** n3 is being drained all the while, which is the only reason that it may have. */
async function isBack(node: ClusterNode): Promise<boolean> {
  const { body } = await node.call('GET', '/ready', { timeoutMs: 2_000 });
  return (body.reasons as string[]).every((reason) => reason === 'draining');
}

const rows = new Map<number, string>();

/** Every row is the same on every node and stays so; every acknowledged change has one. */
async function checkHistory(promises: Promises): Promise<void> {
  const promised = promises.revisions.splice(0);
  for (const { id, call } of nodes) {
    const items = await history(call);
    const found = new Map<number, string>();
    for (const row of items) {
      const text = JSON.stringify(row);
      found.set(row.revision, text);
      expect(text, `${id}: revision ${row.revision}`).toBe(rows.get(row.revision) ?? text);
      rows.set(row.revision, text);
    }
    for (const { revision, inHistory } of promised) {
      expect(found.get(revision), `${id}: revision ${revision}`).toContain(inHistory);
    }
  }
}

/** All at once, and again at once. Answers how long it took until all were back. */
async function cutPower(): Promise<number> {
  const cutMs = performance.now();
  await Promise.all(nodes.map((node) => node.process.end('SIGKILL')));
  for (const node of nodes) node.process.start();
  await Promise.all(nodes.map((node) => waitFor(`${node.id} to be back`, () => isBack(node), SOON)));
  return Math.round(performance.now() - cutMs);
}

async function checkAll(promises: Promises, pins: Pins): Promise<void> {
  await cluster.converge(SOON.timeoutMs);
  for (const { id, call } of nodes) {
    await promises.check(id, call);
    await pins.check(id, call);
    expect((await call('GET', '/metrics')).body, id).toContain('flotilla_members_fenced 0\n');
  }
  expect([...promises.faults, ...pins.faults]).toEqual([]);
  await checkHistory(promises);
}

it(
  'keeps every promise when all nodes are killed at once, repeatedly',
  async () => {
    const calls = nodes.map(({ call }) => call);
    const promises = new Promises(calls, KEPT);
    const pins = new Pins({ header: 'x-user', pool: 'api', targets: targetsOf(nodes), calls });
    const backMs: number[] = [];
    onTestFinished(() => {
      const kept = `${promises.acknowledged} changes and ${pins.count} pins kept, ${promises.reads} reads`;
      console.log(`${kept}; ms from the kill until all were ready: ${backMs.join(' ')}`);
    });
    const changes = (text: string, count: number): Promise<unknown> => {
      const until = promises.acknowledged + count;
      return waitFor(text, () => promises.acknowledged >= until, SOON);
    };
    for (let cut = 0; cut < CUTS; cut += 1) {
      promises.resume(CHANGES_MAX, '/v1/pools/ledger/backends/w1');
      pins.resume();
      await changes('changes before the cut', CHANGES_BEFORE_CUT);
      backMs.push(await cutPower());
      await changes('changes after the cut', CHANGES_AFTER_CUT);
      await Promise.all([promises.pause(), pins.pause()]);
      await checkAll(promises, pins);
    }
    expect(pins.count).toBeGreaterThan(0);
    expect(promises.reads).toBeGreaterThan(0);
  },
  TIMEOUT_MS,
);
