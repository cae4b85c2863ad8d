/** Tests how requests wait at the limits of an adaptive pool, and in which order they are served. */
import { CONDITION } from '@flotilla/shared';
import { describe, expect, test } from 'vitest';
import { AdaptiveSite, type SiteOptions, until } from '../testing/adaptive-site.ts';
import { rawClient, type RawPeer } from '../testing/raw-tcp.ts';
import type { Call, Result } from '../testing/scripted-peers.ts';
import { affinitySpec } from '../testing/snapshots.ts';
import type { PoolQueue } from '../upstream/pool-queue.ts';
import { queueLengths } from '../upstream/queue-lengths.ts';
import type { Exchange } from './exchange.ts';

const BACKLOG_MS = 1_500;
const HASHED = { algorithm: 'rendezvous', hash: { on: 'header', name: 'x-key' } } as const;

/** Starts a site with a backlog, whose first backend has reached its limit of two requests. */
async function fullSite(options: SiteOptions = {}, backlogMs?: number) {
  const site = await AdaptiveSite.start({ count: 1, ...options });
  site.serve = (arrival) => arrival.path.startsWith('/hold') || site.render(arrival);
  site.beginBacklog(backlogMs);
  await site.open({ path: '/hold' });
  return { site, blocker: (await site.open({ path: '/hold' })).arrival };
}

const paths = (site: AdaptiveSite): string[] => site.arrivals.slice(2).map(({ path }) => path);

test.each([
  ['http1', 'http1'],
  ['h2c', 'h2c'],
] as const)('requests from %s to %s wait with their bodies beyond queueTimeoutMs', async (clientProtocol, protocol) => {
  const { site, blocker } = await fullSite({ clientProtocol, upstream: { protocol, queueTimeoutMs: 100 } });
  const calls: Call[] = [
    { path: '/get' },
    { path: '/small', method: 'OPTIONS', body: 'order', headers: { 'content-length': '5' } },
    { path: '/large', method: 'OPTIONS', body: 'x'.repeat(300_000), headers: { 'content-length': '300000' } },
  ];
  const pending = [];
  for (const call of calls) pending.push(await site.enqueue(call));
  site.pass(10_000);
  expect([site.waitingCount, site.inFlightCount]).toEqual([3, 2]);
  blocker.respond();
  for (const { result } of pending) expect((await result).status).toBe(200);
  const arrived = Object.fromEntries(site.arrivals.slice(2).map(({ path, body }) => [path, body.length]));
  expect(arrived).toEqual(Object.fromEntries(calls.map(({ path, body = '' }) => [path, body.length])));
  expect(site.inFlightCount).toBe(1);
  expect(site.proxy.accessLines.map((line) => line['queueReason'])).toEqual([
    undefined,
    ...calls.map(() => 'heavy-client'),
  ]);
});

test.each<[string, (site: AdaptiveSite) => void]>([
  ['the backlog ends', (site) => site.pass(BACKLOG_MS)],
  ['the control thread restarts', (site) => site.replaceConditions()],
  ['the limit rises', (site) => site.setLimit(5)],
  ['the pool ceases to be adaptive', (site) => site.proxy.replace(site.snapshot({ pool: { adaptive: false } }))],
  ['the pool gets maxConnections', (site) => site.proxy.replace(site.snapshot({ upstream: { maxConnections: 5 } }))],
])('all waiting requests are sent when %s', async (_name, change) => {
  const { site } = await fullSite({}, BACKLOG_MS);
  for (let count = 0; count < 3; count++) await site.enqueue({ path: '/hold' });
  change(site);
  site.pass(100);
  expect([site.waitingCount, site.inFlightCount]).toEqual([0, 5]);
  await site.arrival(4);
});

test.each<[string, Call]>([
  ['an asset', { path: '/static/app.js' }],
  ['a long poll', { path: '/api/poll' }],
  ['an event stream', { path: '/events', headers: { accept: 'text/event-stream' } }],
])('%s passes the queue, because it may need no worker', async (_name, call) => {
  const site = await AdaptiveSite.start({ count: 1 });
  site.serve = (arrival) => {
    if (arrival.path === '/api/poll') site.pass(25_000);
    if (arrival.path !== '/hold') arrival.respond();
  };
  await site.callMany(2, (index) => ({ path: index === 0 ? '/static/app.js' : '/api/poll' }));
  site.beginBacklog();
  for (let count = 0; count < 2; count++) await site.open({ path: '/hold' });
  await site.enqueue({ path: '/hold' });
  site.serve = () => {};
  expect([(await site.open(call)).arrival.path, site.waitingCount]).toEqual([call.path, 1]);
});

test.each<[string, SiteOptions, Call]>([
  ['a POST', {}, { method: 'POST', body: 'order' }],
  ['any request of a pool without learnLimit', { pool: { learnLimit: false } }, {}],
])('%s passes the limit', async (_name, options, call) => {
  const { site } = await fullSite(options);
  expect([(await site.open({ ...call, path: '/hold' })).arrival.isOpen, site.waitingCount]).toEqual([true, 0]);
});

test.each([
  [false, false, true],
  [false, true, false],
  [true, true, true],
])(
  'with learnLimit %s and a client that gives up (%s), a response excuses late checks: %s',
  async (learnLimit, leaves, isExcused) => {
    const site = await AdaptiveSite.start({ count: 1, clientProtocol: 'h2c', pool: { learnLimit } });
    site.serve = (arrival) => site.render(arrival);
    await site.callMany(4);
    site.serve = () => {};
    const [patient, other] = [await site.open(), await site.open()];
    site.pass(3_000);
    if (leaves) other.leave();
    await until('the departure', () => site.inFlightCount === (leaves ? 1 : 2));
    patient.arrival.respond();
    await patient.result;
    expect(site.proxy.backend('app', 'b1').runtime.record.get(CONDITION.respondedMs) > 0).toBe(isExcused);
  },
);

test('a flood of writes does not make reads wait', async () => {
  const { site } = await fullSite();
  for (let count = 0; count < 8; count++) await site.open({ method: 'POST', body: 'job', path: '/hold' });
  site.call({ path: '/hold' });
  await until('the read', () => site.inFlightCount + site.waitingCount === 11);
  expect(site.waitingCount).toBe(0);
});

test('holds no request while the backend responds in time, even if one client has many open requests', async () => {
  const site = await AdaptiveSite.start({ count: 1 });
  site.serve = (arrival) => site.render(arrival);
  await site.callMany(60, (index) => ({ client: `10.0.0.${index}` }));
  site.serve = (arrival) => arrival.path === '/' && site.render(arrival);
  for (let round = 0; round < 4; round++) {
    for (let count = 1; count <= 10; count++) {
      site.call({ path: '/first-poll', client: '10.9.9.9' });
      await until('the request', () => site.inFlightCount + site.waitingCount === 10 * round + count);
      expect(site.waitingCount).toBe(0);
    }
    await site.call().result;
  }
  expect([site.inFlightCount, site.hasBacklog, site.proxy.backendEvents]).toEqual([40, false, []]);
});

test.each([
  [true, 1, 'hanging-path'],
  [false, 0, undefined],
])(
  'with reserveWorkers %s, %i request waits for a path that hangs',
  async (reserveWorkers, waitingCount, queueReason) => {
    const site = await AdaptiveSite.start({ count: 1, pool: { reserveWorkers } });
    site.serve = (arrival) => site.render(arrival);
    await site.callMany(8, (index) => ({ path: index % 2 === 0 ? '/' : '/report' }));
    site.serve = (arrival) => arrival.path === '/' && site.render(arrival);
    const stuck = await site.open({ path: '/report' });
    await site.callMany(15);
    const next = site.call({ path: '/report' });
    await until('the request', () => site.waitingCount + site.inFlightCount === 2);
    expect([site.waitingCount, (await site.call().result).status]).toEqual([waitingCount, 200]);
    site.serve = (arrival) => arrival.respond();
    stuck.arrival.respond();
    await stuck.result;
    site.passUntil('the end of the wait', () => site.waitingCount === 0);
    for (const arrival of site.arrivals) if (arrival.isOpen) arrival.respond();
    await next.result;
    expect(site.proxy.accessLines.at(-1)?.['queueReason']).toBe(queueReason);
  },
);

test('a waiting request gets 503 if its pool loses all backends', async () => {
  const { site } = await fullSite();
  const stranded = await site.enqueue();
  site.proxy.replace(site.snapshot({ pool: { backends: [] } }));
  site.pass(100);
  expect([(await stranded.result).status, site.waitingCount]).toEqual([503, 0]);
});

test('a request goes to the backend that has room, but not to a backup', async () => {
  const site = await AdaptiveSite.start({ count: 3, backupsCount: 1 });
  site.serve = () => {};
  site.beginBacklog();
  const calls = [await site.open(), await site.open(), await site.open(), await site.open()];
  expect(calls.map(({ arrival }) => arrival.backend)).toEqual(['b1', 'b2', 'b1', 'b2']);
  site.render(calls[1]!.arrival);
  await calls[1]?.result;
  expect((await site.open({ path: '/other' })).arrival.backend).toBe('b2');
  await site.enqueue({ path: '/other' });
  site.pass(1_000);
  expect([site.waitingCount, site.inFlightCount]).toEqual([1, 4]);
});

test('a full queue lets further requests pass instead of refusing them', async () => {
  const { site, blocker } = await fullSite({ upstream: { maxPending: 2 } });
  const waiting = [await site.enqueue(), await site.enqueue()];
  expect([(await site.open({ path: '/hold' })).arrival.isOpen, site.waitingCount]).toEqual([true, 2]);
  site.pass(100);
  site.arrivals[2]?.respond();
  blocker.respond();
  for (const { result } of waiting) expect((await result).status).toBe(200);
});

/** Returns a site with two backends, and a key for each. */
async function hashedSite() {
  const site = await AdaptiveSite.start({ pool: HASHED });
  site.serve = (arrival) => site.render(arrival);
  const keys: Record<string, Call> = {};
  for (let key = 0; Object.keys(keys).length < 2; key++) {
    const call = { headers: { 'x-key': `${key}` } };
    keys[(await site.call({ ...call, client: '10.0.0.9' }).result).body] = call;
  }
  site.serve = () => {};
  site.beginBacklog();
  site.arrivals.length = 0;
  return { site, b1: keys['b1']!, b2: keys['b2']! };
}

test('a request with a hashed key waits for its own backend, and is counted for it', async () => {
  const { site, b1, b2 } = await hashedSite();
  for (const call of [b1, b1, b2]) await site.open(call);
  const second = await site.open(b2);
  for (const call of [b1, b1, b2]) await site.enqueue(call);
  const counts = () => queueLengths().map(([, , , backend, count]) => `${backend} ${count}`);
  expect(counts()).toEqual(['b1 2', 'b2 1']);
  site.render(second.arrival);
  expect((await site.arrival(4)).backend).toBe('b2');
  site.pass(2_000);
  expect([counts(), site.inFlightCount]).toEqual([['b1 2'], 4]);
});

test('requests that can use any backend are counted for the pool', async () => {
  const { site } = await fullSite();
  await site.enqueue();
  expect(queueLengths()).toEqual([['web', expect.any(String), 'app', '', 1]]);
});

test('a retry that must not return to a backend does not wait behind the sessions of that backend', async () => {
  const site = await AdaptiveSite.start({ pool: { affinity: affinitySpec() } });
  site.serve = (arrival) => site.render(arrival);
  const cookie = (await site.call().result).headers['set-cookie']?.[0]?.split(';')[0] ?? '';
  site.serve = () => {};
  site.beginBacklog();
  const [atSecond, retried] = [await site.open(), await site.open({ path: '/retried' })];
  expect([atSecond.arrival.backend, retried.arrival.backend]).toEqual(['b2', 'b1']);
  for (let count = 0; count < 2; count++) await site.open();
  for (let count = 0; count < 2; count++) await site.enqueue({ headers: { cookie } });
  retried.arrival.reset();
  await site.queued(3);
  site.render(atSecond.arrival);
  expect(await site.arrival(5)).toMatchObject({ backend: 'b2', path: '/retried' });
  expect(site.waitingCount).toBe(2);
});

describe.each([
  ['GET', 'GET /raw HTTP/1.1\r\nHost: a\r\n\r\n'],
  ['a body', 'OPTIONS /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\norder'],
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
    expect(paths(site)).toEqual(['/last']);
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

test('a POST that waits for maxConnections is delivered although its client has closed its side', async () => {
  const { site, blocker } = await fullSite({ upstream: { maxConnections: 2, queueTimeoutMs: 10_000 } });
  const client = await rawClient(site.proxy.port);
  client.send('POST /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\norder');
  await site.queued(1);
  const [exchange] = [...(site.proxy.pool('app').waiting.queue as PoolQueue).paths()] as [Exchange];
  site.pass(2_000);
  client.socket.end();
  await until('the FIN', () => exchange.client.endedMs < Infinity);
  site.pass(200);
  blocker.respond();
  expect((await site.arrival(2)).path).toBe('/raw');
});

test('a waiting request whose body comes in parts never reaches a backend if its client closes', async () => {
  const { site, blocker } = await fullSite();
  const client = await rawClient(site.proxy.port);
  client.send('OPTIONS /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nor');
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
  expect(paths(site)).toEqual(['/last']);
});

test('a waiting request never reaches a backend if its HTTP/2 stream is reset', async () => {
  const { site, blocker } = await fullSite({ clientProtocol: 'h2c' });
  (await site.enqueue({ method: 'OPTIONS', body: 'order' })).leave();
  await site.queued(0);
  blocker.respond();
  await site.call({ path: '/last' }).result;
  expect(paths(site)).toEqual(['/last']);
});

const FLOOD_COUNT = 16;
const distinct = (index: number): string => `10.1.0.${index}`;

/** A flood occupies both workers and fills the queue. Returns how many of its waiting requests precede a later one. */
async function positionAfterFlood(options: SiteOptions, floodOf: (index: number) => Call, other: Call) {
  const site = await AdaptiveSite.start({ count: 1, ...options });
  site.serve = (arrival) => site.render(arrival);
  await site.callMany(2, (index) => ({ path: index === 0 ? '/search/1' : '/cart', host: 'other', client: '10.2.0.1' }));
  site.pass(20_000);
  site.serve = () => {};
  site.arrivals.length = 0;
  if (options.upstream === undefined) site.beginBacklog();
  const calls: Promise<Result>[] = [];
  for (let index = 0; index <= FLOOD_COUNT; index++) {
    const call = index < FLOOD_COUNT ? floodOf(index) : { ...other, path: `${other.path ?? '/'}?other` };
    calls.push(site.call(call).result);
    await until('the request', () => site.waitingCount + site.arrivals.length > index);
  }
  for (let index = 0; index < calls.length; index++) site.render(await site.arrival(index));
  for (const result of calls) expect((await result).status).toBe(200);
  return site.arrivals.findIndex(({ path }) => path.endsWith('?other')) - 2;
}

describe.each<[string, SiteOptions]>([
  ['a measured limit', {}],
  ['maxConnections', { upstream: { maxConnections: 2, queueTimeoutMs: 10_000 } }],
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
  const options = { pool: { adaptive: false }, upstream: { maxConnections: 2, queueTimeoutMs: 10_000 } };
  const position = await positionAfterFlood(options, () => ({ client: '10.0.0.1' }), { client: '10.0.0.2' });
  expect(position).toBe(FLOOD_COUNT - 2);
});

test('maxConnections replaces a measured limit, and keeps its queue timeout', async () => {
  const { site } = await fullSite({ upstream: { maxConnections: 3, queueTimeoutMs: 100 } });
  await site.open({ path: '/hold' });
  const { result } = await site.enqueue();
  site.pass(200);
  expect((await result).headers['x-flotilla-error']).toBe('queue-timeout');
  expect(site.proxy.accessLines).toMatchObject([{ queueReason: 'max-connections' }]);
});
