/** Tests that the threads of a real node find the limit of a backend together, and that a crash of the control thread ends it. */
import type { ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { httpGet, startHttpBackend } from '@flotilla/dataplane/testing';
import { expectIncidents, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../harness/cluster.ts';

const WORKERS_COUNT = 2;
const WORK_MS = 100;
const FLOOD_COUNT = 80;

/** Starts a backend whose requests wait for workers. It counts the health checks, which need none. */
async function startWorkers() {
  const backlog: ServerResponse[] = [];
  const state = { backlog, busyCount: 0, doneCount: 0, checksCount: 0, isFrozen: false };
  const work = (): void => {
    while (state.busyCount < WORKERS_COUNT && backlog.length > 0 && !state.isFrozen) {
      const response = backlog.shift()!;
      state.busyCount++;
      setTimeout(() => {
        state.busyCount--;
        state.doneCount++;
        response.end();
        work();
      }, WORK_MS);
    }
  };
  const backend = await startHttpBackend('b1', ({ url = '' }, response) => {
    if (url === '/ready') {
      state.checksCount++;
      response.end();
    } else backlog.push(response);
    work();
  });
  onTestFinished(() => backend.close());
  return { port: backend.port, state };
}

test('serves a client during the flood of another, and releases the queue if the control thread crashes', async () => {
  expectIncidents('crash');
  const { port, state } = await startWorkers();
  const routes = [{ match: {}, pool: 'api' }];
  await using cluster = await Cluster.start({
    nodes: 1,
    backends: 0,
    proxyThreads: 2,
    env: { FLOTILLA_DEBUG: '1' },
    document: {
      listeners: [{ name: 'web', port: 8080, protocol: 'http', trustedProxies: ['127.0.0.0/8'], routes }],
      pools: [
        {
          name: 'api',
          adaptive: true,
          learnLimit: true,
          health: { path: '/ready', timeoutMs: 20_000, intervalMs: 300_000 },
          backends: [{ id: 'b1', address: `127.0.0.1:${port}` }],
        },
      ],
    },
  });
  await cluster.waitAllBackendsUp('all');
  const node = cluster.node('n1');
  // New connections spread the requests of each client over both threads.
  const get = (client: string) =>
    httpGet(node.webPort, { headers: { 'x-forwarded-for': client, connection: 'close' } });
  // The pool learns that its normal load is one worker for half of the time.
  for (let count = 0; count < 24; count++) await get('10.0.0.1').then(() => sleep(WORK_MS));
  const { checksCount } = state;

  let isFlooding = true;
  onTestFinished(() => void (isFlooding = false));
  const flood = async (): Promise<void> => {
    for (let status = 200; status === 200; status = isFlooding ? status : 0)
      status = (await get('10.0.0.2').catch(() => ({ status: 0 }))).status;
  };
  for (let count = 0; count < FLOOD_COUNT; count++) void flood();
  await waitFor('the backlog', () => state.backlog.length > FLOOD_COUNT / 4, { everyMs: 5 });
  // A flood is limited once it has delayed somebody else.
  expect((await get('10.0.0.1')).status).toBe(200);
  await waitFor('the flood to wait in the proxy', () => state.backlog.length < FLOOD_COUNT / 6, { timeoutMs: 15_000 });
  const doneBefore = state.doneCount;
  expect((await get('10.0.0.1')).status).toBe(200);
  expect(state.doneCount - doneBefore, 'the requests that were served first').toBeLessThan(FLOOD_COUNT / 2);
  await node.process.waitForOutput('a backend has no free worker');
  expect(state.checksCount, 'the health checks').toBe(checksCount);

  state.isFrozen = true;
  expect(state.backlog.length).toBeLessThan(FLOOD_COUNT / 2);
  node.process.signal('SIGUSR2');
  await node.process.waitForOutput('thread crashed');
  await waitFor('the whole flood at the backend', () => state.backlog.length >= FLOOD_COUNT);
});
