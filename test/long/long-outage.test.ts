/**
 * Tests a long loss of quorum. The surviving node serves from its last known state, routes around a backend that dies,
 * rejects every write and reports how stale its state is. Recovery must be automatic. FLOTILLA_OUTAGE_SECONDS sets the
 * length of the outage.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { BackendThread } from '@flotilla/cli/testing';
import { waitFor } from '@flotilla/shared/testing';
import { Cluster, targetsOf } from '../harness/cluster.ts';
import type { ClusterNode } from '../harness/cluster.ts';
import { Traffic } from '../harness/traffic.ts';

const OUTAGE_MS = Number(process.env.FLOTILLA_OUTAGE_SECONDS ?? 12) * 1_000;
/** Distinguishes a rejection from a hang on a busy machine. */
const REJECTION_TIMEOUT_MS = 15_000;
const FRESH_MS = 5_000;
const RECOVERY_TIMEOUT_MS = 90_000;
const POLL_INTERVAL_MS = 1_000;
/** A long outage uses a lower request rate to spare the machine. */
const PAUSE_MS = OUTAGE_MS > 60_000 ? 100 : 10;
/** This many requests without a retry show that the node no longer tries the dead backend. */
const AVOIDED_COUNT = 300;

let cluster: Cluster;
let survivor: ClusterNode;
let others: ClusterNode[];
let backend: BackendThread;
beforeAll(async () => {
  // All requests on a dying backend fail at once. Use a large retry budget, because the budget is not under test.
  const retry = { attempts: 2, on: ['connect-failure', 'reset', 502, 503], budgetRatio: 1, budgetMinCount: 1_000 };
  cluster = await Cluster.start({ pool: { retry } });
  survivor = (await cluster.followers())[0]!;
  others = cluster.nodes.filter((node) => node !== survivor);
  backend = cluster.backends[1]!;
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

interface Poll {
  readonly startedMs: number;
  readonly staleMs: number;
  readonly refusedMs: number;
}

async function poll(): Promise<Poll> {
  const startedMs = performance.now();
  const path = '/v1/pools/api/backends/b1';
  const { status, body, headers } = await survivor.call('PATCH', path, { body: { weight: 1 }, timeoutMs: 20_000 });
  const refusedMs = performance.now() - startedMs;
  expect([status, body.error?.code]).toEqual([503, expect.stringMatching(/^NO_(QUORUM|LEADER)$/)]);
  expect(Number(headers.get('retry-after'))).toBeGreaterThan(0);
  const ready = await survivor.call('GET', '/ready');
  expect([ready.status, ready.body.stale]).toEqual([200, true]);
  const { staleMs, quorum } = await survivor.status();
  expect(quorum).toBe(false);
  return { startedMs, staleMs, refusedMs };
}

async function retries(): Promise<number> {
  const { body } = await survivor.call('GET', '/metrics');
  const counts = [...String(body).matchAll(/^flotilla_retries_total\{.*\} (\d+)$/gm)].map(([, count]) => Number(count));
  return counts.reduce((sum, count) => sum + count, 0);
}

it(
  'serves traffic around a dead backend, rejects writes and reports staleness without a quorum',
  async () => {
    const traffic = new Traffic({ targets: targetsOf([survivor]), pauseMs: PAUSE_MS }).start();
    const revision = (await survivor.status()).revision;
    await Promise.all(others.map((node) => node.process.end('SIGKILL')));
    await waitFor('the loss of quorum', async () => !(await survivor.status()).quorum);
    const endMs = performance.now() + OUTAGE_MS;
    const polls: Poll[] = [];
    const watching = (async () => {
      while (performance.now() < endMs) {
        polls.push(await poll());
        await sleep(POLL_INTERVAL_MS);
      }
    })();
    await sleep(OUTAGE_MS / 5);
    await backend.kill();
    // Once this node's own health checks fail, it no longer sends even the first attempt to that backend.
    const isAvoided = async (): Promise<boolean> => {
      const [before, from] = [await retries(), traffic.okCount];
      await waitFor('more responses', () => traffic.okCount >= from + AVOIDED_COUNT, { timeoutMs: 30_000 });
      return (await retries()) === before;
    };
    await waitFor('a dead backend to be avoided', isAvoided, { timeoutMs: 90_000 });
    await sleep(OUTAGE_MS / 5);
    expect(await isAvoided()).toBe(true);
    // The node reports its own view of its peers and the backend, not the last committed one.
    const members = await survivor.call('GET', '/v1/members?consistency=local');
    const alive = (members.body.items as { id: string; alive: boolean }[]).filter((member) => member.alive);
    expect(alive.map(({ id }) => id)).toEqual([survivor.id]);
    const health = await survivor.call('GET', '/v1/health?consistency=local');
    const avoided = (health.body.items as { backend: string; avoidedHere: boolean }[]).filter(
      (item) => item.avoidedHere,
    );
    expect(avoided.map((item) => item.backend)).toEqual([backend.id]);
    await backend.start();
    const served = (): number => traffic.report().okByBackend[backend.id] ?? 0;
    const before = served();
    await waitFor('the backend to be used again', () => served() > before + 20, { timeoutMs: 20_000 });
    await watching;
    const ages = polls.map(({ staleMs }) => staleMs);
    expect(ages).toEqual(ages.toSorted((a, b) => a - b));
    const last = polls.at(-1)!;
    // The age is at least the time from the loss of the quorum to the last poll, give or take the rounding.
    expect(last.staleMs).toBeGreaterThan(last.startedMs - (endMs - OUTAGE_MS) - 1);
    const slowestMs = Math.max(...polls.map(({ refusedMs }) => refusedMs));
    expect(slowestMs).toBeLessThan(REJECTION_TIMEOUT_MS);
    expect((await survivor.status()).revision).toBe(revision);
    const report = await traffic.stop();
    console.info({ outageMs: OUTAGE_MS, polls: polls.length, slowestMs, lastStaleMs: ages.at(-1), ...report });
    expect(report).toMatchObject({ failed: 0, wrong: 0, excused: 0, errors: [] });
  },
  OUTAGE_MS + 120_000,
);

it(
  'recovers automatically when the majority returns',
  async () => {
    for (const node of others) node.process.start();
    await Promise.all(cluster.nodes.map((node) => node.waitReady(RECOVERY_TIMEOUT_MS)));
    const write = () =>
      survivor.call('PATCH', '/v1/pools/api/backends/b1', { body: { weight: 42 }, timeoutMs: 20_000 });
    await waitFor('an accepted write', async () => (await write()).status === 200, { timeoutMs: 20_000 });
    await cluster.converge();
    const isUp = async (): Promise<boolean> => {
      const { body } = await survivor.call('GET', '/v1/health');
      return (body.items as { verdict: string }[]).every(({ verdict }) => verdict === 'up');
    };
    await waitFor('every backend to be up', isUp, { timeoutMs: 20_000 });
    const { quorum, staleMs } = await survivor.status();
    expect([quorum, staleMs < FRESH_MS]).toEqual([true, true]);
    const { body } = await survivor.call('GET', '/v1/health');
    expect((body.items as { avoidedHere: boolean }[]).some(({ avoidedHere }) => avoidedHere)).toBe(false);
  },
  2 * RECOVERY_TIMEOUT_MS,
);
