/** Tests which failed attempts are retried and which are not. */
import { describe, expect, test } from 'vitest';
import type { RetrySpec } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { startApp } from '../../testing/configured-proxy.ts';
import { startBackend, startProxy } from '../../testing/http-fixture.ts';
import { OK_RESPONSE, rawClient, rawRequest } from '../../testing/raw-tcp.ts';
import type { RawPeer } from '../../testing/raw-tcp.ts';
import { skipTime } from '../../testing/skip-time.ts';
import { backendSpec } from '../../testing/snapshots.ts';

const get = (target = '/') => `GET ${target} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`;
const post = (body: string, fields = '') =>
  `POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n${fields}Content-Length: ${body.length}\r\n\r\n${body}`;
const KEY = 'Idempotency-Key: "8e03978e"\r\n';
const retry = (on: RetrySpec['on'], more: Partial<RetrySpec> = {}): { retry: RetrySpec } => ({
  retry: { attempts: 2, on, budgetRatio: 1, budgetMinCount: 10, ...more },
});
const named = (name: string) => () => `HTTP/1.1 200 OK\r\nContent-Length: ${name.length}\r\n\r\n${name}`;
const cut = (_: number, peer: RawPeer) => {
  peer.socket.destroy();
  return null;
};
const failing = (status: number) => () => `HTTP/1.1 ${status} No\r\nContent-Length: 3\r\n\r\nbad`;

test.each([false, true])(
  'sends a request that crashes servers to only two; on pooled connections: %s',
  async (isPooled) => {
    let crashedCount = 0;
    const startFragile = async (): Promise<number> => {
      const { port, server } = await startApp(({ url }, response) => {
        if (url !== '/crash') return void response.end();
        crashedCount++;
        server.close().closeAllConnections();
      });
      return port;
    };
    const ports = await Promise.all(Array.from({ length: 4 }, startFragile));
    const proxy = await startProxy(ports, { pool: retry(['connect-failure', 'reset'], { attempts: 9 }) });
    if (isPooled) for (const _ of ports) await rawRequest(proxy.port, get());
    expect(await rawRequest(proxy.port, get('/crash'))).toMatch(/^HTTP\/1\.1 502 /);
    expect(crashedCount).toBe(2);
  },
);

describe('connection failures', () => {
  test('retries any method on another backend and marks the unreachable one as suspect', async () => {
    const [dead = 0] = await freePorts(1);
    const alive = await startBackend(named('alive'));
    const proxy = await startProxy([dead, alive.port]);
    for (let count = 0; count < 4; count++) {
      expect(await rawRequest(proxy.port, post('some body'))).toMatch(/\r\n\r\nalive$/);
      expect(await rawRequest(proxy.port, get())).toMatch(/\r\n\r\nalive$/);
    }
    expect(alive.received.match(/some body/g)).toHaveLength(4);
    const { suspectUntilMs } = proxy.backend('app', 'b1').runtime;
    expect(suspectUntilMs).toBeGreaterThan(proxy.nowMs());
    expect(proxy.stats.snapshot().retries).toContainEqual(['app', 'connect-failure', expect.any(Number)]);
  });

  test.each([
    ['goes to a backup if the primaries have used up the attempts', 'http', [3, 2], true],
    ['goes to a backup if the primaries have used up the attempts', 'tcp', [3, 2], true],
    ['does not go to a backup while a primary is left to try', 'http', [4, 2], false],
    ['does not go to a backup if retries are off', 'http', [1, 0], false],
  ] as const)('%s (%s)', async (_, protocol, [primariesCount, attempts], isServed) => {
    const backup = await startBackend((_count, peer) => {
      peer.socket.end(named('backup')());
      return null;
    });
    const primaries = (await freePorts(primariesCount)).map((port, slot) => backendSpec(`b${slot}`, { port, slot }));
    const backends = [...primaries, backendSpec('backup', { port: backup.port, slot: primariesCount, priority: 1 })];
    const pool = { ...retry(['connect-failure'], { attempts }), backends };
    const proxy = await startProxy([], { listener: { protocol }, pool });
    expect(await rawRequest(proxy.port, get())).toMatch(isServed ? /backup$/ : /^HTTP\/1\.1 502 /);
  });

  test('retries a body larger than the replay buffer if nothing was sent', async () => {
    const [dead = 0] = await freePorts(1);
    const alive = await startBackend(named('alive'));
    const proxy = await startProxy([dead, alive.port]);
    const body = 'x'.repeat(500_000);
    expect(await rawRequest(proxy.port, post(body))).toMatch(/\r\n\r\nalive$/);
    expect(await rawRequest(proxy.port, post(body))).toMatch(/\r\n\r\nalive$/);
    expect(alive.received.split(body)).toHaveLength(3);
  });

  test('responds with 502 and leaves nothing in flight if all backends are unreachable', async () => {
    const ports = await freePorts(2);
    const proxy = await startProxy(ports);
    expect(await rawRequest(proxy.port, get())).toMatch(
      /^HTTP\/1\.1 502 [^]*X-Flotilla-Error: upstream-connect-failure/,
    );
    expect(proxy.backend('app', 'b1').runtime.inFlight()).toBe(0);
    expect(proxy.backend('app', 'b2').runtime.inFlight()).toBe(0);
  });

  test('responds with 503 if the pool has no backends', async () => {
    const proxy = await startProxy([]);
    expect(await rawRequest(proxy.port, get())).toMatch(
      /^HTTP\/1\.1 503 [^]*X-Flotilla-Error: no-backend[^]*Retry-After/,
    );
  });
});

describe('stale connections', () => {
  /** Serves one request per connection and closes the connection on the next. */
  const once = (request: number, peer: RawPeer) => (request === 0 ? OK_RESPONSE : cut(request, peer));

  test('retries an idempotent request once on a stale connection, regardless of the retry policy', async () => {
    const backend = await startBackend(once);
    const proxy = await startProxy([backend.port], { pool: retry([], { attempts: 0 }) });
    const client = await rawClient(proxy.port);
    for (let count = 1; count <= 4; count++) {
      client.send(`PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx`);
      await client.until(`response ${count}`, (received) => received.split('\r\n\r\nok').length === count + 1);
    }
    expect(client.received.match(/(?<=HTTP\/1\.1 )\d+/g)).toEqual(['200', '200', '200', '200']);
    expect(proxy.stats.snapshot().retries).toContainEqual(['app', 'stale-connection', expect.any(Number)]);
  });

  test('fails a non-idempotent request on a stale connection', async () => {
    const backend = await startBackend(once);
    const proxy = await startProxy([backend.port]);
    const client = await rawClient(proxy.port);
    client.send('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    await client.contains('\r\n\r\nok');
    client.send(post('x'));
    expect(await client.toEnd()).toMatch(/HTTP\/1\.1 502 [^]*upstream-reset/);
  });

  test('retries any request if the connection closed before anything was sent', async () => {
    const backend = await startBackend();
    const proxy = await startProxy([backend.port], { pool: retry([], { attempts: 0 }) });
    const client = await rawClient(proxy.port);
    for (let count = 1; count <= 20; count += 2) {
      const hasResponses = (responses: number) => (received: string) => received.split('\r\n\r\nok').length > responses;
      client.send('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
      await client.until(`response ${count}`, hasResponses(count));
      // The proxy sees the request and the close of the pooled connection in the same event loop turn.
      client.send('POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nonce');
      backend.peers.at(-1)?.socket.destroy();
      await client.until(`response ${count + 1}`, hasResponses(count + 1));
    }
    expect(backend.received.match(/once/g)).toHaveLength(10);
    expect(proxy.stats.snapshot().retries).toContainEqual(['app', 'stale-connection', expect.any(Number)]);
  });

  test('avoids an unproven pooled connection for a first request that cannot be retried', async () => {
    const backend = await startBackend(once);
    const proxy = await startProxy([backend.port]);
    await rawRequest(proxy.port, get());
    const chunked = `PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n0\r\n\r\n`;
    for (const request of [post('x'), post('x'), chunked, post('x')])
      expect(await rawRequest(proxy.port, request)).toMatch(/^HTTP\/1\.1 200 /);
    expect(backend.peers.filter((peer) => !peer.ended && !peer.closed)).toHaveLength(1);
  });

  test('sends a non-retryable request on a pooled connection that was recently reused', async () => {
    const backend = await startBackend();
    const proxy = await startProxy([backend.port]);
    for (let count = 0; count < 2; count++) await rawRequest(proxy.port, get());
    for (let count = 0; count < 3; count++) await rawRequest(proxy.port, post('x'));
    expect(backend.peers).toHaveLength(1);
    await skipTime(proxy, 1_500);
    await rawRequest(proxy.port, post('x'));
    expect(backend.peers).toHaveLength(2);
  });

  test('retries a POST with an Idempotency-Key on a stale connection', async () => {
    const backend = await startBackend(once);
    const proxy = await startProxy([backend.port], { pool: retry([], { attempts: 0 }) });
    await rawRequest(proxy.port, get());
    expect(await rawRequest(proxy.port, post('x', KEY))).toMatch(/^HTTP\/1\.1 200 /);
  });
});

describe('failures after the request was sent', () => {
  test('retries an idempotent request after a reset if the policy allows it', async () => {
    const bad = await startBackend(cut);
    const good = await startBackend(named('good'));
    const proxy = await startProxy([bad.port, good.port], { pool: retry(['reset']) });
    for (let count = 0; count < 3; count++) expect(await rawRequest(proxy.port, get())).toMatch(/\r\n\r\ngood$/);
    const by502 = await startProxy([bad.port, good.port], { pool: retry([502]) });
    for (let count = 0; count < 2; count++) expect(await rawRequest(by502.port, get())).toMatch(/\r\n\r\ngood$/);
    const without = await startProxy([bad.port], { pool: retry(['connect-failure']) });
    expect(await rawRequest(without.port, get())).toMatch(/^HTTP\/1\.1 502 /);
  });

  test('retries a POST with its body after a reset only if it has an Idempotency-Key', async () => {
    const bad = await startBackend(cut);
    const good = await startBackend(named('good'));
    const proxy = await startProxy([bad.port, good.port], { pool: retry(['reset']) });
    for (let count = 0; count < 4; count++)
      expect(await rawRequest(proxy.port, post('with a key', KEY))).toMatch(/\r\n\r\ngood$/);
    expect(bad.received).toContain('with a key');
    expect(good.received.match(/Idempotency-Key: "8e03978e"\r\n[^]*?\r\n\r\nwith a key/g)).toHaveLength(4);
    const alone = await startProxy([bad.port], { pool: retry(['reset']) });
    expect(await rawRequest(alone.port, post('x', 'Idempotency-Key: \r\n'))).toMatch(/^HTTP\/1\.1 502 /);
    expect(bad.received.match(/\r\n\r\nx/g)).toHaveLength(1);
  });

  test('does not resend a body larger than the replay buffer, even with an Idempotency-Key', async () => {
    const bad = await startBackend(cut);
    const good = await startBackend(named('good'));
    const proxy = await startProxy([bad.port, good.port], { pool: retry(['reset']) });
    const body = 'x'.repeat(300_000);
    const responses = [await rawRequest(proxy.port, post(body, KEY)), await rawRequest(proxy.port, post(body, KEY))];
    expect(responses.filter((response) => response.startsWith('HTTP/1.1 502 '))).toHaveLength(1);
    expect(good.received.split(body)).toHaveLength(2);
  });

  test('retries a 503 on another backend, and forwards it if there is none', async () => {
    const bad = await startBackend(failing(503));
    const good = await startBackend(named('good'));
    const proxy = await startProxy([bad.port, good.port], { pool: retry([503]) });
    for (let count = 0; count < 4; count++) expect(await rawRequest(proxy.port, get())).toMatch(/\r\n\r\ngood$/);
    const alone = await startProxy([bad.port], { pool: retry([503]) });
    expect(await rawRequest(alone.port, get())).toMatch(/^HTTP\/1\.1 503 No\r\n[^]*\r\n\r\nbad$/);
    expect(await rawRequest(proxy.port, post('x'))).toMatch(/^HTTP\/1\.1 (503|200)/);
  });

  test('a POST is never sent twice', async () => {
    const bad = await startBackend(failing(503));
    const proxy = await startProxy([bad.port, bad.port], { pool: retry([502, 503, 'reset', 'timeout']) });
    expect(await rawRequest(proxy.port, post('once'))).toMatch(/^HTTP\/1\.1 503 No/);
    expect(bad.received.match(/once/g)).toHaveLength(1);
  });

  test('limits retries to the configured attempts and budget', async () => {
    const bad = await startBackend(failing(503));
    const ports = [bad.port, bad.port, bad.port, bad.port];
    const proxy = await startProxy(ports, { pool: retry([503], { attempts: 2 }) });
    await rawRequest(proxy.port, get());
    expect(bad.received.match(/GET/g)).toHaveLength(3);
    const poor = await startBackend(failing(503));
    const budgeted = await startProxy([poor.port, poor.port], {
      pool: retry([503], { attempts: 1, budgetRatio: 0, budgetMinCount: 1 }),
    });
    for (let count = 0; count < 4; count++) await rawRequest(budgeted.port, get());
    expect(poor.received.match(/GET/g)).toHaveLength(5);
  });

  test('retries a response timeout on another backend, or responds with 504', async () => {
    const slow = await startBackend(() => null);
    const good = await startBackend(named('good'));
    const upstream = { responseTimeoutMs: 500 };
    const proxy = await startProxy([slow.port, good.port], { pool: retry(['timeout']), upstream });
    for (let count = 0; count < 2; count++) expect(await rawRequest(proxy.port, get())).toMatch(/\r\n\r\ngood$/);
    const alone = await startProxy([slow.port], { upstream });
    expect(await rawRequest(alone.port, get())).toMatch(/^HTTP\/1\.1 504 [^]*upstream-timeout/);
  });

  test('does not retry once the response has started', async () => {
    const half = await startBackend((_, peer) => {
      peer.send('HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nabc');
      return null;
    });
    const good = await startBackend(named('good'));
    // The second backend is a backup, so the first attempt always goes to the one that fails.
    const backends = [
      backendSpec('b1', { port: half.port }),
      backendSpec('b2', { port: good.port, slot: 1, priority: 1 }),
    ];
    const proxy = await startProxy([], { pool: { ...retry(['reset', 502]), backends } });
    const client = await rawClient(proxy.port);
    client.send(get());
    await client.contains('\r\n\r\nabc');
    (await half.peer()).socket.destroy();
    await waitFor('the end', () => client.closed || client.ended);
    expect(client.received).not.toContain('good');
    expect(good.received).toBe('');
  });
});

test('reports an outlier after consecutive errors and resets the count on success', async () => {
  let status = 500;
  const backend = await startBackend(() => `HTTP/1.1 ${status} X\r\nContent-Length: 0\r\n\r\n`);
  const proxy = await startProxy([backend.port], {
    pool: { outlier: { consecutiveErrors: 3, baseEjectionMs: 1, maxEjectedRatio: 1 } },
  });
  await rawRequest(proxy.port, get());
  await rawRequest(proxy.port, get());
  expect(proxy.outliers).toHaveLength(0);
  await rawRequest(proxy.port, get());
  expect(proxy.outliers).toHaveLength(1);
  status = 200;
  await rawRequest(proxy.port, get());
  expect(proxy.backend('app', 'b1').runtime.consecutiveErrors).toBe(0);
});
