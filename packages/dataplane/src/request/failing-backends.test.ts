/** Tests how much traffic each algorithm sends to a backend that is up but fails, over HTTP and TCP. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import type { Algorithm } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { get, type HttpFixtureOptions, startBackend, startProxy } from '../testing/http-fixture.ts';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import { OK_RESPONSE, rawClient, type RawPeer } from '../testing/raw-tcp.ts';
import { skipTime } from '../testing/skip-time.ts';
import { backendSpec, listenerSpec, poolSpec, routeTo, routingSnapshot } from '../testing/snapshots.ts';
import { untilSteady } from '../testing/until-steady.ts';

const LOAD_AWARE: readonly Algorithm[] = ['least-connections', 'p2c', 'ewma'];
const ALL: readonly Algorithm[] = [...LOAD_AWARE, 'round-robin', 'random', 'rendezvous', 'maglev'];
const COUNT = 40;
const outlier = { consecutiveErrors: 2, baseEjectionMs: 1, maxEjectedRatio: 1 };

type Failure = (backend: RawPeer, client: RawPeer) => unknown;
const reset: Failure = (backend) => backend.socket.resetAndDestroy();

/** Starts two backends, of which the first leaves its requests to the `Failure` that `send` is given. */
async function startPair() {
  let stuck: RawPeer | null = null;
  const bad = await startBackend((_, peer) => {
    stuck = peer;
    return null;
  });
  const good = await startBackend();
  /** Returns the numbers of the requests that reached the first backend. A failure may return 'open' to leave them open. */
  async function send(port: number, fail: Failure, count = COUNT): Promise<number[]> {
    const reached = [];
    for (let index = 0; index < count; index++) {
      const client = await rawClient(port);
      onTestFinished(() => void client.socket.destroy());
      const isDone = () => client.received.endsWith('ok') || client.ended || client.closed;
      stuck = null;
      client.send(get('', `/${index}`));
      await waitFor('a backend', () => stuck !== null || isDone(), { everyMs: 1 });
      if (stuck !== null) {
        reached.push(index);
        if ((await fail(stuck, client)) === 'open') continue;
        await waitFor('the result', isDone, { everyMs: 1 });
      }
      client.socket.destroy();
    }
    return reached;
  }
  return { ports: [bad.port, good.port], send };
}

const work: Failure = (backend) => backend.send(OK_RESPONSE);
const options = (algorithm: Algorithm): HttpFixtureOptions => ({ pool: { algorithm, outlier, hash: { on: 'path' } } });

test.each([
  ['responds with 500', true],
  ['resets', true],
  ['exceeds the timeout of the pool', true],
  ['exceeds the timeout of the listener', true],
  ['breaks off its responses', true],
  ['sends a malformed body', true],
  ['hangs until clients give up', false],
  ['hangs while clients wait', false],
] as const)('only load-aware algorithms take traffic from an HTTP backend that %s', async (kind, isOutlier) => {
  await Promise.all(
    ALL.map(async (algorithm) => {
      const { ports, send } = await startPair();
      const upstream = { responseTimeoutMs: kind.endsWith('pool') ? 20_000 : 0 };
      const timeouts = { ...listenerSpec('web').timeouts, requestMs: 60_000 };
      const proxy = await startProxy(ports, { ...options(algorithm), upstream, listener: { timeouts } });
      const failures: Record<typeof kind, Failure> = {
        'responds with 500': (backend) => backend.send('HTTP/1.1 500 No\r\nContent-Length: 0\r\n\r\n'),
        resets: reset,
        'exceeds the timeout of the pool': () => skipTime(proxy, 21_000),
        'exceeds the timeout of the listener': () => skipTime(proxy, 120_000),
        'breaks off its responses': (backend) => backend.socket.end(OK_RESPONSE.slice(0, -1)),
        'sends a malformed body': (backend) =>
          backend.send('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n'),
        'hangs until clients give up': (_, client) => client.socket.resetAndDestroy(),
        'hangs while clients wait': () => 'open',
      };
      const pool = proxy.pool('app');
      const owner = (index: number) =>
        pool.pick({ clientIp: '', path: `/${index}`, query: '', header: () => undefined, tried: [] })?.id;
      const keys = [...Array(COUNT).keys()].filter((index) => owner(index) === 'b1');
      const reached = await send(proxy.port, failures[kind]);
      const isLoadAware = LOAD_AWARE.includes(algorithm);
      expect(reached.length, algorithm).toBeLessThan(isLoadAware ? COUNT / 3 : COUNT - 2);
      if (isLoadAware) return;
      expect(proxy.outliers.length > 0, algorithm).toBe(isOutlier);
      if (algorithm === 'random') return;
      expect(reached, algorithm).toEqual(keys);
    }),
  );
});

test.each(ALL)('%s avoids a backend that refuses connections', async (algorithm) => {
  const { ports, send } = await startPair();
  const proxy = await startProxy([...(await freePorts(1)), ports[0]!], options(algorithm));
  expect(await send(proxy.port, work, 20)).toHaveLength(20);
  expect(proxy.backend('app', 'b1').runtime.consecutiveErrors).toBeLessThan(6);
});

test('load-aware algorithms use an HTTP backend again once it works', async () => {
  await Promise.all(
    LOAD_AWARE.map(async (algorithm) => {
      const { ports, send } = await startPair();
      const proxy = await startProxy(ports, options(algorithm));
      const { record } = proxy.backend('app', 'b1').runtime;
      while (!record.hasPenalty) await send(proxy.port, reset, 1);
      await waitFor('a trial', async () => (await send(proxy.port, work, 1)).length > 0);
      expect(record.hasPenalty).toBe(false);
    }),
  );
});

test('load-aware algorithms avoid a TCP backend that resets, closes or hangs, and use it again once it works', async () => {
  const threads = startProxyThreads({ count: 1 });
  onTestFinished(() => threads.close());
  const failures: Failure[] = [reset, (backend) => backend.socket.end(), () => 'open'];
  const cases = LOAD_AWARE.flatMap((algorithm) =>
    failures.map((fail, at) => ({ algorithm, fail, name: algorithm + at })),
  );
  const pairs = await Promise.all(cases.map(startPair));
  const ports = await freePorts(cases.length);
  const listeners = cases.map(({ name }, at) =>
    listenerSpec(name, { port: ports[at]!, protocol: 'tcp', routes: [routeTo(name)] }),
  );
  const pools = cases.map(({ name, algorithm }, at) => {
    const backends = pairs[at]!.ports.map((port, index) => backendSpec(`b${index}`, { port, slot: 2 * at + index }));
    return poolSpec(name, { algorithm, backends, outlier });
  });
  await threads.apply(routingSnapshot({ listeners, pools }));
  await Promise.all(
    cases.map(async ({ name, fail }, at) => {
      const { send } = pairs[at]!;
      expect((await send(ports[at]!, fail)).length, name).toBeLessThan(COUNT / 3);
      if (fail === reset) await waitFor('its share', async () => (await send(ports[at]!, work, 6)).length >= 3);
    }),
  );
  expect(threads.threads[0]!.of('outlier')).toEqual([]);
});

test.each([
  ['a', 0],
  ['ab', 1],
])('counts a closed connection for ejection only if the upload was complete: %s', async (body, errorCount) => {
  const server = createServer((socket) => socket.on('error', () => {}).once('data', () => socket.end()));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const proxy = await startProxy([(server.address() as AddressInfo).port], options('round-robin'));
  const client = await rawClient(proxy.port);
  onTestFinished(() => void client.socket.destroy());
  client.send(`POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n${body}`);
  await waitFor('the error', () => client.received.startsWith('HTTP/1.1 502'));
  expect(proxy.backend('app', 'b1').runtime.consecutiveErrors).toBe(errorCount);
});

test.each(ALL)('%s uses an ejected backend only if the others refuse connections', async (algorithm) => {
  const { ports, send } = await startPair();
  for (const [other, expected] of [
    [ports[1]!, 0],
    [(await freePorts(1))[0]!, 5],
  ] as const) {
    const backends = [
      backendSpec('b1', { port: ports[0]!, slot: 0, verdict: 'ejected' }),
      backendSpec('b2', { port: other, slot: 1 }),
    ];
    const proxy = await startProxy([], { pool: { ...options(algorithm).pool, backends } });
    expect(await send(proxy.port, work, 5)).toHaveLength(expected);
  }
});

test('does not count a broken body for ejection if the client had stopped reading', async () => {
  let upstream: RawPeer | undefined;
  const backend = await startBackend((_, peer) => {
    upstream = peer;
    return null;
  });
  const proxy = await startProxy([backend.port], options('round-robin'));
  const client = connect(proxy.port, '127.0.0.1').on('error', () => {});
  onTestFinished(() => void client.destroy());
  client.write(get());
  await waitFor('the request', () => upstream !== undefined);
  const { socket } = upstream!;
  socket.write('HTTP/1.1 200 OK\r\nContent-Length: 9000000000\r\n\r\n');
  const chunk = Buffer.alloc(2 ** 20);
  const write = (): void => {
    while (socket.write(chunk));
  };
  socket.on('drain', write);
  write();
  await untilSteady('the download', () => socket.bytesWritten);
  socket.destroy();
  client.resume();
  await waitFor('the end of the response', () => client.closed);
  expect(proxy.backend('app', 'b1').runtime.consecutiveErrors).toBe(0);
});

test('counts a 5xx response with a broken body as one error', async () => {
  const { ports, send } = await startPair();
  const proxy = await startProxy([ports[0]!], options('round-robin'));
  await send(proxy.port, (backend) => backend.socket.end('HTTP/1.1 500 No\r\nContent-Length: 2\r\n\r\na'), 1);
  const { consecutiveErrors, record } = proxy.backend('app', 'b1').runtime;
  expect([consecutiveErrors, record.hasPenalty]).toEqual([1, false]);
});
