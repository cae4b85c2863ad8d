/** The only backend of a pool restarts: requests wait for it where the pool says so. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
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

test.each(['http1', 'h2c'] as const)('%s: whoever stays away is waited for once', async (protocol) => {
  const gone = await startBackend();
  const { port } = gone;
  await gone.close();
  const proxy = await startProxy([port], { upstream: { protocol, reconnectMs: 200, queueTimeoutMs: 20_000 } });
  const begun = performance.now();
  expect(await rawRequest(proxy.port, POST)).toMatch(/^HTTP\/1\.1 502 [^]*upstream-connect-failure/);
  expect(performance.now() - begun).toBeGreaterThan(180);
  proxy.aheadMs += 3_600_000;
  const isAwaited = vi.spyOn(Comeback.prototype, 'isAwaited', 'get');
  onTestFinished(() => isAwaited.mockRestore());
  expect(await rawRequest(proxy.port, POST)).toMatch(/^HTTP\/1\.1 502 /);
  expect(isAwaited).toHaveReturnedWith(false);
  expect(isAwaited).not.toHaveReturnedWith(true);
  expect(proxy.backend('app', 'b1').runtime.inFlight()).toBe(0);
});
