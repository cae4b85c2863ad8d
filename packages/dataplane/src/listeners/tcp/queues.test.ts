/** Tests connections that wait for a full listener, or for a full or restarting backend, with a real proxy thread. */
import { connect } from 'node:tls';
import type { ListenerInput, PoolSpec } from '@flotilla/shared';
import { freePorts, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { TestAuthority } from '../../testing/certificates.ts';
import { rawClient, RawPeer } from '../../testing/raw-tcp.ts';
import { backendSpec, poolSpec } from '../../testing/snapshots.ts';
import { startStreamBackend, StreamFixture } from '../../testing/stream-fixture.ts';

const LONG_MS = 600_000;
const ONE_CLIENT = { maxConnections: 1, timeouts: { queueMs: LONG_MS } };
const tls = { certificates: ['one'] };

let proxy: StreamFixture;
let slot = 0;

beforeAll(async () => {
  proxy = new StreamFixture();
  proxy.certificates = [{ name: 'one', ...(await (await TestAuthority.create()).issue('one.test')) }];
});
beforeEach(async () => {
  await proxy.reset();
  await untilOpen(0);
});
afterAll(() => proxy.close());

function untilOpen(count: number): Promise<unknown> {
  const open = async () => (await proxy.thread.stats()).connections.reduce((sum, [, each]) => sum + each, 0);
  return waitFor(`${count} open connections`, async () => (await open()) === count, { everyMs: 2 });
}

/** A second port is that of a backup. */
function setPool(ports: number[], upstream: Partial<PoolSpec['upstream']> = {}, pool: Partial<PoolSpec> = {}): void {
  const backends = ports.map((port, priority) => backendSpec(`b${priority}`, { port, priority, slot: slot++ }));
  const defaults = { ...poolSpec('').upstream, queueTimeoutMs: LONG_MS };
  proxy.pools = [poolSpec('app', { backends, upstream: { ...defaults, ...upstream }, ...pool })];
}

async function dial(text: string, isSecure = false): Promise<RawPeer> {
  const { port } = proxy;
  const client = isSecure
    ? new RawPeer(connect({ host: '127.0.0.1', port, rejectUnauthorized: false }))
    : await rawClient(port);
  onTestFinished(() => void client.socket.destroy());
  client.send(text);
  return client;
}

/** The reset can arrive before this thread sees that the connection was established. */
const expectRefusal = (): Promise<unknown> =>
  dial('refused').then(
    (client) => client.toEnd(),
    (error) => expect(error).toMatchObject({ code: 'ECONNRESET' }),
  );

test.each<[string, Partial<ListenerInput>, Partial<PoolSpec>?]>([
  ['tcp listener', ONE_CLIENT],
  ['tcp listener with TLS', { ...ONE_CLIENT, tls }],
  ['http listener', { ...ONE_CLIENT, protocol: 'http' }],
  ['https listener', { ...ONE_CLIENT, protocol: 'https', tls }],
  ['listener with the PROXY protocol', { ...ONE_CLIENT, proxyProtocol: { accept: true, trusted: ['127.0.0.0/8'] } }],
  ['pool', {}, {}],
  ['backend that a hash selects', {}, { algorithm: 'rendezvous' }],
])('serves the clients of a full %s one at a time, in order', async (_, listener, pool) => {
  const backend = await startStreamBackend();
  setPool([backend.port], { maxConnections: pool === undefined ? 0 : 1 }, pool);
  await proxy.apply(listener);
  const header = listener.proxyProtocol ? 'PROXY TCP4 127.0.0.9 127.0.0.1 1 2\r\n' : '';
  const clients: RawPeer[] = [];
  for (const at of [0, 1, 2]) {
    clients.push(await dial(`${header}GET /${at} HTTP/1.1\r\nHost: a\r\n\r\n`, listener.tls !== undefined));
    await untilOpen(at + 1);
  }
  for (const [at, client] of clients.entries()) {
    const peer = await backend.peer(at);
    await peer.contains(`GET /${at} `);
    // The slot can be free as soon as the response has ended, so the others are counted before that.
    peer.send('HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 8\r\n\r\nhalf');
    await client.contains('half');
    expect(backend.peers).toHaveLength(at + 1);
    peer.socket.end('done');
    await client.contains('done');
    client.socket.end();
  }
  expect(await proxy.errors()).toEqual({});
});

test.each<[string, Partial<ListenerInput>]>([
  ['max-connections', { timeouts: { queueMs: 30 } }],
  ['max-connections-per-client', { maxConnectionsPerClient: 1 }],
])('refuses waiting clients with %s, which frees no slot', async (reason, listener) => {
  setPool([(await startStreamBackend('hello')).port]);
  await proxy.apply({ ...ONE_CLIENT, ...listener });
  await (await dial('')).contains('hello');
  await expectRefusal();
  await expectRefusal();
  expect(await proxy.errors()).toEqual({ [reason]: 2 });
});

test('admits a waiting client when the limit is raised', async () => {
  setPool([(await startStreamBackend('hello')).port]);
  await proxy.apply(ONE_CLIENT);
  await (await dial('')).contains('hello');
  const waiting = await dial('');
  await untilOpen(2);
  await proxy.apply({ ...ONE_CLIENT, maxConnections: 2 });
  expect(await waiting.contains('hello')).toBe('hello');
});

test('closes a stream after queueTimeoutMs instead of exceeding the limit or using a backup', async () => {
  const [primary, backup] = [await startStreamBackend('hello'), await startStreamBackend()];
  setPool([primary.port, backup.port], { maxConnections: 1, queueTimeoutMs: 30 });
  await proxy.apply({});
  await (await dial('')).contains('hello');
  await expectRefusal();
  expect([primary.peers.length, backup.peers.length]).toEqual([1, 0]);
});

test('holds a stream while its backend restarts, for at most reconnectMs', async () => {
  const [port = 0] = await freePorts(1);
  setPool([port], { reconnectMs: 30 });
  await proxy.apply({});
  await expectRefusal();
  setPool([port], { reconnectMs: LONG_MS });
  await proxy.apply({});
  const retries = async () => String((await proxy.thread.stats()).retries);
  const before = await retries();
  await dial('early');
  await waitFor('a refusal', async () => (await retries()) !== before);
  const backend = await startStreamBackend('', { port });
  expect(await (await backend.peer()).contains('early')).toBe('early');
});

test('sends the PROXY header that the pool has when a waiting client is connected', async () => {
  const backend = await startStreamBackend('hello');
  setPool([backend.port], { maxConnections: 1 });
  await proxy.apply({});
  await (await dial('')).contains('hello');
  await dial('waiting');
  await untilOpen(2);
  setPool([backend.port], { proxyProtocol: 'v1' });
  await proxy.apply({});
  expect(await (await backend.peer(1)).contains('waiting')).toMatch(/^PROXY TCP4 /);
});

test('retries a failed connection with the current backends of the pool', async () => {
  const [stuck, removed] = [await startStreamBackend(), await startStreamBackend()];
  const unverified = { verify: false, ca: null, serverName: null, clientCertificate: null };
  setPool([stuck.port, removed.port], { tls: unverified, connectTimeoutMs: LONG_MS });
  await proxy.apply({});
  const client = await dial('');
  const handshake = await stuck.peer();
  const { port } = await startStreamBackend('current');
  setPool([port, port]);
  await proxy.apply({});
  handshake.socket.destroy();
  await waitFor('the retry', () => client.received !== '' || removed.peers.length > 0);
  expect(removed.peers).toHaveLength(0);
});

test.each([
  ['drops', 'resetAndDestroy', false],
  ['drops', 'end', true],
  ['forwards', 'end', false],
] as const)('%s a queued stream after %s of its client if abortOnClose is %s', async (result, leave, abortOnClose) => {
  const backend = await startStreamBackend('hello');
  setPool([backend.port], { maxConnections: 1 });
  await proxy.apply({ abortOnClose });
  const first = await dial('first');
  await first.contains('hello');
  const data = result === 'drops' ? 'left' : '0123456789'.repeat(20_000);
  const queued = await dial(data);
  await untilOpen(2);
  queued.socket[leave]();
  if (result === 'drops') await untilOpen(1);
  first.socket.resetAndDestroy();
  if (result === 'drops') await dial('next');
  await waitFor('the second stream', () => backend.peers[1]?.received === (result === 'drops' ? 'next' : data));
});
