/** Tests how requests wait at the limits of an adaptive pool, and in which order they are served. */
import { CONDITION } from '@flotilla/shared';
import { describe, expect, test } from 'vitest';
import { AdaptiveSite, type SiteOptions, until } from '../testing/adaptive-site.ts';
import { rawClient, type RawPeer } from '../testing/raw-tcp.ts';
import type { Call } from '../testing/scripted-peers.ts';
import { affinitySpec } from '../testing/snapshots.ts';
import type { PoolQueue } from '../upstream/pool-queue.ts';
import { queueLengths } from '../upstream/queue-lengths.ts';
import type { Exchange } from './exchange.ts';

const LEASE_MS = 1_500;
const HASHED = { algorithm: 'rendezvous', hash: { on: 'header', name: 'x-key' } } as const;

/** Starts a site whose only backend has a limit of one request, and has that request. */
async function fullSite(options: SiteOptions = {}, leaseMs?: number) {
  const site = await AdaptiveSite.start({ count: 1, ...options });
  site.serve = (arrival) => arrival.path.startsWith('/hold') || arrival.respond();
  site.limit(1, leaseMs);
  return { site, blocker: (await site.open({ path: '/hold' })).arrival };
}

test.each([
  ['http1', 'http1'],
  ['h2c', 'h2c'],
] as const)('requests from %s to %s wait with their bodies beyond queueTimeoutMs', async (clientProtocol, protocol) => {
  const { site, blocker } = await fullSite({ clientProtocol, upstream: { protocol, queueTimeoutMs: 100 } });
  const calls: Call[] = [
    { path: '/get' },
    { path: '/small', method: 'POST', body: 'order' },
    { path: '/large', method: 'POST', body: 'x'.repeat(300_000) },
  ];
  const pending = [];
  for (const call of calls) pending.push(await site.enqueue(call));
  site.pass(10_000);
  expect([site.waitingCount, site.inFlightCount]).toEqual([3, 1]);
  blocker.respond();
  for (const { result } of pending) expect((await result).status).toBe(200);
  const arrived = site.arrivals.slice(1).map(({ path, body }) => [path, body.length]);
  expect(arrived).toEqual(calls.map(({ path, body = '' }) => [path, body.length]));
  expect(site.inFlightCount).toBe(0);
});

test.each<[string, (site: AdaptiveSite) => void]>([
  ['the lease ends', (site) => site.pass(LEASE_MS)],
  ['the control thread restarts', (site) => site.replaceConditions()],
  ['the limit rises', (site) => site.limit(4)],
  ['the pool ceases to be adaptive', (site) => site.proxy.replace(site.snapshot({ pool: { adaptive: false } }))],
  ['the pool gets maxConnections', (site) => site.proxy.replace(site.snapshot({ upstream: { maxConnections: 4 } }))],
])('all waiting requests are sent when %s', async (_name, change) => {
  const { site } = await fullSite({}, LEASE_MS);
  for (let count = 0; count < 3; count++) await site.enqueue({ path: '/hold' });
  change(site);
  site.pass(100);
  expect([site.waitingCount, site.inFlightCount]).toEqual([0, 4]);
  await site.arrival(3);
});

test('a request that has waited exceeds the limit by as much as the control thread allows', async () => {
  const { site } = await fullSite();
  site.record('b1').set(CONDITION.excessCount, 2);
  for (let count = 0; count < 3; count++) await site.enqueue({ path: '/hold' });
  site.pass(1_000);
  expect([site.waitingCount, site.inFlightCount]).toEqual([1, 3]);
});

test('a waiting request gets 503 if its pool loses all backends', async () => {
  const { site } = await fullSite();
  const stranded = await site.enqueue();
  site.proxy.replace(site.snapshot({ pool: { backends: [] } }));
  site.pass(100);
  expect([(await stranded.result).status, site.waitingCount]).toEqual([503, 0]);
});

test('a request goes to the backend that has room, but not to a backup', async () => {
  const { site } = await fullSite({ count: 3, backupsCount: 1 });
  expect((await site.callMany(4)).map(({ body }) => body)).toEqual(['b2', 'b2', 'b2', 'b2']);
  await site.open({ path: '/hold' });
  await site.enqueue();
  site.pass(1_000);
  expect([site.waitingCount, site.inFlightCount]).toEqual([1, 2]);
});

test('a full queue lets further requests pass instead of refusing them', async () => {
  const { site, blocker } = await fullSite({ upstream: { maxPending: 2 } });
  const waiting = [await site.enqueue(), await site.enqueue()];
  expect([(await site.call().result).status, site.waitingCount]).toEqual([200, 2]);
  blocker.respond();
  for (const { result } of waiting) expect((await result).status).toBe(200);
});

/** Returns a site with two backends, and a key for each. */
async function hashedSite() {
  const site = await AdaptiveSite.start({ pool: HASHED });
  const keys: Record<string, Call> = {};
  for (let key = 0; Object.keys(keys).length < 2; key++) {
    const call = { headers: { 'x-key': `${key}` } };
    keys[(await site.call(call).result).body] = call;
  }
  site.serve = () => {};
  site.limit(1);
  site.arrivals.length = 0;
  return { site, b1: keys['b1']!, b2: keys['b2']! };
}

test('a request with a hashed key waits for its own backend, and is counted for it', async () => {
  const { site, b1, b2 } = await hashedSite();
  const [, second] = [await site.open(b1), await site.open(b2)];
  for (const call of [b1, b1, b2]) await site.enqueue(call);
  const counts = () => queueLengths().map(([, , , backend, count]) => `${backend} ${count}`);
  expect(counts()).toEqual(['b1 2', 'b2 1']);
  second.arrival.respond();
  (await site.arrival(2)).respond();
  await until('the response', () => site.inFlightCount === 1);
  site.pass(10_000);
  expect([counts(), site.inFlightCount]).toEqual([['b1 2'], 1]);
});

test('requests that can use any backend are counted for the pool', async () => {
  const { site } = await fullSite();
  await site.enqueue();
  expect(queueLengths()).toEqual([['web', expect.any(String), 'app', '', 1]]);
});

test('a retry that must not return to a backend does not wait behind the sessions of that backend', async () => {
  const site = await AdaptiveSite.start({ pool: { affinity: affinitySpec() } });
  const cookie = (await site.call().result).headers['set-cookie']?.[0]?.split(';')[0] ?? '';
  site.serve = () => {};
  site.limit(1);
  const [atSecond, retried] = [await site.open(), await site.open({ path: '/retried' })];
  expect([atSecond.arrival.backend, retried.arrival.backend]).toEqual(['b2', 'b1']);
  for (let count = 0; count < 2; count++) await site.enqueue({ headers: { cookie } });
  retried.arrival.reset();
  await site.arrival(3);
  await site.queued(2);
  atSecond.arrival.respond();
  await atSecond.result;
  expect([site.waitingCount, site.inFlightCount]).toEqual([1, 2]);
  expect(await site.arrival(4)).toMatchObject({ backend: 'b2', path: '/retried' });
});

describe.each([
  ['GET', 'GET /raw HTTP/1.1\r\nHost: a\r\n\r\n'],
  ['POST', 'POST /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\norder'],
])('with %s', (_method, text) => {
  async function enqueueRaw(site: AdaptiveSite): Promise<RawPeer> {
    const client = await rawClient(site.proxy.port);
    client.send(text);
    await site.queued(1);
    return client;
  }

  async function sendFin(site: AdaptiveSite, client: RawPeer): Promise<void> {
    client.socket.end();
    const [exchange] = (site.proxy.pool('app').waiting.queue as PoolQueue).paths();
    await until('the FIN', () => (exchange as Exchange).client.endedMs < Infinity);
  }

  test.each(['closes', 'resets'])('a waiting request never reaches a backend if its client %s', async (how) => {
    const { site, blocker } = await fullSite();
    const client = await enqueueRaw(site);
    site.pass(2_000);
    if (how === 'resets') client.socket.resetAndDestroy();
    else await sendFin(site, client);
    site.pass(200);
    await site.queued(0);
    expect(site.proxy.accessLines).toMatchObject([{ target: '/raw', status: 0, outcome: 'client-gave-up' }]);
    blocker.respond();
    await site.call({ path: '/last' }).result;
    expect(site.arrivals.map(({ path }) => path)).toEqual(['/hold', '/last']);
  });

  test('a waiting request is served if its client has half-closed at once', async () => {
    const { site, blocker } = await fullSite();
    const client = await enqueueRaw(site);
    await sendFin(site, client);
    site.pass(10_000);
    blocker.respond();
    expect(await client.toEnd()).toMatch(/^HTTP\/1.1 200/);
  });
});

test('a waiting request whose body comes in parts never reaches a backend if its client closes', async () => {
  const { site, blocker } = await fullSite();
  const client = await rawClient(site.proxy.port);
  client.send('POST /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nor');
  await site.queued(1);
  const [exchange] = [...(site.proxy.pool('app').waiting.queue as PoolQueue).paths()] as [Exchange];
  client.send('der');
  await until('the body', () => exchange.requestDone);
  site.pass(2_000);
  client.socket.end();
  await until('the FIN', () => exchange.client.endedMs < Infinity);
  site.pass(200);
  blocker.respond();
  await site.call({ path: '/last' }).result;
  expect(site.arrivals.map(({ path }) => path)).toEqual(['/hold', '/last']);
});

test('a waiting request never reaches a backend if its HTTP/2 stream is reset', async () => {
  const { site, blocker } = await fullSite({ clientProtocol: 'h2c' });
  (await site.enqueue({ method: 'POST', body: 'order' })).leave();
  await site.queued(0);
  blocker.respond();
  await site.call({ path: '/last' }).result;
  expect(site.arrivals.map(({ path }) => path)).toEqual(['/hold', '/last']);
});

const FLOOD_COUNT = 16;
const distinct = (index: number): string => `10.1.0.${index}`;

/** A flood occupies both workers and fills the queue. Returns how many of its waiting requests precede a later one. */
async function positionAfterFlood(options: SiteOptions, floodOf: (index: number) => Call, other: Call) {
  const site = await AdaptiveSite.start({ count: 1, ...options });
  site.serve = () => {};
  if (options.upstream === undefined) site.limit(2);
  const calls = [await site.open(floodOf(0)), await site.open(floodOf(1))].map(({ result }) => result);
  for (let index = 2; index < FLOOD_COUNT; index++) calls.push((await site.enqueue(floodOf(index))).result);
  calls.push((await site.enqueue({ ...other, path: `${other.path ?? '/'}?other` })).result);
  for (let index = 0; index < calls.length; index++) {
    await site.arrival(Math.min(index + 1, FLOOD_COUNT));
    site.arrivals[index]?.respond();
  }
  for (const result of calls) expect((await result).status).toBe(200);
  return site.arrivals.findIndex(({ path }) => path.endsWith('?other')) - 2;
}

describe.each<[string, SiteOptions]>([
  ['a measured limit', {}],
  ['maxConnections', { upstream: { maxConnections: 2 } }],
])('at %s', (_limit, options) => {
  test.each<[string, (index: number) => Call, Call]>([
    ['client', () => ({ client: '10.0.0.1' }), { client: '10.0.0.2' }],
    ['IPv6 network', (index) => ({ client: `fd00::${index + 1}` }), { client: 'fd00:0:0:1::1' }],
    ['host', (index) => ({ client: distinct(index), host: 'busy' }), { client: '10.0.0.2', host: 'quiet' }],
    ['path', (index) => ({ client: distinct(index), path: `/search/${index}` }), { client: '10.0.0.2', path: '/cart' }],
  ])('a request passes the flood of another %s, which is then served too', async (_name, floodOf, other) => {
    expect(await positionAfterFlood(options, floodOf, other)).toBe(0);
  });

  test('requests of many clients for the same path are served in their order', async () => {
    const position = await positionAfterFlood(options, (index) => ({ client: distinct(index) }), {
      client: '10.0.0.2',
    });
    expect(position).toBe(FLOOD_COUNT - 2);
  });

  test('a client gains nothing from an X-Forwarded-For that is not trusted', async () => {
    const untrusted = { ...options, listener: { trustedProxies: [] } };
    const position = await positionAfterFlood(untrusted, () => ({ client: '10.0.0.1' }), { client: '10.0.0.2' });
    expect(position).toBe(FLOOD_COUNT - 2);
  });
});

test('a pool with maxConnections that is not adaptive serves a flood in its order', async () => {
  const options = { pool: { adaptive: false }, upstream: { maxConnections: 2 } };
  const position = await positionAfterFlood(options, () => ({ client: '10.0.0.1' }), { client: '10.0.0.2' });
  expect(position).toBe(FLOOD_COUNT - 2);
});

test('maxConnections replaces a measured limit, and keeps its queue timeout', async () => {
  const { site } = await fullSite({ upstream: { maxConnections: 2, queueTimeoutMs: 100 } });
  await site.open({ path: '/hold' });
  const { result } = await site.enqueue();
  site.pass(200);
  expect((await result).headers['x-flotilla-error']).toBe('queue-timeout');
});
