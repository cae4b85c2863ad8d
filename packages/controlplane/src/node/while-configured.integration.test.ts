/** Counts the periodic tasks of a node without configuration, and checks which background code it loads. */
import { createHook } from 'node:async_hooks';
import { once } from 'node:events';
import { Session } from 'node:inspector/promises';
import { type AddressInfo, createServer } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { TestCluster, TestNode } from '../testing/control-cluster.ts';

const ON_DEMAND = ['acme/issuer.ts', 'acme/order.ts', 'follow/follower.ts', 'visits/visits.ts', 'visits/visitor.ts'];

const session = new Session();
/** The number of calls, by file and name of the function. */
const calls = new Map<string, number>();
const intervals: { readonly _destroyed: boolean }[] = [];
const timers = createHook({
  init(_id, type, _trigger, timer: { _repeat?: number | null; _destroyed: boolean }) {
    if (type === 'Timeout' && timer._repeat && /controlplane\/src\/(?!.*test)/.test(new Error().stack ?? ''))
      intervals.push(timer);
  },
});
let cluster: TestCluster;
let node: TestNode;

async function countCalls(file: string, name: string): Promise<number> {
  for (const { url, functions } of (await session.post('Profiler.takePreciseCoverage')).result) {
    for (const { functionName, ranges } of functions) {
      const key = `${url.split('/').slice(-2).join('/')} ${functionName}`;
      calls.set(key, (calls.get(key) ?? 0) + (ranges[0]?.count ?? 0));
    }
  }
  return calls.get(`${file} ${name}`) ?? 0;
}

const loaded = (): string[] => ON_DEMAND.filter((file) => calls.keys().some((key) => key.startsWith(file)));

/** Returns the number of calls of a function during two rounds of leader tasks. */
async function callsInRounds(file: string, name: string): Promise<number> {
  const rounds = () => countCalls('node/leader-tasks.ts', '#round');
  const [before, first] = [await countCalls(file, name), await rounds()];
  await waitFor('two rounds', async () => (await rounds()) > first + 2);
  return (await countCalls(file, name)) - before;
}

async function send(method: string, path: string, body?: object): Promise<void> {
  const { status, text } = await node.request(path, { method, body });
  expect(status, text).toBeLessThan(300);
}

beforeAll(async () => {
  session.connect();
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true });
  timers.enable();
  // V8 counts only in code that it compiles from now on.
  cluster = new (await import('../testing/control-cluster.ts')).TestCluster();
  [node] = (await cluster.start(1)) as [TestNode];
  await node.whenReady();
});

afterAll(async () => {
  timers.disable();
  session.disconnect();
  await cluster.close();
});

it('runs a fixed number of periodic tasks without configuration, and loads no optional code', async () => {
  expect(await callsInRounds('steering/steering.ts', '#poll')).toBe(0);
  const counts = {
    aligned: await countCalls('runtime/aligned-interval.ts', 'alignedInterval'),
    own: intervals.filter((timer) => !timer._destroyed).length,
  };
  expect(counts, 'put new periodic work into whileConfigured').toEqual({ aligned: 12, own: 2 });
  expect(loaded()).toEqual([]);
});

it('checks for expired leases only while there is one', async () => {
  const checks = () => callsInRounds('locks/expiry-timer.ts', '#check');
  expect(await checks()).toBe(0);
  await send('POST', '/v1/leases/job', { holder: 'a', ttlMs: 1_500 });
  await waitFor('the end of the checks', async () => (await countCalls('locks/expiry-timer.ts', 'close')) === 1);
  expect(await checks()).toBe(0);
});

it('loads and runs the issuer when an ACME certificate is configured', async () => {
  await using ca = createServer((socket) => socket.destroy());
  await once(ca.listen(0, '127.0.0.1'), 'listening');
  const { port } = ca.address() as AddressInfo;
  const acme = { domains: ['shop.example.com'], directory: `https://127.0.0.1:${port}/directory` };
  await send('PUT', '/v1/certificates/shop', { acme });
  await waitFor('the issuer', async () => (await countCalls('acme/issuer.ts', 'run')) > 0);
  expect(loaded()).toEqual(['acme/issuer.ts', 'acme/order.ts']);
});
