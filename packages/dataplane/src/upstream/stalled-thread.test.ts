/** Tests that a backend is not blamed for the time in which the proxy's own thread did not run. */
import { expect, test } from 'vitest';
import { get, startFixture } from '../testing/http-fixture.ts';
import { OK_RESPONSE, rawRequest } from '../testing/raw-tcp.ts';

const RESPONSE_TIMEOUT_MS = 10_000;
/** Longer than a tick of the timer wheel, so that the tick comes before the next read. */
const BLOCKED_MS = 50;

test('forwards a response that arrived while the thread was stalled for longer than the response timeout', async () => {
  const { proxy, backend } = await startFixture(() => null, { upstream: { responseTimeoutMs: RESPONSE_TIMEOUT_MS } });
  const response = rawRequest(proxy.port, get());
  const peer = await backend.peer();
  await peer.contains('\r\n\r\n');

  await new Promise(setImmediate);
  peer.send(OK_RESPONSE);
  proxy.aheadMs += RESPONSE_TIMEOUT_MS + 1_000;
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS);

  expect(await response).toMatch(/^HTTP\/1\.1 200 [^]*ok$/);
});
