/** Tests that the end of a connection loses no data and no request, and that the end of a body loses no trailers. */
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { fixtureSnapshot, startFixture, startProxy } from '../testing/http-fixture.ts';
import { Http2Backend, http2Client, http2Get, type Http2Handler, readHttp2Response } from '../testing/http2-peers.ts';
import { startProxyThreads } from '../testing/proxy-threads.ts';
import { frame, getFields, headers, RawHttp2, word } from '../testing/raw-http2.ts';
import { rawClient } from '../testing/raw-tcp.ts';
import { passTime } from '../testing/skip-time.ts';
import { affinitySpec, backendSpec } from '../testing/snapshots.ts';
import { CODE, FRAME, SETTING } from './protocol.ts';

async function connect(handler: Http2Handler) {
  const backend = await Http2Backend.start(handler);
  onTestFinished(() => backend.close());
  const session = await http2Client((await startProxy([backend.port], { upstream: { protocol: 'h2c' } })).port);
  onTestFinished(() => session.destroy());
  return session;
}

it.each([0, 5, 300_000])('forwards trailers after a response with a Content-Length of %i', async (bytes) => {
  const session = await connect((stream) => {
    stream.respond({ ':status': 200, 'content-length': bytes }, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'x-sum': '1' })).end('x'.repeat(bytes));
  });
  const { body, trailers } = await http2Get(session, {});
  expect([body.length, trailers['x-sum']]).toEqual([bytes, '1']);
});

it.each([5, 300_000])('filters and forwards trailers after a request with a Content-Length of %i', async (bytes) => {
  const session = await connect((stream) => {
    let names = '';
    stream.on('trailers', (fields) => (names = Object.keys(fields).join()));
    stream.resume().on('end', () => stream.respond({ ':status': 200, 'x-names': names }, { endStream: true }));
  });
  const fields = { ':method': 'POST', 'content-length': bytes };
  for (const connection of ['new', 'pooled']) {
    const stream = session.request(fields, { waitForTrailers: true });
    stream.on('wantTrailers', () => stream.sendTrailers({ 'x-sum': '1', cookie: 'a=b' })).end('x'.repeat(bytes));
    expect([connection, (await readHttp2Response(stream)).headers['x-names']]).toEqual([connection, 'x-sum']);
  }
  expect((await http2Get(session, fields, 'x'.repeat(bytes))).headers['x-names']).toBe('');
});

it.each(['GOAWAY', 'REFUSED_STREAM'])('serves 100 calls once each if %s follows every tenth', async (signal) => {
  let served = 0;
  const session = await connect((stream) => {
    const count = ((stream.id ?? 0) + 1) / 2;
    if (count > 10) return signal === 'GOAWAY' ? undefined : stream.close(CODE.refusedStream);
    if (count === 10 && signal === 'GOAWAY') stream.session?.goaway(CODE.noError, stream.id);
    served++;
    stream.respond({ ':status': 200 });
    stream.pipe(stream);
  });
  const bodies = Array.from({ length: 100 }, (_, at) => `call ${at}`);
  const responses = await Promise.all(bodies.map((body) => http2Get(session, { ':method': 'POST' }, body)));
  expect([responses.map(({ body }) => body), served]).toEqual([bodies, 100]);
});

it('moves a request to another backend if its own sheds load', async () => {
  const paths: unknown[] = [];
  const shedding = await Http2Backend.start((stream, fields) => {
    paths.push(fields[':path']);
    if (stream.id === 1) stream.respond({ ':status': 200 }, { endStream: true });
    else stream.close(CODE.refusedStream);
  });
  onTestFinished(() => shedding.close());
  const healthy = await Http2Backend.start((stream) => stream.respond({ ':status': 200 }, { endStream: true }));
  onTestFinished(() => healthy.close());
  const { port } = await startProxy([shedding.port, healthy.port], { upstream: { protocol: 'h2c' } });
  const session = await http2Client(port);
  onTestFinished(() => session.destroy());
  for (let count = 0; paths.length < 4; count++)
    expect((await http2Get(session, { ':path': `/${count}` })).headers[':status']).toBe(200);
  expect(paths).toEqual([...new Set(paths)]);
});

/** Starts a backend that takes one request per connection, and returns its port. */
async function startSingleUseBackend(name: string): Promise<number> {
  const backend = await Http2Backend.start((stream) => {
    if (stream.id === 1) stream.respond({ ':status': 200, 'x-name': name }, { endStream: true });
    else stream.close(CODE.refusedStream);
  });
  onTestFinished(() => backend.close());
  return backend.port;
}

it('keeps a sticky session on a backend whose connection is full', async () => {
  const ports = await Promise.all(['a', 'b'].map(startSingleUseBackend));
  const pool = { affinity: affinitySpec({ type: 'cookie' }) };
  const session = await http2Client((await startProxy(ports, { pool, upstream: { protocol: 'h2c' } })).port);
  onTestFinished(() => session.destroy());
  const first = (await http2Get(session, {})).headers;
  const cookie = String(first['set-cookie']).replace(/;.*/, '');
  for (let count = 0; count < 4; count++)
    expect((await http2Get(session, { cookie })).headers).toMatchObject({ ':status': 200, 'x-name': first['x-name'] });
});

it.each([
  ['hashed', 'maglev', 0],
  ['primary', 'round-robin', 1],
] as const)('stays on the %s backend if its connection is full', async (_, algorithm, step) => {
  const ports = await Promise.all(['a', 'b'].map(startSingleUseBackend));
  const backends = ports.map((port, slot) => backendSpec(`b${slot}`, { port, slot, priority: slot * step }));
  const proxy = await startProxy(ports, { pool: { algorithm, backends }, upstream: { protocol: 'h2c' } });
  const session = await http2Client(proxy.port);
  onTestFinished(() => session.destroy());
  const name = (await http2Get(session, {})).headers['x-name'];
  expect((await http2Get(session, {})).headers).toMatchObject({ ':status': 200, 'x-name': name });
});

it('returns to a backend whose connection was full if the other one is down', async () => {
  const ports = [await startSingleUseBackend('a'), ...(await freePorts(1))];
  const session = await http2Client((await startProxy(ports, { upstream: { protocol: 'h2c' } })).port);
  onTestFinished(() => session.destroy());
  for (let count = 0; count < 4; count++) expect((await http2Get(session, {})).headers[':status']).toBe(200);
});

it('responds with 502 if the backend refuses every stream', async () => {
  const session = await connect((stream) => stream.close(CODE.refusedStream));
  for (const response of await Promise.all([1, 2, 3].map(() => http2Get(session, {}))))
    expect(response.headers[':status']).toBe(502);
});

it('does not take refusals in reverse order for a GOAWAY', async () => {
  const paths: unknown[] = [];
  let refuseFirst = (): void => {};
  const session = await connect((stream, fields) => {
    const refuse = (): void => stream.close(CODE.refusedStream);
    const count = paths.push(fields[':path']);
    if (count === 1) refuseFirst = refuse;
    else refuse();
    if (count === 3) refuseFirst();
  });
  await Promise.all(['/first', '/second'].map((path) => http2Get(session, { ':path': path })));
  expect(paths).toEqual(['/first', '/second', '/second']);
});

it('completes slow downloads whose clients send data long after a graceful close has begun', async () => {
  // The kernel accepts all of this from the proxy, but the client's receive buffer does not.
  const body = 'x'.repeat(600_000);
  let skippedMs = 0;
  const overrides = { nowMs: () => performance.now() + skippedMs };
  const response = `HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  const { port, proxy, backend } = await startFixture(() => response, { overrides });
  const window = Buffer.concat([Buffer.of(0, SETTING.initialWindowSize), word(body.length)]);
  const update = frame(FRAME.windowUpdate, 0, 0, word(body.length));
  const http2 = await RawHttp2.connect(port, frame(FRAME.settings, 0, 0, window));
  const http1 = await rawClient(port);
  const peers = [http1, http2.peer];
  for (const { socket } of peers) socket.pause();
  http2.send(update, headers(1, getFields()));
  http1.send('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  await waitFor('both requests', () => backend.received.match(/GET/g)?.length === 2);
  // This client reads everything and never closes, so its connection lasts as long as lingering does.
  const idle = await RawHttp2.connect(port);
  onTestFinished(() => idle.close());
  await waitFor('SETTINGS', () => idle.frames.length > 0);
  const last = [...proxy.connections].at(-1)!;
  for (const connection of proxy.connections) connection.close();
  await once(idle.peer.socket, 'end');
  skippedMs = 6_000;
  await passTime(proxy, skippedMs);
  await waitFor('the idle connection to close', () => !proxy.connections.has(last));
  http2.send(update);
  http1.send('\r\n');
  for (const { socket } of peers) socket.resume();
  await waitFor('the ends', () => peers.every(({ ended, closed }) => ended || closed));
  for (const { socket } of peers) socket.destroy();
  const http2Bytes = http2.of(FRAME.data).reduce((sum, { payload }) => sum + payload.length, 0);
  expect([http2Bytes, http1.received.endsWith(body)]).toEqual([body.length, true]);
});

it('does not count a connection as cut if a drain only waited for the client to close it', async () => {
  const threads = startProxyThreads();
  onTestFinished(() => threads.close());
  const [port = 0] = await freePorts(1);
  await threads.apply(fixtureSnapshot([], { listener: { port }, snapshot: { index: 1 } }));
  const thread = threads.threads[0]!;
  const client = await RawHttp2.connect(port);
  onTestFinished(() => client.close());
  await waitFor('SETTINGS', () => client.frames.length > 0);
  thread.send({ type: 'drain', draining: true, deadlineMs: 30_000 });
  await once(client.peer.socket, 'end');
  thread.send({ type: 'drain', draining: true, deadlineMs: 1 });
  const { connections } = await waitFor('the end of the drain', () => thread.of('drained')[0]);
  expect([connections, (await thread.stats()).errors]).toEqual([0, []]);
});
