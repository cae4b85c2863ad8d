/** Tests access lists and port ranges with a real proxy thread. Relies on Linux routing 127.0.0.0/8 to loopback. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { PoolSpec } from '@flotilla/shared';
import { CERTIFICATE_ONE, freePorts, skipWithout, waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { AccessList } from '../base/access-list.ts';
import { RawPeer } from '../testing/raw-tcp.ts';
import { affinitySpec, backendSpec } from '../testing/snapshots.ts';
import { startStreamBackend, StreamFixture } from '../testing/stream-fixture.ts';

const [GOOD, BAD, BACKEND, OWN] = ['127.0.0.2', '127.0.0.3', '127.0.0.4', '127.0.9.1'];

let proxy: StreamFixture;

function dial(offset = 0, localAddress = GOOD, host = '127.0.0.1'): RawPeer {
  const peer = new RawPeer(connect({ host, port: proxy.port + offset, localAddress }));
  onTestFinished(() => void peer.socket.destroy());
  return peer;
}

/** Resolves with the first data, or with the error code or '' if the connection ends without any. */
async function outcome(peer: RawPeer): Promise<string> {
  await waitFor('data or the end', () => peer.received !== '' || peer.closed, { everyMs: 2 });
  return peer.received || ((peer.error as NodeJS.ErrnoException | null)?.code ?? '');
}

async function udpSocket(host: string, port = 0) {
  const socket = createSocket('udp4');
  onTestFinished(() => void socket.close());
  await once(socket.bind(port, host), 'listening');
  return socket;
}

/** Starts a backend that replies with its own port and the port of the proxy's session. */
async function udpBackend(port = 0): Promise<number> {
  const socket = await udpSocket('127.0.0.1', port);
  socket.on('message', (_, from) => socket.send(`${socket.address().port} ${from.port}`, from.port, from.address));
  return socket.address().port;
}

async function udpClient(host: string) {
  const socket = await udpSocket(host);
  const send = (offset = 0) => socket.send('?', proxy.port + offset, '127.0.0.1');
  const exchange = async (offset = 0) => {
    send(offset);
    const [reply, from] = await once(socket, 'message');
    expect(from.port).toBe(proxy.port + offset);
    return String(reply);
  };
  return { send, exchange };
}

test.each([
  [{ allow: ['10.0.0.0/8'] }, { '10.1.1.1': true, '::ffff:10.1.1.1': true, '11.0.0.1': false, '::a01:101': false }],
  [
    { allow: ['10.0.0.0/8'], deny: ['10.1.0.0/16'] },
    { '10.2.0.1': true, '10.1.0.1': false, '::ffff:a01:1': false },
  ],
  [{ deny: ['::ffff:10.0.0.0/104', 'fe80::/10'] }, { '10.0.0.1': false, 'fe80::1%eth0': false, 'fd00::1': true }],
  [{ allow: ['0.0.0.0/0'] }, { '10.0.0.1': true, 'fd00::1': false }],
  [{ allow: [] }, { '10.0.0.1': false }],
  [{ deny: [] }, { '10.0.0.1': true }],
])('admits clients according to %j', (lists, expected) => {
  const list = new AccessList();
  expect([list.update(lists), list.update(structuredClone(lists))]).toEqual([true, false]);
  expect(Object.fromEntries(Object.keys(expected).map((ip) => [ip, list.admits(ip)]))).toEqual(expected);
});

describe('a proxy thread', () => {
  beforeEach((context) => skipWithout(context, 'Linux'));

  beforeAll(() => {
    proxy = new StreamFixture();
    proxy.certificates = [{ name: 'one', certPem: CERTIFICATE_ONE.certPem, keyPem: CERTIFICATE_ONE.keyPem }];
  });
  beforeEach(() => proxy.reset());
  afterAll(() => proxy.close());

  async function greeter() {
    const backend = await startStreamBackend('hi');
    proxy.addPool('app', backend.port);
    return backend;
  }

  test.each([
    { protocol: 'http' },
    { protocol: 'https', tls: { certificates: ['one'] } },
    { protocol: 'tls' },
    { protocol: 'tcp' },
    { protocol: 'tcp', tls: { certificates: ['one'] } },
  ] as const)('resets a denied client of %j before it sends anything', async (listener) => {
    const backend = await greeter();
    await proxy.apply({ ...listener, deny: [BAD] });
    expect(await outcome(dial(0, BAD))).toBe('ECONNRESET');
    expect([await proxy.errors(), backend.peers.length]).toEqual([{ 'client-denied': 1 }, 0]);
  });

  test('finds a client in a list of 10,000 networks', async () => {
    await greeter();
    const others = Array.from({ length: 9_999 }, (_, at) => `10.${at >> 8}.${at & 255}.0/24`);
    await proxy.apply({ allow: [...others, GOOD] });
    expect([await outcome(dial()), await outcome(dial(0, BAD))]).toEqual(['hi', 'ECONNRESET']);
  });

  test('checks the address in a trusted PROXY header, and otherwise that of the peer', async () => {
    await greeter();
    await proxy.apply({ allow: ['10.0.0.0/8'], deny: ['10.6.6.6'], proxyProtocol: { accept: true, trusted: [GOOD] } });
    const announce = (from: string, header: string) => {
      const client = dial(0, from);
      client.send(`PROXY ${header}\r\n`);
      return outcome(client);
    };
    expect(await announce(GOOD, 'TCP4 10.1.1.1 10.0.0.1 1 2')).toBe('hi');
    expect(await announce(GOOD, 'TCP6 ::ffff:10.1.1.1 ::1 1 2')).toBe('hi');
    for (const header of ['TCP4 11.1.1.1 10.0.0.1 1 2', 'TCP6 ::ffff:10.6.6.6 ::1 1 2', 'UNKNOWN'])
      expect(await announce(GOOD, header)).toBe('ECONNRESET');
    expect(await announce(BAD, 'TCP4 10.1.1.1 10.0.0.1 1 2')).not.toBe('hi');
    expect(await proxy.errors()).toEqual({ 'client-denied': 4 });
  });

  test.each(['tcp', 'http'] as const)('closes the %s connections of clients that a change denies', async (protocol) => {
    await greeter();
    const listener = { protocol, ...(protocol === 'http' && { routes: [{ respond: { status: 200, body: 'hi' } }] }) };
    await proxy.apply(listener);
    const [good, bad] = [dial(), dial(0, BAD)];
    for (const client of [good, bad]) client.send('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    await Promise.all([good.contains('hi'), bad.contains('hi')]);
    await proxy.apply({ ...listener, allow: [GOOD] });
    await bad.toEnd();
    expect([await proxy.errors(), good.ended]).toEqual([{ 'client-denied': 1 }, false]);
  });

  test('ends the UDP session of a denied client, and drops its datagrams', async () => {
    proxy.addPool('app', await udpBackend());
    await proxy.apply({ protocol: 'udp' });
    const [good, bad] = [await udpClient(GOOD), await udpClient(BAD)];
    const [session] = [await good.exchange(), await bad.exchange()];
    await proxy.apply({ protocol: 'udp', deny: [BAD] });
    bad.send();
    expect(await good.exchange()).toBe(session);
    expect(await proxy.errors()).toEqual({ 'client-denied': 2 });
  });

  test.each([
    ['fixed', (_listener: number, backend: number) => backend],
    ['same', (listener: number) => listener + 2],
    ['offset', (_listener: number, backend: number) => backend + 2],
  ] as const)('forwards a port of a range with backendPort %s', async (backendPort, expected) => {
    const [own = 0] = await freePorts(1);
    await startStreamBackend('hi', { host: BACKEND, port: expected(proxy.port, own) });
    proxy.addPool('app', 0, { backends: [backendSpec('b1', { host: BACKEND, port: own })] });
    await proxy.apply({ lastPort: proxy.port + 2, backendPort, proxyProtocol: { accept: true, trusted: [BAD] } });
    expect([await outcome(dial(2)), await outcome(dial(3))]).toEqual(['hi', 'ECONNREFUSED']);
    const proxied = dial(2, BAD);
    proxied.send('PROXY TCP4 10.1.1.1 10.0.0.1 5000 22\r\n');
    expect(await outcome(proxied)).toBe('hi');
  });

  test('neither reports a backend nor moves a session because of a closed port in a range', async () => {
    const [first = 0, second = 0] = await freePorts(2);
    for (const port of [first, second]) await startStreamBackend(String(port), { port });
    const pool: Partial<PoolSpec> = {
      affinity: affinitySpec({ type: 'source-ip', name: '' }),
      outlier: { consecutiveErrors: 1, baseEjectionMs: 1_000, maxEjectedRatio: 1 },
      backends: [first, second].map((port, slot) => backendSpec(`b${slot}`, { port, slot })),
    };
    proxy.addPool('app', 0, pool);
    await proxy.apply({ lastPort: proxy.port + 1, backendPort: 'offset' });
    const pinned = await outcome(dial());
    await startStreamBackend('data of another client', { port: first + second - Number(pinned) + 1 });
    expect([await outcome(dial(1)), await outcome(dial())]).toEqual(['', pinned]);
    expect([await proxy.errors(), proxy.thread.of('outlier')]).toEqual([{ 'no-backend': 1 }, []]);
  });

  test.each(['tcp', 'udp'] as const)('fails a %s client whose offset leads beyond port 65535', async (protocol) => {
    proxy.addPool('app', 65_535);
    await proxy.apply({ protocol, lastPort: proxy.port + 1, backendPort: 'offset' });
    if (protocol === 'tcp') dial(1);
    else (await udpClient(GOOD)).send(1);
    await waitFor('the error', async () => (await proxy.errors())['no-backend'] === 1);
  });

  test('keeps the connections and UDP sessions of a range whose bounds change', async () => {
    const backend = await greeter();
    const [own = 0] = await freePorts(1);
    await Promise.all([udpBackend(own + 1), udpBackend(own + 2)]);
    proxy.addPool('udp', own);
    const udp = { protocol: 'udp', backendPort: 'offset', routes: [{ pool: 'udp' }] } as const;
    const apply = (first: number, last: number) => {
      const range = { port: proxy.port + first, lastPort: proxy.port + last };
      return proxy.apply(range, { ...range, ...udp });
    };
    await apply(0, 2);
    const [client, datagrams] = [dial(1), await udpClient(GOOD)];
    await client.contains('hi');
    const sessions = [await datagrams.exchange(1), await datagrams.exchange(2)];
    expect(sessions.map((reply) => Number.parseInt(reply))).toEqual([own + 1, own + 2]);
    await apply(1, 3);
    expect([await datagrams.exchange(1), await datagrams.exchange(2)]).toEqual(sessions);
    expect([await outcome(dial(0)), await outcome(dial(3))]).toEqual(['ECONNREFUSED', 'hi']);
    client.send('still here');
    await (await backend.peer()).contains('still here');
    // Only a listener that has continued applies its new lists to this connection.
    await proxy.apply({ port: proxy.port + 1, deny: [GOOD] });
    await client.toEnd();
  });

  test('gives one address of a port inside a range to another listener, and takes it back', async () => {
    await greeter();
    proxy.addPool('other', (await startStreamBackend('other')).port);
    const range = { lastPort: proxy.port + 2 };
    await proxy.apply(range, { port: proxy.port + 1, addresses: ['127.0.0.1'], routes: [{ pool: 'other' }] });
    expect(await Promise.all([0, 1, 2].map((offset) => outcome(dial(offset))))).toEqual(['hi', 'other', 'hi']);
    await proxy.apply(range);
    expect(await outcome(dial(1))).toBe('hi');
  });

  test('reports the occupied ports of a range, serves the others, and opens them once they are free', async () => {
    await greeter();
    const occupants = [1, 2].map((offset) => createServer().listen(proxy.port + offset, '127.0.0.1'));
    await Promise.all(occupants.map((server) => once(server, 'listening')));
    await proxy.apply({ lastPort: proxy.port + 3 });
    const error = expect.stringMatching(/EADDRINUSE.*\(2 ports are affected\)/);
    expect(proxy.thread.of('listener').at(-1)).toMatchObject({ bound: false, port: proxy.port + 1, error });
    expect(await outcome(dial(3))).toBe('hi');
    await Promise.all(occupants.map((server) => once(server.close(), 'close')));
    await proxy.apply({ lastPort: proxy.port + 3 });
    expect([proxy.thread.of('listener').at(-1)?.bound, await outcome(dial(1))]).toEqual([true, 'hi']);
  });

  test('opens and closes 1,000 ports', async () => {
    await greeter();
    proxy.port = 10_000;
    const ends = () => Promise.all([0, 500, 999].map((offset) => outcome(dial(offset, GOOD, OWN))));
    await proxy.apply({ lastPort: 10_999, addresses: [OWN] });
    expect(await ends()).toEqual(['hi', 'hi', 'hi']);
    await proxy.apply({ addresses: [OWN] });
    expect(await ends()).toEqual(['hi', 'ECONNREFUSED', 'ECONNREFUSED']);
  });
});
