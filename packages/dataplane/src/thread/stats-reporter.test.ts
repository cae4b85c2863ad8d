/** Tests the traffic of routes and the queue lengths that a real proxy thread reports. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import {
  type ListenerInput,
  type ProxyToControl,
  ROUTE_COUNT,
  ROUTE_COUNTS_LENGTH,
  routeId,
  routingUpdate,
} from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { STATS_PART_BACKENDS_COUNT, STATS_PART_ROUTES_COUNT } from '../limits.ts';
import { StatsRecorder } from '../metrics/stats-recorder.ts';
import { TestAuthority } from '../testing/certificates.ts';
import { configuredSnapshot, send, startApp } from '../testing/configured-proxy.ts';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import { RawBackend, rawClient, RawPeer, rawRequest } from '../testing/raw-tcp.ts';
import { backendSpec, poolSpec, routeTo } from '../testing/snapshots.ts';
import { startStreamBackend, StreamFixture } from '../testing/stream-fixture.ts';
import { StatsReporter } from './stats-reporter.ts';

type Match = Parameters<typeof routeTo>[1];
type Totals = Record<string, { requests: number; errors: number; timed: number }>;

const POLL = { timeout: 10_000, interval: 5 };

let proxy: StreamFixture;
beforeAll(() => void (proxy = new StreamFixture()));
beforeEach(async () => {
  await proxy.reset();
  await proxy.thread.stats();
  // The fixture reads the active I/O implementation from `hello`.
  proxy.thread.received.splice(0, Infinity, ...proxy.thread.of('hello'));
});
afterAll(() => proxy.close());

const idOf = (match: Match = {}): string => routeId(routeTo('any', match));
const applyHttp = (routes: NonNullable<ListenerInput['routes']>) =>
  proxy.apply({ name: 'web', protocol: 'http', routes });
const counted = (requests: number, errors = 0, timed = requests) => ({ requests, errors, timed });

/** Sums all reports since the start of the test, by route ID. */
async function totals(thread = proxy.thread): Promise<Totals> {
  await thread.stats();
  const sums: Totals = {};
  for (const { keys, counts } of thread.of('route-counts').map(({ routes }) => routes))
    for (const [at, key] of keys.entries()) {
      const row = counts.slice(at * ROUTE_COUNTS_LENGTH, (at + 1) * ROUTE_COUNTS_LENGTH);
      const sum = (sums[key.split('/')[1]!] ??= counted(0));
      sum.requests += row[ROUTE_COUNT.requests]!;
      sum.errors += row[ROUTE_COUNT.errors]!;
      sum.timed += row.slice(ROUTE_COUNT.firstBucket).reduce((a, b) => a + b);
    }
  return sums;
}

const expectTotals = (expected: Totals) => expect.poll(() => totals(), POLL).toEqual(expected);

const reports = () => proxy.thread.of('route-counts').map(({ routes }) => routes);

/** Sums one count of all routes since the start of the test. */
function sumOf(field: keyof typeof ROUTE_COUNT, revision?: number): number {
  return reports()
    .filter((report) => (revision ?? report.revision) === report.revision)
    .flatMap(({ counts }) => [...counts].filter((_, at) => at % ROUTE_COUNTS_LENGTH === ROUTE_COUNT[field]))
    .reduce((a, b) => a + b, 0);
}

/** Waits until the listener has accepted and closed the connections, and then compares its other counts. */
async function expectListener(name: string, expected: { connections: number; failed: number; unrouted: number }) {
  const sum = (at: number) => reports().reduce((total, { listeners }) => total + (listeners[name]?.[at] ?? 0), 0);
  const progress = async () => {
    const { connections } = await proxy.thread.stats();
    return [sum(0), connections.find(([listener]) => listener === name)?.[1]];
  };
  await expect.poll(progress, POLL).toEqual([expected.connections, 0]);
  await proxy.thread.stats();
  expect({ connections: sum(0), failed: sum(1), unrouted: sum(2) }).toEqual(expected);
}

async function applyHttps(name: string, listener: Partial<ListenerInput> = {}): Promise<void> {
  if (proxy.certificates.length === 0)
    proxy.certificates = [{ name: 'a', ...(await (await TestAuthority.create()).issue('a.test')) }];
  await proxy.apply({ name, protocol: 'https', tls: { certificates: ['a'] }, routes: [{ respond: {} }], ...listener });
}

test('reports names, 4xx and durations of routes, and requests without a route only for the listener', async () => {
  await proxy.apply({
    name: 'named',
    protocol: 'http',
    routes: [399, 400, 499, 500].map((status) => ({
      ...(status === 400 ? { name: 'shop' } : {}),
      match: { path: `/${status}` },
      respond: { status },
    })),
  });
  for (const path of ['/399', '/400', '/499', '/500', '/none']) await send(proxy.port, path);
  await send(proxy.port, '/none', { protocol: 'HTTP/2' });
  await expectListener('named', { connections: 6, failed: 0, unrouted: 2 });
  expect([sumOf('requests'), sumOf('clientErrors'), sumOf('errors'), sumOf('incomplete')]).toEqual([4, 2, 1, 0]);
  expect(reports().flatMap(({ names }) => names)).toEqual(['', 'shop', '', '']);
  expect(sumOf('durationSum')).toBeGreaterThan(0);
});

test('counts a client that leaves before the response as incomplete, but not one that leaves during a body', async () => {
  const backend = await RawBackend.start((_, { received }) =>
    received.startsWith('GET /download') ? 'HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\npart' : null,
  );
  onTestFinished(() => backend.close());
  proxy.addPool('app', backend.port);
  await applyHttp([{ pool: 'app' }]);
  const leave = async (line: string, rest: string, awaited = '') => {
    const client = await rawClient(proxy.port);
    client.send(`${line} HTTP/1.1\r\nHost: a\r\n${rest}`);
    await waitFor('the request', () => backend.received.includes(line));
    await client.contains(awaited);
    client.socket.resetAndDestroy();
  };
  await leave('GET /download', '\r\n', 'part');
  await leave('PUT /upload', 'Content-Length: 9\r\n\r\npart');
  await expectTotals({ [idOf()]: counted(2, 0, 1) });
  expect(sumOf('incomplete')).toBe(0);
  await leave('GET /hang', '\r\n');
  const session = connectHttp2(`http://127.0.0.1:${proxy.port}`);
  onTestFinished(() => session.destroy());
  const stream = session.request({ ':path': '/h2' }).on('error', () => {});
  await waitFor('the request', () => backend.received.includes('/h2'));
  stream.destroy();
  await expectTotals({ [idOf()]: counted(4, 0, 1) });
  expect(sumOf('incomplete')).toBe(2);
});

test('counts failed handshakes, malformed requests and HTTPS connections without a request once each', async () => {
  await applyHttps('failing');
  await rawRequest(proxy.port, 'GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  proxy.dialTls({ rejectUnauthorized: true, maxVersion: 'TLSv1.2' });
  for (const alpn of ['http/1.1', 'h2']) {
    const socket = proxy.dialTls({ ALPNProtocols: [alpn] }).resume();
    await once(socket, 'secureConnect');
    socket.end();
  }
  const peer = new RawPeer(proxy.dialTls());
  peer.send('G(T / HTTP/1.1\r\nHost: a\r\n\r\n');
  await peer.toEnd();
  await expectListener('failing', { connections: 5, failed: 5, unrouted: 0 });
});

test('does not count used, passed-through, validating or newly denied HTTPS connections as failed', async () => {
  const backend = await startStreamBackend();
  proxy.addPool('app', backend.port);
  proxy.acmeChallenges = [{ type: 'tls-alpn-01', identifier: 'a.test', token: 't', keyAuthorization: 't.k' }];
  await applyHttps('fine', {
    routes: [{ match: { sni: 'db.test' }, passthrough: true, pool: 'app' }, { respond: {} }],
  });
  const peer = new RawPeer(proxy.dialTls());
  peer.send('GET / HTTP/1.1\r\nHost: a.test\r\nConnection: close\r\n\r\n');
  await peer.toEnd();
  const session = connectHttp2('https://a.test', { createConnection: () => proxy.dialTls({ ALPNProtocols: ['h2'] }) });
  await once(session.request(), 'response');
  session.destroy();
  await once(proxy.dialTls({ ALPNProtocols: ['acme-tls/1'] }).resume(), 'close');
  proxy.dialTls({ servername: 'db.test' });
  await (await backend.peer()).contains('db.test');
  (await backend.peer()).socket.end();
  await expectListener('fine', { connections: 4, failed: 0, unrouted: 0 });
  // The proxy sends its SETTINGS only after its side of the handshake.
  await once(proxy.dialTls({ ALPNProtocols: ['h2'] }), 'data');
  await applyHttps('fine', { deny: ['127.0.0.1/32'] });
  await expectListener('fine', { connections: 5, failed: 0, unrouted: 0 });
});

test('counts a TLS connection without a route for its listener, and a refusing backend for its route', async () => {
  proxy.addPool('app', (await freePorts(1))[0]!);
  await proxy.apply({ name: 'sni', protocol: 'tls', routes: [{ match: { sni: 'a.test' }, pool: 'app' }] });
  proxy.dialTls({ servername: 'other.test' });
  proxy.dialTls();
  await expectListener('sni', { connections: 2, failed: 0, unrouted: 1 });
  await expectTotals({ [idOf({ sni: 'a.test' })]: counted(0, 1) });
  await proxy.apply({ name: 'plain' });
  await rawRequest(proxy.port, '');
  await expectListener('plain', { connections: 1, failed: 0, unrouted: 0 });
  expect([sumOf('requests'), sumOf('errors')]).toEqual([0, 2]);
});

test.each([
  ['its idle timeout', { timeouts: { tunnelMs: 100 } }, 1],
  ['its maximum age', { maxConnectionAgeMs: 1_000 }, 1],
  ['a client reset', {}, 0],
] as const)('counts a stream that ends by %s for its route only', async (cause, listener, errors) => {
  const name = cause.replaceAll(' ', '-');
  proxy.addPool('app', (await startStreamBackend('hello')).port);
  await proxy.apply({ name, ...listener });
  const client = await rawClient(proxy.port);
  onTestFinished(() => void client.socket.destroy());
  if (errors === 0) await client.contains('hello').then(() => client.socket.resetAndDestroy());
  await expectListener(name, { connections: 1, failed: 0, unrouted: 0 });
  await expectTotals({ [idOf()]: counted(1, errors, 0) });
  expect(sumOf('incomplete')).toBe(0);
});

test('labels counts with the revision that served them, across a snapshot and a delta', async () => {
  const held: ServerResponse[] = [];
  proxy.addPool('app', (await startApp((_, response) => void held.push(response))).port);
  const applyRevision = (revision: number, status: number) => {
    proxy.revision = revision;
    return applyHttp([{ match: { path: '/slow' }, pool: 'app' }, { respond: { status } }]);
  };
  await applyRevision(10, 200);
  await send(proxy.port, '/');
  const slow = send(proxy.port, '/slow');
  await waitFor('the slow request', () => held[0]);
  await applyRevision(11, 503);
  await send(proxy.port, '/');
  held[0]!.end();
  await slow;
  const index = proxy.thread.of('active').at(-1)!.index + 1;
  proxy.thread.delta({ index, revision: 12, logTimeMs: 0, backends: [] });
  await send(proxy.port, '/');
  proxy.thread.send({ type: 'collect-routes' });
  const byRevision = () => [10, 11, 12].map((at) => [sumOf('requests', at), sumOf('errors', at)].join('/'));
  await expect.poll(byRevision, POLL).toEqual(['1/0', '2/1', '1/1']);
  expect(proxy.thread.of('stats')).toEqual([]);
});

test('counts forwarded, redirected, answered and rejected requests for their routes', async () => {
  proxy.addPool('app', (await startApp()).port);
  await applyHttp([
    { match: { path: '/app' }, pool: 'app' },
    { match: { path: '/moved' }, redirect: { host: 'other.test' } },
    { match: { path: '/broken' }, respond: { status: 503 } },
    { match: { path: '/denied' }, pool: 'app', filters: [{ type: 'deny' }] },
    { match: { path: '/idle' }, pool: 'app' },
  ]);
  for (const path of ['/app', '/moved', '/broken', '/denied', '/no-route']) await send(proxy.port, path);
  await send(proxy.port, '/app', { protocol: 'HTTP/2' });
  await expectTotals({
    [idOf({ path: '/app' })]: counted(2),
    [idOf({ path: '/moved' })]: counted(1),
    [idOf({ path: '/broken' })]: counted(1, 1),
    [idOf({ path: '/denied' })]: counted(1),
  });
  const reportsCount = proxy.thread.of('route-counts').length;
  await proxy.thread.stats();
  expect(proxy.thread.of('route-counts')).toHaveLength(reportsCount);
});

test('attributes requests to their route while routes are inserted and removed', async () => {
  const held: ServerResponse[] = [];
  proxy.addPool('app', (await startApp((_, response) => void held.push(response))).port);
  const fixed = (path: string) => ({ match: { path }, respond: {} });
  await applyHttp([{ match: { path: '/slow' }, pool: 'app' }, fixed('/a')]);
  await send(proxy.port, '/a');
  const slow = send(proxy.port, '/slow');
  await waitFor('the slow request', () => held[0]);
  await applyHttp([fixed('/b'), fixed('/c'), fixed('/a')]);
  await send(proxy.port, '/a');
  held[0]!.end();
  await slow;
  await expectTotals({ [idOf({ path: '/a' })]: counted(2), [idOf({ path: '/slow' })]: counted(1) });
});

test('counts a retried request once, with its final status', async () => {
  const failing = await startApp((_, response) => void response.writeHead(503).end());
  const backends = [failing, await startApp()].map(({ port }, slot) => backendSpec(`b${slot}`, { port, slot }));
  proxy.addPool('app', 0, { backends, retry: { ...poolSpec('app').retry, on: [503] } });
  await applyHttp([{ pool: 'app' }]);
  for (let count = 0; count < 2; count++) expect((await send(proxy.port, '/')).status).toBe(200);
  expect(failing.seen).not.toHaveLength(0);
  await expectTotals({ [idOf()]: counted(2) });
});

test('attributes a failure to its backend if there is no other one for the retry', async () => {
  const { port } = await startApp((request) => void request.socket.resetAndDestroy());
  proxy.addPool('resets', port, { retry: { ...poolSpec('resets').retry, on: ['reset'] } });
  await applyHttp([{ pool: 'resets' }]);
  expect((await send(proxy.port, '/')).status).toBe(502);
  await expectTotals({ [idOf()]: counted(1, 1) });
  expect((await proxy.thread.stats()).requests).toContainEqual(['web', 'resets', 'b1', '5xx', 1]);
  expect(proxy.thread.of('failed')).toMatchObject([{ line: { backend: 'b1' } }]);
});

test('does not count the lifetime of a WebSocket as latency', async () => {
  const upgrade = 'Connection: Upgrade\r\nUpgrade: websocket\r\n\r\n';
  const backend = await RawBackend.start(() => `HTTP/1.1 101 Switching Protocols\r\n${upgrade}`);
  onTestFinished(() => backend.close());
  proxy.addPool('app', backend.port);
  await applyHttp([{ pool: 'app' }]);
  const client = await rawClient(proxy.port);
  client.send(`GET / HTTP/1.1\r\nHost: a\r\n${upgrade}`);
  await client.contains('HTTP/1.1 101 ');
  client.socket.resetAndDestroy();
  await expectTotals({ [idOf()]: counted(1, 0, 0) });
  expect(sumOf('incomplete')).toBe(0);
});

test('counts TLS connections by server name, and those without a backend as errors', async () => {
  const backend = await startStreamBackend();
  proxy.addPool('app', backend.port);
  proxy.addPool('empty', 0, { backends: [] });
  const routes = ['app', 'empty'].map((pool) => ({ match: { sni: `${pool}.test` }, pool }));
  await proxy.apply({ protocol: 'tls', routes });
  for (const servername of ['empty.test', 'app.test']) proxy.dialTls({ servername });
  const peer = await backend.peer();
  // A reset that arrives before the proxy has seen its connect complete counts as a connect failure.
  await peer.contains('app.test');
  peer.socket.resetAndDestroy();
  await expectTotals({ [idOf({ sni: 'app.test' })]: counted(1, 0, 0), [idOf({ sni: 'empty.test' })]: counted(0, 1) });
});

test('counts UDP flows when they end, and datagrams without a backend as errors', async () => {
  const [backend, first, second] = [createSocket('udp4'), createSocket('udp4'), createSocket('udp4')];
  onTestFinished(() => [backend, first, second].forEach((socket) => socket.close()));
  await once(backend.bind(0, '127.0.0.1'), 'listening');
  proxy.addPool('app', backend.address().port);
  proxy.addPool('empty', 0, { backends: [] });
  await proxy.apply({ protocol: 'udp', timeouts: { udpIdleMs: 100 } });
  first.send('ping', proxy.port, '127.0.0.1');
  await expectTotals({ [idOf()]: counted(1, 0, 0) });
  await proxy.apply({ protocol: 'udp', routes: [{ pool: 'empty' }] });
  second.send('ping', proxy.port, '127.0.0.1');
  await expectTotals({ [idOf()]: counted(1, 1, 0) });
});

test.each([
  ['round-robin', ''],
  ['rendezvous', 'b1'],
] as const)('reports the queue of a %s pool until its clients leave or are served', async (algorithm, backend) => {
  const held: ServerResponse[] = [];
  const upstream = { ...poolSpec('app').upstream, maxConnections: 1, queueTimeoutMs: 60_000 };
  proxy.addPool('app', (await startApp((_, response) => void held.push(response))).port, { algorithm, upstream });
  await applyHttp(['/a', '/b'].map((path) => ({ match: { path }, pool: 'app' })));
  const request = async (path: string) => {
    const client = await rawClient(proxy.port);
    onTestFinished(() => void client.socket.destroy());
    client.send(`GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`);
    return client;
  };
  const expectQueued = (counts: Record<string, number>) =>
    expect
      .poll(async () => new Set((await proxy.thread.stats()).queued), POLL)
      .toEqual(new Set(Object.entries(counts).map(([path, count]) => ['web', idOf({ path }), 'app', backend, count])));
  await request('/a');
  await waitFor('the first request', () => held[0]);
  const [leaving] = await Promise.all(['/a', '/a', '/b'].map(request));
  await expectQueued({ '/a': 2, '/b': 1 });
  leaving!.socket.resetAndDestroy();
  await expectQueued({ '/a': 1, '/b': 1 });
  for (const at of [0, 1]) (await waitFor('the next request', () => held[at])).end();
  await expectQueued({});
  // A request that ends after this test would be counted in the next one.
  (await waitFor('the last request', () => held[2])).end();
  await expect
    .poll(() => totals(), POLL)
    .toMatchObject({ [idOf({ path: '/a' })]: { requests: 3 }, [idOf({ path: '/b' })]: { requests: 1 } });
});

test('reports more routes than fit into one message, from an update that left them encoded', async () => {
  const threads = startProxyThreads();
  onTestFinished(() => threads.close());
  const thread = threads.threads[0]!;
  const [port = 0] = await freePorts(1);
  const names = Array.from({ length: STATS_PART_ROUTES_COUNT + 1 }, (_, at) => `p${at}`);
  const routes = names.map((pool) => ({ match: { host: `${pool}.test` }, pool }));
  const snapshot = configuredSnapshot({ port, routes }, { pools: Object.fromEntries(names.map((name) => [name, 1])) });
  // Pools without backends respond at once. The update is large enough for the routes to stay encoded.
  thread.send({ type: 'snapshot', ...routingUpdate({ ...snapshot, pools: names.map((name) => poolSpec(name)) }) });
  await thread.active(snapshot.index);
  for (const name of names) await send(port, '/', { headers: { host: `${name}.test` } });
  expect(await totals(thread)).toEqual(
    Object.fromEntries(names.map((name) => [idOf({ host: `${name}.test` }), counted(1, 1)])),
  );
});

test('finishes a report of several parts before it answers all later requests with one more', async () => {
  const stats = new StatsRecorder();
  for (let at = 0; at <= STATS_PART_BACKENDS_COUNT; at++) stats.listener('web').request('app', `b${at}`, 200, 1);
  const sent: ProxyToControl[] = [];
  const reporter = new StatsReporter(
    stats,
    (message) => sent.push(message),
    () => 0,
  );
  await Promise.all([1, 2, 3].map(async (id) => reporter.collect(id)));
  expect(sent).toMatchObject([
    { id: 1, hasMore: true },
    { id: 1, hasMore: false, otherIds: [] },
    { id: 3, hasMore: true },
    { id: 3, hasMore: false, otherIds: [2] },
  ]);
});
