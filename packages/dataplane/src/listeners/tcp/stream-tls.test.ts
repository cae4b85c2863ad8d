/** Tests `tcp` listeners that terminate TLS, with a real proxy thread. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import { Duplex } from 'node:stream';
import { connect, type ConnectionOptions, createServer, type TLSSocket } from 'node:tls';
import type { ListenerInput, PoolSpec } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { TestAuthority, type TestCertificate } from '../../testing/certificates.ts';
import { rawClient, RawPeer } from '../../testing/raw-tcp.ts';
import { poolSpec } from '../../testing/snapshots.ts';
import { startStreamBackend, StreamFixture } from '../../testing/stream-fixture.ts';
import { parseProxyHeader } from './proxy-header.ts';
import { withTlsExtensions } from '../tls/tls-extensions.ts';

const VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const;
const TLS = { certificates: ['one', 'two'] };

let proxy: StreamFixture;
let authority: TestAuthority;
let one: TestCertificate;
let alice: TestCertificate;

beforeAll(async () => {
  proxy = new StreamFixture();
  authority = await TestAuthority.create();
  [one, alice] = [await authority.issue('one.test'), await authority.issue('Alïce\\, A', ['alice'])];
  proxy.certificates = [
    { name: 'one', ...one },
    { name: 'two', ...(await authority.issue('two.test')) },
    { name: 'ca', certPem: authority.certPem, keyPem: '' },
  ];
});
beforeEach(() => proxy.reset());
afterAll(() => proxy.close());

async function start(
  listener: Partial<ListenerInput> = {},
  upstream: Partial<PoolSpec['upstream']> = {},
  greeting = '',
) {
  const backend = await startStreamBackend(greeting);
  proxy.addPool('app', backend.port, { upstream: { ...poolSpec('').upstream, ...upstream } });
  await proxy.apply({ tls: TLS, ...listener });
  return backend;
}

function dial(options: ConnectionOptions = {}): RawPeer & { readonly socket: TLSSocket } {
  const defaults = { host: '127.0.0.1', port: proxy.port, ca: authority.certPem, allowHalfOpen: true };
  const socket = connect({ ...defaults, servername: 'one.test', ...options });
  onTestFinished(() => void socket.destroy());
  return Object.assign(new RawPeer(socket), { socket });
}

function parseTlvs(bytes: Buffer): Record<number, string> {
  if (bytes.length === 0) return {};
  const end = 3 + bytes.readUInt16BE(1);
  return { [bytes[0]!]: bytes.toString('latin1', 3, end), ...parseTlvs(bytes.subarray(end)) };
}

test.each(VERSIONS)('delivers the greeting of a backend that speaks first over %s', async (maxVersion) => {
  const backend = await start({}, {}, '220 ready\r\n');
  const client = dial({ maxVersion });
  await client.contains('220 ready');
  client.send('QUIT\r\n');
  expect(await (await backend.peer()).contains('\n')).toBe('QUIT\r\n');
});

test('forwards data and a half-close that arrive in one packet with the end of the handshake', async () => {
  const backend = await start();
  const tcp = connectTcp({ host: '127.0.0.1', port: proxy.port, allowHalfOpen: true });
  onTestFinished(() => void tcp.destroy());
  const written: Buffer[] = [];
  // Everything after the ClientHello is held back until the client has ended.
  const socket: Duplex = new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      if (written.push(chunk) === 1) tcp.write(chunk);
      done();
    },
    final: (done) => void tcp.end(Buffer.concat(written.slice(1)), done),
  });
  tcp.on('data', (chunk) => socket.push(chunk)).on('end', () => socket.push(null));
  const client = dial({ socket });
  await once(client.socket, 'secureConnect');
  client.socket.end('x'.repeat(40_000));
  const server = await backend.peer();
  expect((await server.toEnd()).length).toBe(40_000);
  server.socket.end('reply');
  expect(await client.toEnd()).toBe('reply');
});

test.each(VERSIONS)('keeps the other direction open after either side half-closes over %s', async (maxVersion) => {
  const backend = await start({}, {}, 'hi ');
  for (const at of [0, 1]) {
    const client = dial({ maxVersion });
    await client.contains('hi ');
    const server = await backend.peer(at);
    const [first, second] = at === 0 ? [client, server] : [server, client];
    first.socket.end('question');
    expect(await second.toEnd()).toContain('question');
    second.socket.end('x'.repeat(300_000));
    expect((await first.toEnd()).replace('hi ', '').length).toBe(300_000);
  }
  expect(await proxy.errors()).toEqual({});
});

test.each(['client', 'backend'])('stops reading while the %s does not read, and loses nothing', async (slow) => {
  const backend = await start({}, {}, 'hi');
  const client = dial();
  await client.contains('hi');
  const server = await backend.peer();
  const [reader, writer] = slow === 'client' ? [client.socket, server.socket] : [server.socket, client.socket];
  const chunk = randomBytes(1 << 20);
  const totalBytes = 32 * chunk.length;
  const forwarded = async () => {
    const { bytes } = await proxy.thread.stats();
    return bytes.reduce((sum, [, , count]) => sum + count, 0);
  };
  const before = await forwarded();
  reader.removeAllListeners('data').pause();
  for (let count = 0; count < 32; count++) writer.write(chunk);
  writer.end();
  let last = -1;
  await waitFor('the transfer to stop', async () => last === (last = await forwarded()) && last > before);
  expect(last - before).toBeLessThan(totalBytes);
  const parts: Buffer[] = [];
  await once(reader.on('data', (part: Buffer) => parts.push(part)).resume(), 'end');
  expect(Buffer.concat(parts).equals(Buffer.concat(Array.from({ length: 32 }, () => chunk)))).toBe(true);
});

test.each(VERSIONS)(
  'selects certificate and route by server name, also for a resumed %s session',
  async (maxVersion) => {
    proxy.addPool('second', (await startStreamBackend('second')).port);
    await start({ routes: [{ match: { sni: 'two.test' }, pool: 'second' }, { pool: 'app' }] }, {}, 'default');
    await dial({ maxVersion }).contains('default');
    const options = { maxVersion, servername: 'TWO.test' };
    const first = dial(options);
    const [session] = await once(first.socket, 'session');
    expect([await first.until('a greeting', Boolean), first.socket.getPeerCertificate().subject.CN]).toEqual([
      'second',
      'two.test',
    ]);
    const resumed = dial({ ...options, session });
    expect([await resumed.until('a greeting', Boolean), resumed.socket.isSessionReused()]).toEqual(['second', true]);
  },
);

test.each(VERSIONS)('closes new and resumed %s sessions that match no route', async (maxVersion) => {
  await start({}, {}, 'hi');
  const [session] = await once(dial({ maxVersion }).socket, 'session');
  await proxy.apply({ tls: TLS, routes: [{ match: { sni: 'two.test' }, pool: 'app' }] });
  expect([await dial({ maxVersion }).toEnd(), await dial({ maxVersion, session }).toEnd()]).toEqual(['', '']);
  expect(await proxy.errors()).toEqual({ 'no-route': 2 });
});

test('ignores ALPN by default, and negotiates the configured protocols', async () => {
  await start({}, {}, 'hi');
  const negotiate = async (...ALPNProtocols: string[]) => {
    const client = dial({ ALPNProtocols });
    await waitFor('a result', () => client.received !== '' || client.error !== null, { everyMs: 2 });
    return client.error === null ? client.socket.alpnProtocol : 'refused';
  };
  expect([await negotiate('postgresql'), await negotiate('h2', 'http/1.1')]).toEqual([false, false]);
  await proxy.apply({ tls: { ...TLS, tcpAlpn: ['postgresql', 'mqtt'] } });
  const results = [await negotiate('mqtt', 'postgresql'), await negotiate(), await negotiate('h2')];
  expect(results).toEqual(['postgresql', false, 'refused']);
});

test('opens no backend connection for plaintext, an unfinished handshake or a missing client certificate', async () => {
  const listener = { tls: { ...TLS, clientCa: 'ca' } };
  const backend = await start({ ...listener, timeouts: { headerMs: 10 } }, {}, 'hi');
  const idle = await rawClient(proxy.port);
  await idle.toEnd();
  await proxy.apply(listener);
  const plain = await rawClient(proxy.port);
  plain.send('PING\r\n');
  await Promise.all([plain.toEnd(), dial().toEnd()]);
  for (const { socket } of [idle, plain]) socket.destroy();
  await dial({ cert: alice.certPem, key: alice.keyPem }).contains('hi');
  await waitFor('three errors', async () => (await proxy.errors())['tls-handshake'] === 3);
  expect(backend.peers.length).toBe(1);
});

test('reads a PROXY header before the handshake, and sends one that describes the TLS connection', async () => {
  const tls = { ...TLS, clientCa: 'ca', tcpAlpn: ['mqtt'] };
  const backend = await start(
    { tls, proxyProtocol: { accept: true, trusted: ['127.0.0.1'] } },
    { proxyProtocol: 'v2' },
  );
  const socket = connectTcp(proxy.port, '127.0.0.1');
  await new Promise((done) => socket.write('PROXY TCP4 10.1.2.3 10.0.0.1 5000 8883\r\n', done));
  dial({ socket, cert: alice.certPem, key: alice.keyPem, ALPNProtocols: ['mqtt'] }).send('CONNECT');
  const bytes = Buffer.from(await (await backend.peer()).contains('CONNECT'), 'latin1');
  const header = parseProxyHeader(bytes);
  if (header.type !== 'header') throw new Error(header.type);
  expect([header.endpoints?.clientIp, bytes.toString('latin1', header.length)]).toEqual(['10.1.2.3', 'CONNECT']);
  const { 0x20: ssl = '', ...others } = parseTlvs(header.endpoints!.extensions);
  expect([others, ssl.slice(0, 5)]).toEqual([{ 1: 'mqtt', 2: 'one.test' }, '\x05\0\0\0\0']);
  expect(parseTlvs(Buffer.from(ssl.slice(5), 'latin1'))).toEqual({
    0x21: 'TLSv1.3',
    0x22: Buffer.from('Alïce, A').toString('latin1'),
    0x23: 'TLS_AES_128_GCM_SHA256',
  });
});

test.each([
  ['O=x\\0ACN=root\nCN=a\\, b', 'a, b'],
  ['O=x \\+ CN=root + CN=bob', 'bob'],
  ['CN=corp\\\\00', 'corp\\00'],
  ['CN=root\\00.evil', undefined],
  ['', undefined],
])('replaces received TLS extensions, with the common name of the subject %j', (clientSubject, expected) => {
  const identity = { serverName: '', alpn: '', protocol: '', cipher: '', clientSubject, clientFingerprint: '' };
  const received = Buffer.from('\x02\0\x01a\x20\0\x05\x07\0\0\0\0\xea\0\x01b', 'latin1');
  const { 0x20: ssl = '', ...others } = parseTlvs(withTlsExtensions(received, identity));
  expect([others, ssl.slice(0, 5)]).toEqual([{ 0xea: 'b' }, '\x01\0\0\0\x01']);
  expect(parseTlvs(Buffer.from(ssl.slice(5), 'latin1'))[0x22]).toBe(expected);
});

test('encrypts again toward the backend, with the negotiated protocol and half-close', async () => {
  const secure = createServer({
    cert: one.certPem,
    key: one.keyPem,
    ALPNProtocols: ['postgresql'],
    allowHalfOpen: true,
  });
  const backend = await startStreamBackend('', { secure });
  const tls = { verify: true, ca: 'ca', serverName: 'one.test', clientCertificate: null };
  proxy.addPool('app', backend.port, { upstream: { ...poolSpec('').upstream, tls } });
  await proxy.apply({ tls: { ...TLS, tcpAlpn: ['postgresql'] } });
  const client = dial({ ALPNProtocols: ['postgresql'] });
  client.socket.end('x'.repeat(1_000_000));
  const server = await backend.peer();
  expect([(await server.toEnd()).length, (server.socket as TLSSocket).alpnProtocol]).toEqual([1_000_000, 'postgresql']);
  server.socket.end('done');
  expect(await client.toEnd()).toBe('done');
});

test('keeps connections across a certificate renewal and a drain, until its deadline', async () => {
  const backend = await start({}, {}, 'hi');
  const client = dial();
  await client.contains('hi');
  const renewed = await authority.issue('renewed', ['one.test']);
  proxy.certificates = proxy.certificates.with(0, { name: 'one', ...renewed });
  await proxy.apply({ tls: TLS });
  proxy.thread.send({ type: 'drain', draining: true, deadlineMs: 60_000 });
  onTestFinished(() => proxy.thread.send({ type: 'drain', draining: false, deadlineMs: 0 }));
  const later = dial();
  await later.contains('hi');
  expect(later.socket.getPeerCertificate().subject.CN).toBe('renewed');
  client.send('still here');
  const server = await backend.peer();
  await server.contains('still here');
  proxy.thread.send({ type: 'drain', draining: true, deadlineMs: 1 });
  await Promise.all([client.toEnd(), server.toEnd()]);
  expect(await proxy.errors()).toEqual({ 'drain-deadline': 2 });
});

test('keeps apart the handshakes of one client port with two ports of a range', async () => {
  await start({ lastPort: proxy.port + 1 }, {}, 'hi');
  const sockets = [0, 1].map((at) =>
    connectTcp({ host: '127.0.0.1', port: proxy.port + at, localPort: proxy.port + 4 }),
  );
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
  await Promise.all(sockets.map((socket) => dial({ socket }).contains('hi')));
  for (const socket of sockets) socket.resetAndDestroy();
});
