/** Tests that a retry inherits neither the backends nor the timer of an earlier attempt. */
import { assert, expect, test } from 'vitest';
import { validateConfig } from '@flotilla/shared/schema';
import { waitFor } from '@flotilla/shared/testing';
import { send } from '../../testing/configured-proxy.ts';
import { fixtureSnapshot, startBackend, startProxy } from '../../testing/http-fixture.ts';
import { OK_RESPONSE } from '../../testing/raw-tcp.ts';
import { passTime } from '../../testing/skip-time.ts';
import { backendSpec, poolSpec } from '../../testing/snapshots.ts';

const retry = { ...poolSpec('app').retry, on: ['reset' as const] };

test.each([
  { connection: 'new', reconnectMs: 0, isReplaced: true },
  { connection: 'reused', reconnectMs: 0, isReplaced: true },
  { connection: 'new', reconnectMs: 1_000, isReplaced: false },
  { connection: 'reused', reconnectMs: 0, isReplaced: false },
])('does not retry on a backend that was removed meanwhile: %j', async ({ connection, reconnectMs, isReplaced }) => {
  let isHolding = false;
  const removed = await startBackend(() => (isHolding ? null : OK_RESPONSE));
  const added = await startBackend();
  const options = { pool: { retry }, upstream: { reconnectMs } };
  const proxy = await startProxy([removed.port], options);
  if (connection === 'reused') await send(proxy.port, '/');
  isHolding = true;
  const response = send(proxy.port, '/held');
  const peer = await removed.peer();
  await peer.contains('/held');
  isHolding = false;
  proxy.replace(fixtureSnapshot(isReplaced ? [added.port] : [], options));
  peer.socket.destroy();
  expect((await response).status).toBe(isReplaced ? 200 : 502);
  expect(removed.received.match(/held/g)).toHaveLength(1);
  expect(proxy.stats.snapshot().retries).toHaveLength(isReplaced ? 1 : 0);
});

test('stops the response timeout of a failed attempt while the retry waits for a backend', async () => {
  const [first, second] = [await startBackend(() => null), await startBackend()];
  const backends = [first, second].map(({ port }, slot) => backendSpec(`b${slot}`, { port, slot, priority: slot }));
  const upstream = { maxConnections: 1, responseTimeoutMs: 10_000, queueTimeoutMs: 50_000 };
  const proxy = await startProxy([], { pool: { backends, retry }, upstream });
  const { runtime } = proxy.backend('app', 'b1');
  runtime.begin();
  const response = send(proxy.port, '/');
  const peer = await first.peer();
  await peer.contains('GET');
  peer.socket.destroy();
  await waitFor('the retry to be queued', () => runtime.waiting.queue !== null);
  await passTime(proxy, 11_000);
  runtime.end();
  expect((await response).status).toBe(200);
});

test('retries a strict session on the new address of its backend', async () => {
  const [previous, next] = [await startBackend(() => null), await startBackend()];
  const validated = validateConfig({ pools: [{ name: 'app', affinity: { type: 'source-ip', strict: true } }] });
  assert(validated.ok);
  const options = { pool: { retry, affinity: validated.config.pools[0]!.affinity } };
  const proxy = await startProxy([previous.port], options);
  const response = send(proxy.port, '/');
  const peer = await previous.peer();
  await peer.contains('GET');
  proxy.replace(fixtureSnapshot([next.port], options));
  peer.socket.destroy();
  expect((await response).status).toBe(200);
});
