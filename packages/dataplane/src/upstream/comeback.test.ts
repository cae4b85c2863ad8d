/** The only backend of a pool restarts: requests wait for it where the pool says so. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { Timers } from '../base/timers.ts';
import { startBackend, startProxy } from '../testing/http-bed.ts';
import { rawRequest } from '../testing/raw-tcp.ts';
import { Comeback } from './comeback.ts';

const POST = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nConnection: close\r\n\r\nhi';

test('requests wait while it is gone, and are served when it is back', async () => {
  const first = await startBackend();
  const { port } = first;
  const proxy = await startProxy([port], { upstream: { reconnectMs: 20_000, queueTimeoutMs: 20_000 } });
  await first.close();
  const answers = Promise.all([1, 2, 3].map(() => rawRequest(proxy.port, POST)));
  const { runtime } = proxy.backend('app', 'b1');
  await waitFor('a refusal', () => runtime.suspectUntilMs > 0);
  await startBackend(undefined, port);
  for (const each of await answers) expect(each).toMatch(/^HTTP\/1\.1 200 /);
  expect(runtime.inFlight()).toBe(0);
});

test.each(['http1', 'h2c'] as const)(
  '%s: a request fails after the wait if the backend stays away',
  async (protocol) => {
    const gone = await startBackend();
    const { port } = gone;
    await gone.close();
    const proxy = await startProxy([port], { upstream: { protocol, reconnectMs: 200, queueTimeoutMs: 20_000 } });
    const begun = performance.now();
    expect(await rawRequest(proxy.port, POST)).toMatch(/^HTTP\/1\.1 502 [^]*upstream-connect-failure/);
    expect(performance.now() - begun).toBeGreaterThan(180);
    proxy.aheadMs += 3_600_000;
    expect(await rawRequest(proxy.port, POST)).toMatch(/^HTTP\/1\.1 502 /);
    expect(proxy.backend('app', 'b1').runtime.inFlight()).toBe(0);
  },
);

test('waits once for each absence of a backend', () => {
  let nowMs = 1;
  const timers = new Timers(() => nowMs);
  const comeback = new Comeback({ host: '127.0.0.1', port: 9 }, timers, () => undefined);
  comeback.refused(200);
  expect(comeback.isAwaited).toBe(true);
  nowMs += 1_000;
  timers.advance();
  comeback.refused(200);
  expect(comeback.isAwaited).toBe(false);
  comeback.reached();
  comeback.refused(200);
  expect(comeback.isAwaited).toBe(true);
});
