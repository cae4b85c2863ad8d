/** Tests that a thread sheds load under sustained event loop delay, but not after a single pause. */
import { Agent } from 'node:http';
import { expect, test } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { Timers } from '../base/timers.ts';
import { httpGet, startHttpBackend } from '../testing/http-backend.ts';
import { startFixture, get } from '../testing/http-fixture.ts';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import { rawRequest } from '../testing/raw-tcp.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { Overload } from './overload.ts';

const CLIENTS = 200;

const shedRatioAfter = (...delaysMs: number[]): number => {
  const overload = new Overload();
  for (const delayMs of delaysMs) overload.recordDelay(delayMs);
  return overload.shedRatio;
};

test.each([
  ['short delays', [0, 1, 20, 3, 0, 5], 0],
  ['a single 30-second pause', [1, 30_000, 1, 2, 1], 0],
  ['two pauses in a row', [1, 5_000, 5_000, 1, 2], 0],
  ['delays just below the threshold', [1_900, 1_900, 1_900, 1_900, 1_900], 0],
  ['sustained delays', [6_000, 7_000, 8_000, 6_000, 9_000], 0.5],
  ['very long sustained delays', [50_000, 50_000, 50_000, 50_000, 50_000], 1],
  ['delays that have ended', [9_000, 9_000, 9_000, 9_000, 9_000, 10], 0],
])('computes the shed ratio for %s', (_, delaysMs, ratio) => {
  expect(shedRatioAfter(...delaysMs)).toBeCloseTo(ratio);
});

test('timers report the event loop delay', () => {
  let nowMs = 0;
  const delays: number[] = [];
  const timers = new Timers(
    () => nowMs,
    (delayMs) => delays.push(delayMs),
  );
  for (const stepMs of [20, 20, 320, 20]) {
    nowMs += stepMs;
    timers.advance();
  }
  expect(delays).toEqual([0, 0, 300, 0]);
});

test('responds to a shed request with 503 and Retry-After without contacting a backend', async () => {
  const { proxy, backend, port } = await startFixture();
  proxy.shedRatio = 1;
  const response = await rawRequest(port, get());
  expect(response).toMatch(/^HTTP\/1\.1 503 [^]*X-Flotilla-Error: overload\r\n[^]*Retry-After: 1\r\n/);
  expect(backend.received).toBe('');
  expect(proxy.stats.snapshot().errors).toContainEqual(['web', 'overload', 1]);
  proxy.shedRatio = 0;
  await waitFor('service', async () => (await rawRequest(port, get())).startsWith('HTTP/1.1 200'));
});

test('an overloaded thread sheds some requests and serves all again after it recovers', async () => {
  const backend = await startHttpBackend('b1');
  const threads = startProxyThreads({ shed: { fromMs: 300, allMs: 3_000 } });
  const agent = new Agent({ keepAlive: true });
  try {
    const [port = 0] = await freePorts(1);
    const pools = [poolSpec('app', { backends: [backendSpec('b1', { port: backend.port })] })];
    await threads.apply(
      routingSnapshot({ listeners: [listenerSpec('web', { port, routes: [routeTo('app')] })], pools }),
    );
    const [thread] = threads.threads;
    const shed = async (): Promise<number> =>
      (await thread!.stats()).errors.find(([, reason]) => reason === 'overload')?.[2] ?? 0;
    const sendRequest = () => httpGet(port, { agent }).catch(() => null);
    await Promise.all(Array.from({ length: CLIENTS }, sendRequest));
    let isBehind = true;
    const statuses: (number | undefined)[] = [];
    const clients = Array.from({ length: CLIENTS }, async () => {
      while (isBehind) statuses.push((await sendRequest())?.status);
    });
    // Each stall exceeds the threshold, and there are enough of them to fill the window.
    thread!.stall({ turns: 9, ms: 550 });
    await waitFor('requests to be shed', async () => (await shed()) > 0, { timeoutMs: 45_000 });
    isBehind = false;
    await Promise.all(clients);
    expect(statuses).toContain(503);
    expect(statuses.slice(statuses.indexOf(503))).toContain(200);
    const servesAll = async (): Promise<boolean> => {
      const responses = await Promise.all(Array.from({ length: CLIENTS }, sendRequest));
      return responses.every((response) => response?.status === 200);
    };
    await waitFor('all requests to succeed', servesAll, { timeoutMs: 45_000 });
  } finally {
    agent.destroy();
    await threads.close();
    await backend.close();
  }
});
