/** Tests the queueing of requests for a pool whose backends have a connection limit. */
import { connect, constants } from 'node:http2';
import { waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { Timers } from '../base/timers.ts';
import { fixtureSnapshot, get, startBackend, startProxy } from '../testing/http-fixture.ts';
import type { InProcessProxy } from '../testing/in-process-proxy.ts';
import { OK_RESPONSE, rawClient, rawRequest } from '../testing/raw-tcp.ts';
import type { RawPeer } from '../testing/raw-tcp.ts';
import { backendSpec, poolSpec } from '../testing/snapshots.ts';
import { PoolQueue } from './pool-queue.ts';

const upstream = { maxConnections: 1, queueTimeoutMs: 3_600_000 };
const holdsSlowRequests = (_request: number, peer: RawPeer) =>
  /\/slow[^/]*\/1\.1[^/]*$/.test(peer.received) ? null : OK_RESPONSE;

async function send(port: number, path: string): Promise<RawPeer> {
  const client = await rawClient(port);
  client.send(get('', path));
  return client;
}

const queued = (proxy: InProcessProxy, count: number) =>
  waitFor(`${count} in the queue`, () => {
    const { queue } = proxy.pool('app').waiting;
    return queue instanceof PoolQueue && queue.waitingCount === count;
  });

test.each(['round-robin', 'least-connections', 'p2c', 'ewma', 'random'] as const)(
  '%s skips a full backend',
  async (algorithm) => {
    const backends = [await startBackend(holdsSlowRequests), await startBackend(holdsSlowRequests)];
    const ports = backends.map(({ port }) => port);
    const { port } = await startProxy(ports, { pool: { algorithm }, upstream: { ...upstream, queueTimeoutMs: 1 } });
    await send(port, '/slow');
    const full = await waitFor('the slow request', () => backends.find(({ received }) => received.includes('/slow')));
    for (let count = 0; count < 20; count++) expect(await rawRequest(port, get('', '/fast'))).toMatch(/^HTTP\/1.1 200/);
    expect(full.received).not.toContain('/fast');
  },
);

test.each([0, 1])('sends queued requests in order to backend %i if it becomes free first', async (free) => {
  const backends = [await startBackend(holdsSlowRequests), await startBackend(holdsSlowRequests)];
  const proxy = await startProxy(
    backends.map(({ port }) => port),
    { upstream },
  );
  for (const _ of backends) await send(proxy.port, '/slow');
  const peers = await Promise.all(backends.map((backend) => backend.peer()));
  const clients = [];
  for (const path of ['/first', '/second', '/third']) await queued(proxy, clients.push(await send(proxy.port, path)));
  peers[free]?.send(OK_RESPONSE);
  for (const client of clients) expect(await client.toEnd()).toMatch(/^HTTP\/1.1 200/);
  expect(backends[free]?.received).toMatch(/\/first[^]*\/second[^]*\/third/);
});

test('serves the requests behind a retry that cannot return to the free backend', async () => {
  const backends = [await startBackend(holdsSlowRequests), await startBackend(holdsSlowRequests)];
  const retry = { ...poolSpec('app').retry, on: ['reset' as const] };
  const proxy = await startProxy(
    backends.map(({ port }) => port),
    { upstream, pool: { retry } },
  );
  await send(proxy.port, '/slow-long');
  const busy = await waitFor('the long request', () => backends.find(({ received }) => received.includes('/slow')));
  const retried = await send(proxy.port, '/slow-retried');
  const other = backends.find((backend) => backend !== busy)!;
  await waitFor('the second request', () => other.received.includes('/slow-retried'));
  (await other.peer()).socket.resetAndDestroy();
  await queued(proxy, 1);
  await send(proxy.port, '/slow-next');
  const next = await other.peer(1);
  const behind = await send(proxy.port, '/behind');
  await queued(proxy, 2);
  next.send(OK_RESPONSE);
  expect(await behind.toEnd()).toMatch(/^HTTP\/1.1 200/);
  const peer = await busy.peer();
  peer.send(OK_RESPONSE);
  await waitFor('the retry', () => busy.received.includes('/slow-retried'));
  peer.send(OK_RESPONSE);
  expect(await retried.toEnd()).toMatch(/^HTTP\/1.1 200/);
});

test('keeps the order of arrival across lanes, also for a request that changes its lane', () => {
  const timers = new Timers(() => 0);
  onTestFinished(() => timers.close());
  const queue = new PoolQueue(timers);
  const served: string[] = [];
  let freeCount = 0;
  const [moving] = ['a', '', 'b', ''].map((queueKey, at) => {
    const findBackend = () => freeCount > 0 && freeCount-- > 0;
    const request = { exchange: {}, queueKey, findBackend, leaveQueue: () => void served.push(`${at}`), fail() {} };
    queue.add(request, { maxPending: 0, queueTimeoutMs: 1 }, 1);
    return request;
  });
  moving!.queueKey = '';
  queue.serve();
  freeCount = 4;
  queue.serve();
  expect([served.join(''), queue.waitingCount, queue.isPoolFull]).toEqual(['0123', 0, false]);
});

test('a queued request goes to a backend that is added while it waits', async () => {
  const [full, added] = [await startBackend(() => null), await startBackend()];
  const proxy = await startProxy([full.port], { upstream });
  await send(proxy.port, '/slow');
  await full.peer();
  const client = await send(proxy.port, '/queued');
  await queued(proxy, 1);
  proxy.replace(fixtureSnapshot([full.port, added.port], { upstream }));
  expect(await client.toEnd()).toMatch(/^HTTP\/1.1 200/);
  expect(added.received).toContain('/queued');
});

test('does not use a backup just because the primary backend is full', async () => {
  const [primary, backup] = [await startBackend(() => null), await startBackend()];
  const backends = [
    backendSpec('b1', { port: primary.port }),
    backendSpec('b2', { port: backup.port, slot: 1, priority: 1 }),
  ];
  const { port } = await startProxy([], { pool: { backends }, upstream: { ...upstream, queueTimeoutMs: 50 } });
  await send(port, '/slow');
  await primary.peer();
  expect(await rawRequest(port, get())).toContain('X-Flotilla-Error: queue-timeout');
  expect(backup.peers).toHaveLength(0);
});

test.each([false, true])(
  'drops queued requests whose clients have left if abortOnClose is %s',
  async (abortOnClose) => {
    const backend = await startBackend(holdsSlowRequests);
    const proxy = await startProxy([backend.port], { upstream, listener: { abortOnClose } });
    await send(proxy.port, '/slow');
    const peer = await backend.peer();
    const [reset, ended] = [await send(proxy.port, '/reset'), await send(proxy.port, '/ended')];
    const session = connect(`http://127.0.0.1:${proxy.port}`);
    onTestFinished(() => session.destroy());
    const stream = session.request({ ':path': '/reset' });
    await queued(proxy, 3);
    ended.socket.end();
    reset.socket.resetAndDestroy();
    stream.close(constants.NGHTTP2_CANCEL);
    await queued(proxy, abortOnClose ? 0 : 1);
    peer.send(OK_RESPONSE);
    await rawRequest(proxy.port, get('', '/last'));
    expect(backend.received).not.toContain('/reset');
    expect(backend.received.includes('/ended')).toBe(!abortOnClose);
  },
);
