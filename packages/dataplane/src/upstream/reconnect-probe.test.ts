/** Tests that requests wait for a restarting backend if the pool sets `reconnectMs`. */
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { Timers } from '../base/timers.ts';
import { startBackend, startProxy } from '../testing/http-fixture.ts';
import { rawRequest } from '../testing/raw-tcp.ts';
import { ReconnectProbe } from './reconnect-probe.ts';

const POST = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nConnection: close\r\n\r\nhi';

test('holds requests while the backend is down and serves them when it returns', async () => {
  const [port = 0] = await freePorts(1);
  const first = await startBackend(undefined, port);
  const proxy = await startProxy([port], { upstream: { reconnectMs: 20_000, queueTimeoutMs: 20_000 } });
  await first.close();
  const responses = Promise.all([1, 2, 3].map(() => rawRequest(proxy.port, POST)));
  const { runtime } = proxy.backend('app', 'b1');
  await waitFor('a refusal', () => runtime.suspectUntilMs > 0);
  await startBackend(undefined, port);
  for (const response of await responses) expect(response).toMatch(/^HTTP\/1\.1 200 /);
  expect(runtime.inFlight()).toBe(0);
});

test('sends requests to the other backend for as long as it waits for one', async () => {
  const [port] = await freePorts(1);
  const [stopped, running] = [await startBackend(undefined, port), await startBackend()];
  const upstream = { reconnectMs: 600_000, queueTimeoutMs: 600_000 };
  const proxy = await startProxy([stopped.port, running.port], { upstream });
  await stopped.close();
  const post = async () => expect(await rawRequest(proxy.port, POST)).toMatch(/^HTTP\/1\.1 200 /);
  await Promise.all([post(), post()]);
  const { runtime } = proxy.backend('app', 'b1');
  runtime.suspectUntilMs = 0;
  await waitFor('renewed suspicion', () => runtime.suspectUntilMs > 0);
  await Promise.all([post(), post()]);
});

test.each(['http1', 'h2c'] as const)(
  '%s: fails a request after reconnectMs if the backend stays down',
  async (protocol) => {
    const [port = 0] = await freePorts(1);
    const proxy = await startProxy([port], { upstream: { protocol, reconnectMs: 200, queueTimeoutMs: 20_000 } });
    const startedMs = proxy.timers.nowMs;
    expect(await rawRequest(proxy.port, POST)).toMatch(/^HTTP\/1\.1 502 [^]*upstream-connect-failure/);
    expect(proxy.timers.nowMs - startedMs).toBeGreaterThan(180);
    proxy.aheadMs += 3_600_000;
    expect(await rawRequest(proxy.port, POST)).toMatch(/^HTTP\/1\.1 502 /);
    expect(proxy.backend('app', 'b1').runtime.inFlight()).toBe(0);
  },
);

test('waits only once per backend outage', () => {
  let nowMs = 1;
  const timers = new Timers(() => nowMs);
  const probe = new ReconnectProbe({ host: '127.0.0.1', port: 9, record: () => {} }, timers, () => undefined);
  probe.refused(200);
  expect(probe.isWaiting).toBe(true);
  nowMs += 1_000;
  timers.advance();
  probe.refused(200);
  expect(probe.isWaiting).toBe(false);
  probe.reached();
  probe.refused(200);
  expect(probe.isWaiting).toBe(true);
});
