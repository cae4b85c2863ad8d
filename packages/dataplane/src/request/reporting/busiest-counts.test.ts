/** Tests what real requests add to the busiest clients and paths. */
import { waitFor } from '@flotilla/shared/testing';
import { expect, test } from 'vitest';
import { SLOW_WAIT_MS } from '../../base/busiest/busiest.ts';
import { GAVE_UP_AFTER_MS } from '../../limits.ts';
import { get, startFixture } from '../../testing/http-fixture.ts';
import type { InProcessProxy } from '../../testing/in-process-proxy.ts';
import { rawClient, rawRequest } from '../../testing/raw-tcp.ts';

function reportAfter(proxy: InProcessProxy, requestsCount: number) {
  return waitFor('the requests', () => {
    const report = proxy.busiest.report(null, 10);
    return report.requestsCount === requestsCount ? report : undefined;
  });
}

async function pass(proxy: InProcessProxy, delayMs: number): Promise<void> {
  const untilMs = proxy.timers.nowMs + delayMs;
  await waitFor('the delay', () => proxy.timers.nowMs > untilMs + 50);
}

test('counts the client behind a trusted proxy, and leaves out the query', async () => {
  const { proxy, port } = await startFixture(undefined, { listener: { trustedProxies: ['127.0.0.1'] } });
  await rawRequest(port, 'not a request\r\n\r\n');
  await rawRequest(port, get('X-Forwarded-For: 10.1.2.3\r\n', '/orders/7?token=secret'));
  const report = await reportAfter(proxy, 1);
  expect(report.clients).toMatchObject([{ client: '10.1.2.3', example: 'a/orders/*' }]);
  expect(JSON.stringify(report)).not.toContain('secret');
});

test('counts malformed and shed requests for their client', async () => {
  const { proxy, port } = await startFixture();
  await rawRequest(port, 'not a request\r\n\r\n');
  proxy.shedRatio = 1;
  await rawRequest(port, get());
  const report = await reportAfter(proxy, 2);
  expect(report.clients).toMatchObject([{ client: '127.0.0.1', refusedCount: 1, failedCount: 1 }]);
  expect(report.busiestPaths).toMatchObject([{ path: '/', failure: 'overload' }]);
});

test('counts a request as slow and failed if its client gives up', async () => {
  const { proxy, backend, port } = await startFixture(() => null);
  const client = await rawClient(port);
  client.send(get('', '/hang'));
  await (await backend.peer()).contains('\r\n\r\n');
  await pass(proxy, GAVE_UP_AFTER_MS);
  client.socket.resetAndDestroy();
  const report = await reportAfter(proxy, 1);
  expect(report.failingPaths).toMatchObject([{ path: '/hang', slowCount: 1, failure: 'client-gave-up' }]);
  expect(report.slowestPaths[0]?.meanMs).toBeGreaterThanOrEqual(GAVE_UP_AFTER_MS);
});

test('does not count the transfer of a response as a wait', async () => {
  const { proxy, backend, port } = await startFixture(() => 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\na');
  const client = await rawClient(port);
  const startMs = proxy.timers.nowMs;
  client.send(get('', '/download'));
  await client.contains('\r\n\r\na');
  const headMs = proxy.timers.nowMs - startMs;
  await pass(proxy, SLOW_WAIT_MS);
  (await backend.peer()).send('b');
  expect((await reportAfter(proxy, 1)).slowestPaths[0]?.maxMs).toBeLessThanOrEqual(headMs);
});
