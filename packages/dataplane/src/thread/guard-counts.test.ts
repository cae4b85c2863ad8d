/** Tests what a real proxy thread counts for guards when gRPC, TCP and UDP backends fail. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { type ListenerInput, type PoolSpec, ROUTE_COUNT } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { rawClient } from '../testing/raw-tcp.ts';
import { poolSpec } from '../testing/snapshots.ts';
import { StreamFixture, startStreamBackend } from '../testing/stream-fixture.ts';

const FIELDS = ['requests', 'errors', 'redirects', 'shiftedErrors', 'failed', 'rejected'] as const;
type Counts = Partial<Record<(typeof FIELDS)[number], number>>;
const SERVED = { requests: 1 };
const FAILED = { requests: 1, failed: 1, shiftedErrors: 1 };

const proxy = new StreamFixture();
afterAll(() => proxy.close());
let listenersCount = 0;

/** Sends all traffic to `port`, as the target of a shift. */
async function shiftTo(port: number, listener: Partial<ListenerInput>, pool: Partial<PoolSpec> = {}): Promise<void> {
  await proxy.reset();
  for (const name of ['old', 'new']) proxy.addPool(name, port, pool);
  const routes = [{ pool: 'old', split: [{ pool: 'new', weight: 100 }] }];
  await proxy.apply({ name: `l${++listenersCount}`, routes, ...listener });
}

/** Returns the counts of the latest listener, once it has all the fields of `expected`. */
function countsWith(expected: Counts): Promise<Counts> {
  return waitFor(`the counts ${JSON.stringify(expected)}`, () => {
    proxy.thread.send({ type: 'collect-routes' });
    const sums: Counts = {};
    for (const { routes } of proxy.thread.of('route-counts'))
      for (const field of routes.keys[0]?.startsWith(`l${listenersCount}/`) === true ? FIELDS : []) {
        const count = routes.counts[ROUTE_COUNT[field]]!;
        if (count > 0) sums[field] = (sums[field] ?? 0) + count;
      }
    return Object.keys(expected).every((field) => field in sums) ? sums : undefined;
  });
}

async function udpSocket() {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
  return socket;
}

test.each([
  [{}, { 'grpc-status': '0' }, SERVED],
  [{}, { 'grpc-status': '13' }, FAILED],
  [{ 'grpc-status': '14' }, null, FAILED],
  [{}, { 'grpc-status': '16' }, { requests: 1, rejected: 1 }],
  [{ ':status': 503, 'grpc-status': '14' }, null, { requests: 1, errors: 1, shiftedErrors: 1 }],
  [{ ':status': 302 }, null, { requests: 1, redirects: 1 }],
  [{ ':status': 304 }, null, SERVED],
])('counts the head %j with the trailers %j as %j', async (head, trailers, expected) => {
  const server = createServer().on('stream', (stream: ServerHttp2Stream) => {
    stream.on('error', () => {});
    stream.respond(
      { 'content-type': 'application/grpc', ...head },
      { endStream: trailers === null, waitForTrailers: trailers !== null },
    );
    if (trailers !== null) stream.on('wantTrailers', () => stream.sendTrailers(trailers)).end('reply');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const upstream = { ...poolSpec('new').upstream, protocol: 'h2c' } as const;
  await shiftTo((server.address() as AddressInfo).port, { protocol: 'http' }, { upstream });
  const session = connect(`http://127.0.0.1:${proxy.port}`);
  onTestFinished(() => session.destroy());
  await once(session.request({ ':method': 'POST', 'content-type': 'application/grpc' }).end().resume(), 'close');
  expect(await countsWith(expected)).toEqual(expected);
});

test.each([
  ['backend', 'resetAndDestroy', '', FAILED],
  ['backend', 'resetAndDestroy', 'hello', FAILED],
  ['backend', 'end', '', FAILED],
  ['backend', 'end', 'hello', SERVED],
  ['client', 'resetAndDestroy', '', SERVED],
] as const)('counts a TCP %s that calls %s after the greeting "%s" as %j', async (side, ending, greeting, expected) => {
  const backend = await startStreamBackend(greeting);
  await shiftTo(backend.port, {});
  const client = await rawClient(proxy.port);
  client.socket.on('end', () => client.socket.end());
  client.send('query');
  const peer = await backend.peer();
  await waitFor('the data', () => peer.received === 'query' && client.received === greeting);
  (side === 'client' ? client : peer).socket[ending]();
  expect(await countsWith(expected)).toEqual(expected);
});

test.each([
  ['closed', {}, FAILED],
  ['closed', { udp: { responses: 0 } }, FAILED],
  ['closed', { udp: { responses: 1 } }, FAILED],
  ['echoing', { udp: { responses: 1 } }, SERVED],
  ['silent', { timeouts: { udpIdleMs: 50 } }, SERVED],
  ['silent', { udp: { responses: 1 }, timeouts: { udpIdleMs: 50 } }, FAILED],
  ['silent', { udp: { responses: 1 }, timeouts: { udpIdleMs: 600_000 } }, { failed: 1, shiftedErrors: 1 }],
])('counts a UDP port that is %s behind %j as %j', async (kind, listener, expected) => {
  const [backend, client] = [await udpSocket(), await udpSocket()];
  if (kind === 'echoing') backend.on('message', (data, { port, address }) => backend.send(data, port, address));
  await shiftTo(kind === 'closed' ? (await freePorts(1))[0]! : backend.address().port, {
    protocol: 'udp',
    ...listener,
  });
  client.send('query', proxy.port, '127.0.0.1');
  expect(await countsWith(expected)).toEqual(expected);
});

test.each(['http', 'tcp', 'udp'] as const)('blames the target of a shift that has no %s backend', async (protocol) => {
  await shiftTo(0, { protocol }, { backends: [] });
  if (protocol === 'udp') (await udpSocket()).send('query', proxy.port, '127.0.0.1');
  else {
    const client = await rawClient(proxy.port);
    onTestFinished(() => void client.socket.destroy());
    client.send('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
  }
  expect(await countsWith({ errors: 1 })).toMatchObject({ errors: 1, shiftedErrors: 1 });
});
