/** Tests the outcome of each way in which a request, a stream or an attempt can end, and where it is reported. */
import { constants } from 'node:http2';
import { type ListenerInput, type ListenerSpec, type OutcomeName, OUTCOMES, ROUTE_COUNT } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { GAVE_UP_AFTER_MS } from '../../limits.ts';
import { UNUSED_STREAM_MS } from '../../listeners/limits.ts';
import { startConfiguredProxy } from '../../testing/configured-proxy.ts';
import { get, type HttpFixtureOptions, startBackend, startFixture, startProxy } from '../../testing/http-fixture.ts';
import { Http2Backend, http2Client, http2Get, type Http2Handler } from '../../testing/http2-peers.ts';
import type { InProcessProxy } from '../../testing/in-process-proxy.ts';
import { countedOutcomes } from '../../testing/outcomes.ts';
import { OK_RESPONSE, rawClient, type RawPeer, rawRequest } from '../../testing/raw-tcp.ts';
import { backendSpec, listenerSpec, poolSpec } from '../../testing/snapshots.ts';

const accessLog = { sampleRatio: 1 };
const SHORT_MS = 50;
const LONG_MS = 20_000;
const PART = 'HTTP/1.1 200 OK\r\nContent-Length: 999999999\r\n\r\npart';
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: chat\r\n';
const status = (code: number, fields = ''): string => `HTTP/1.1 ${code} X\r\n${fields}Content-Length: 0\r\n\r\n`;
const timeouts = (changed: Partial<ListenerSpec['timeouts']>) => ({ ...listenerSpec('web').timeouts, ...changed });
const logged = ({ listener, ...rest }: HttpFixtureOptions = {}) => ({ ...rest, listener: { accessLog, ...listener } });

type CountOf = (name: keyof typeof ROUTE_COUNT) => number;

/** Checks that the log, the failure reports and all counters agree on the only request of a proxy. */
async function expectOutcome(proxy: InProcessProxy, outcome: OutcomeName, attempts = [outcome]): Promise<CountOf> {
  await waitFor('the log line', () => proxy.accessLines.length > 0, { everyMs: 2 });
  const failed = OUTCOMES[outcome].isFailure ? [outcome] : [];
  const retried = attempts.slice(0, -1);
  expect(proxy.accessLines).toMatchObject([{ outcome }]);
  expect(countedOutcomes(proxy)).toEqual({ attempts: attempts.toSorted(), failed, retried });
  expect(proxy.failures.map((line) => [line.outcome, line.retried])).toEqual([
    ...retried.map((name) => [name, true]),
    ...failed.map((name) => [name, undefined]),
  ]);
  const [routes] = proxy.stats.takeRouteCounts(0);
  expect(routes?.counts[ROUTE_COUNT.failures] ?? 0).toBe(failed.length);
  return (name) => routes?.counts[ROUTE_COUNT[name]] ?? 0;
}

interface Scene {
  readonly client: RawPeer;
  readonly backend: RawPeer;
  readonly proxy: InProcessProxy;
}

interface Row {
  readonly name: string;
  readonly outcome: OutcomeName;
  readonly request?: string;
  readonly options?: HttpFixtureOptions;
  /** What the backend sends first. If `act` follows, the client has received it. */
  readonly sent?: string;
  readonly act?: (scene: Scene) => unknown;
}

/** The coarse clock follows at its next tick. */
async function skip(proxy: InProcessProxy, ms: number): Promise<void> {
  const untilMs = proxy.timers.nowMs + ms;
  proxy.aheadMs += ms;
  await waitFor('the clock', () => proxy.timers.nowMs >= untilMs, { everyMs: 2 });
}

const leave = ({ client }: Scene) => client.socket.resetAndDestroy();
const leaveLate = (scene: Scene) => skip(scene.proxy, GAVE_UP_AFTER_MS).then(() => leave(scene));
const reset = ({ backend }: Scene) => backend.socket.resetAndDestroy();
const close = ({ backend }: Scene) => backend.socket.end();
const wait = ({ proxy }: Scene) => skip(proxy, LONG_MS);
const drain = ({ proxy }: Scene) => proxy.connections.forEach((connection) => connection.destroy('drain-deadline'));

async function stopReading(scene: Scene): Promise<void> {
  const { client, backend, proxy } = scene;
  client.socket.pause();
  backend.socket.write(Buffer.alloc(32 * 1024 * 1024));
  // A timeout before the buffers are full would be the backend's.
  let before = -1;
  await waitFor('the buffers to fill', () => before === (before = client.socket.bytesRead) && before > PART.length, {
    everyMs: 100,
  });
  await waitFor('the timeout', () => wait(scene).then(() => proxy.accessLines.length > 0));
}

async function play({ request = get(), options, sent, act, outcome }: Row): Promise<CountOf> {
  const server = await startBackend(() => null);
  const proxy = await startProxy([server.port], logged(options));
  const client = await rawClient(proxy.port);
  onTestFinished(() => void client.socket.destroy());
  client.send(request);
  const backend = await server.peer();
  await backend.contains('\r\n');
  if (sent !== undefined) backend.send(sent);
  if (sent !== undefined && act !== undefined) await client.contains(sent.slice(-4));
  await act?.({ client, backend, proxy });
  return expectOutcome(proxy, outcome);
}

async function expectRow(row: Row): Promise<void> {
  await play(row);
}

describe('HTTP/1.1', () => {
  const impatient = { listener: { timeouts: timeouts({ requestMs: LONG_MS, idleMs: LONG_MS }) } };
  const upload = 'PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\npart';
  const events = get('Accept: text/event-stream\r\n');
  const tunnel = { request: `GET / HTTP/1.1\r\nHost: a\r\n${UPGRADE}\r\n`, sent: `HTTP/1.1 101 X\r\n${UPGRADE}\r\n` };

  test.each<Row>([
    { name: 'a 200', outcome: 'success', sent: OK_RESPONSE },
    { name: 'a 304', outcome: 'success', sent: status(304) },
    { name: 'a 302', outcome: 'redirect', sent: status(302) },
    { name: 'a 404', outcome: 'client-error', sent: status(404) },
    { name: 'a 500', outcome: 'server-error', sent: status(500) },
    { name: 'a reset before the head', outcome: 'upstream-reset', act: reset },
    { name: 'an invalid head', outcome: 'upstream-invalid-response', sent: 'HTTP/9 what\r\n\r\n' },
    { name: 'a missing head', outcome: 'upstream-timeout', options: impatient, act: wait },
    {
      name: "the pool's timeout",
      outcome: 'upstream-timeout',
      options: { upstream: { responseTimeoutMs: LONG_MS } },
      act: wait,
    },
    { name: 'a body that ends early', outcome: 'response-cut', sent: PART, act: close },
    { name: 'a reset in the body', outcome: 'response-cut', sent: PART, act: reset },
    { name: 'a body that stops', outcome: 'response-stalled', options: impatient, sent: PART, act: wait },
    {
      name: 'a large body',
      outcome: 'response-too-large',
      options: { listener: { maxResponseBodyBytes: 9 } },
      sent: PART,
    },
    {
      name: 'a client that stops reading',
      outcome: 'client-timeout',
      options: impatient,
      sent: PART,
      act: stopReading,
    },
    { name: 'a client that stops sending', outcome: 'client-timeout', options: impatient, request: upload, act: wait },
    { name: 'a client that leaves a long download', outcome: 'client-abort', sent: PART, act: leaveLate },
    { name: 'a client that leaves a long upload', outcome: 'client-abort', request: upload, act: leaveLate },
    { name: 'a client that leaves a quiet event stream', outcome: 'client-abort', request: events, act: leaveLate },
    { name: 'a client that leaves after a long wait', outcome: 'client-gave-up', act: leaveLate },
    {
      name: 'a client that leaves an error page',
      outcome: 'server-error',
      sent: PART.replace('200', '500'),
      act: leave,
    },
    { name: 'a drain during a response', outcome: 'drain-deadline', sent: PART, act: drain },
    { name: 'a drain during an event stream', outcome: 'stream-closed', request: events, sent: PART, act: drain },
    { name: 'a tunnel that its client leaves', outcome: 'success', ...tunnel, act: leave },
    { name: 'a tunnel that its backend resets', outcome: 'stream-reset', ...tunnel, act: reset },
    { name: 'a drain during a tunnel', outcome: 'stream-closed', ...tunnel, act: drain },
  ])('reports $name as $outcome', expectRow);

  test.each<Row & { incomplete: number; broken: number }>([
    { name: 'a client that leaves at once', outcome: 'client-abort', act: leave, incomplete: 1, broken: 0 },
    { name: 'a canceled upload', outcome: 'client-abort', request: upload, act: leave, incomplete: 0, broken: 0 },
    { name: 'a canceled download', outcome: 'client-abort', sent: PART, act: leave, incomplete: 0, broken: 0 },
    { name: 'a cut body', outcome: 'response-cut', sent: PART, act: close, incomplete: 1, broken: 1 },
    {
      name: 'a client that stops reading',
      outcome: 'client-timeout',
      options: impatient,
      sent: PART,
      act: stopReading,
      incomplete: 0,
      broken: 1,
    },
    {
      name: 'a response that is shed under overload',
      outcome: 'overload',
      sent: PART,
      act: ({ proxy }) => proxy.connections.forEach((connection) => connection.destroy('overload')),
      incomplete: 1,
      broken: 0,
    },
  ])('counts $name as $incomplete for guards, and as $broken for flotilla_route_errors_total', async (row) => {
    const countOf = await play(row);
    expect([countOf('incomplete'), countOf('broken')]).toEqual([row.incomplete, row.broken]);
  });

  test('ends the wait of a client at its FIN, although the proxy finds out later that it has left', async () => {
    const act = async (scene: Scene): Promise<void> => {
      scene.client.socket.end();
      await scene.client.contains('H');
      await skip(scene.proxy, GAVE_UP_AFTER_MS);
      scene.client.socket.destroy();
      await waitFor('the reset', () => skip(scene.proxy, SHORT_MS).then(() => scene.proxy.accessLines.length > 0));
    };
    expect((await play({ name: '', outcome: 'client-abort', act }))('incomplete')).toBe(1);
  });

  test.each<[string, OutcomeName, HttpFixtureOptions, string]>([
    ['an empty pool', 'no-backend', {}, get()],
    ['an unknown host', 'no-route', { listener: { routes: [] } }, get()],
    ['an invalid request', 'refused', {}, 'GET / HTTP/1.1\r\n\r\n'],
    ['an unsupported request, despite its 5xx status,', 'refused', {}, 'GET / HTTP/3.0\r\nHost: a\r\n\r\n'],
  ])('reports %s as %s, without an attempt', async (_, outcome, options, request) => {
    const proxy = await startProxy([], logged(options));
    await rawRequest(proxy.port, request);
    await waitFor('the log line', () => proxy.accessLines.length > 0);
    expect(proxy.accessLines).toMatchObject([{ outcome }]);
    expect(countedOutcomes(proxy)).toEqual({
      attempts: [],
      failed: outcome === 'refused' ? [] : [outcome],
      retried: [],
    });
  });

  test('reports a full queue and a timeout in it, without an attempt', async () => {
    const upstream = { maxConnections: 1, maxPending: 1, queueTimeoutMs: LONG_MS };
    const { proxy, port } = await startFixture(() => null, logged({ upstream }));
    for (let count = 0; count < 3; count++) (await rawClient(port)).send(get());
    await waitFor('the refusal', () => proxy.accessLines.length === 1, { everyMs: 2 });
    await skip(proxy, LONG_MS);
    await waitFor('the timeout', () => proxy.accessLines.length === 2, { everyMs: 2 });
    expect(countedOutcomes(proxy)).toEqual({ attempts: [], failed: ['queue-full', 'queue-timeout'], retried: [] });
  });

  test('logs a failure that is not sampled, with the request ID that the backend gave the client', async () => {
    const { proxy, port } = await startFixture((_, peer) => {
      peer.socket.write(PART.replace('\r\n', '\r\nX-Request-Id: theirs\r\n'));
      return null;
    });
    const client = await rawClient(port);
    client.send(get());
    await client.contains('part');
    await skip(proxy, listenerSpec('web').timeouts.idleMs);
    await expectOutcome(proxy, 'response-stalled');
    expect(proxy.failures).toMatchObject([{ status: 200, backend: 'b1', responseRequestId: 'theirs' }]);
  });
});

test.each<[string, OutcomeName, NonNullable<ListenerInput['filters']>, OutcomeName[]]>([
  ['a denial', 'refused', [{ type: 'deny' }], []],
  ['a denial with a 5xx status', 'configured-error', [{ type: 'deny', status: 501 }], []],
  ['a maintenance page', 'maintenance', [{ type: 'maintenance' }], []],
  [
    "a page for a backend's error",
    'server-error',
    [{ type: 'error-page', statuses: [500], includeBackends: true, body: 'sorry' }],
    ['server-error'],
  ],
])('reports %s by a filter as %s', async (_, outcome, filters, attempts) => {
  const { port } = await startBackend(() => status(500));
  const proxy = await startConfiguredProxy({ accessLog, filters, routes: [{ pool: 'app' }] }, { pools: { app: port } });
  await rawRequest(proxy.port, get());
  await expectOutcome(proxy, outcome, attempts);
});

describe.each(['http', 'tcp'] as const)('a listener for %s', (protocol) => {
  const options = logged({ listener: { protocol }, upstream: { reconnectMs: 0 } });

  test('reports a refused connection that a retry has hidden, with its own backend', async () => {
    const [closed = 0] = await freePorts(1);
    const backup = backendSpec('b2', { port: (await startBackend()).port, slot: 1, priority: 1 });
    const proxy = await startProxy([], {
      ...options,
      pool: { backends: [backendSpec('b1', { port: closed }), backup] },
    });
    const client = await rawClient(proxy.port);
    client.send(get());
    await client.contains('ok');
    client.socket.end();
    await expectOutcome(proxy, 'success', ['upstream-connect-failure', 'success']);
    expect([proxy.failures[0]?.backend, proxy.accessLines[0]?.['backend']]).toEqual(['b1', 'b2']);
  });

  test('reports the last failure to connect as the outcome', async () => {
    const proxy = await startProxy(await freePorts(2), options);
    await rawRequest(proxy.port, get());
    await expectOutcome(proxy, 'upstream-connect-failure', ['upstream-connect-failure', 'upstream-connect-failure']);
  });
});

describe('TCP', () => {
  const options = { listener: { protocol: 'tcp', timeouts: timeouts({ tunnelMs: LONG_MS }) } } as const;
  test.each<Row>([
    {
      name: 'a client that closes',
      outcome: 'success',
      options,
      sent: 'data',
      act: ({ client }) => client.socket.end(),
    },
    { name: 'a reset', outcome: 'stream-reset', options, sent: 'data', act: reset },
    {
      name: 'a close without data',
      outcome: 'stream-reset',
      options,
      act: async (scene) => {
        close(scene);
        await scene.client.toEnd();
        scene.client.socket.end();
      },
    },
    { name: 'a drain', outcome: 'stream-closed', options, sent: 'data', act: drain },
  ])('reports $name as $outcome', expectRow);

  test.each<[number, OutcomeName]>([
    [0, 'stream-reset'],
    [UNUSED_STREAM_MS, 'success'],
  ])('reports an unused connection that its backend closes after %i ms as %s', async (ms, outcome) => {
    const server = await startBackend(() => null);
    const proxy = await startProxy([server.port], logged(options));
    const client = await rawClient(proxy.port);
    const backend = await server.peer();
    await skip(proxy, ms);
    backend.socket.end();
    await client.toEnd();
    client.socket.end();
    await expectOutcome(proxy, outcome);
  });
});

describe('HTTP/2 and gRPC', () => {
  const grpc = { ':method': 'POST', 'content-type': 'application/grpc' };
  const head = { ':status': 200, 'content-type': 'application/grpc' };
  const inHead =
    (code: number): Http2Handler =>
    (stream) =>
      stream.respond({ ...head, 'grpc-status': code }, { endStream: true });
  const inTrailers =
    (code: number): Http2Handler =>
    (stream) => {
      stream.respond(head, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': code })).end('message');
    };

  async function start(handler: Http2Handler) {
    const backend = await Http2Backend.start(handler);
    onTestFinished(() => backend.close());
    const retry = { ...poolSpec('app').retry, attempts: 0 };
    const proxy = await startProxy([backend.port], logged({ pool: { retry }, upstream: { protocol: 'h2c' } }));
    const session = await http2Client(proxy.port);
    onTestFinished(() => session.destroy());
    return { backend, proxy, session };
  }

  test.each<[string, OutcomeName, Http2Handler]>([
    ['OK', 'success', inTrailers(0)],
    ['NOT_FOUND', 'grpc-client-error', inTrailers(5)],
    ['INTERNAL in the trailers', 'grpc-server-error', inTrailers(13)],
    ['UNAVAILABLE in the head', 'grpc-server-error', inHead(14)],
    ['a reset before the head', 'upstream-reset', (stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR)],
  ])('reports %s as %s', async (_, outcome, handler) => {
    const { proxy, session } = await start(handler);
    await http2Get(session, grpc, 'call');
    await expectOutcome(proxy, outcome);
  });

  test('reports a reset after the first message as response-cut', async () => {
    let cut = (): void => {};
    const { proxy, session } = await start((stream) => {
      stream.respond(head);
      stream.write('message');
      cut = () => stream.destroy(new Error('crashed'));
    });
    session
      .request(grpc)
      .on('data', () => cut())
      .on('error', () => {})
      .end('call');
    await expectOutcome(proxy, 'response-cut');
  });

  test('reports a call that is canceled at its short deadline as client-gave-up', async () => {
    const { backend, proxy, session } = await start(() => {});
    const call = session.request({ ...grpc, 'grpc-timeout': `${SHORT_MS}m` }).end('call');
    await waitFor('the call', () => backend.requests.length > 0, { everyMs: 2 });
    await skip(proxy, SHORT_MS);
    call.close(constants.NGHTTP2_CANCEL);
    await expectOutcome(proxy, 'client-gave-up');
  });

  test('reports a response that HTTP/2 cannot carry as invalid', async () => {
    const { proxy, port } = await startFixture(() => OK_RESPONSE, logged());
    const session = await http2Client(port);
    onTestFinished(() => session.destroy());
    const websocket = { ':method': 'CONNECT', ':protocol': 'websocket', ':path': '/', 'sec-websocket-version': '13' };
    session.request(websocket).on('error', () => {});
    await expectOutcome(proxy, 'upstream-invalid-response');
  });
});
