/** Tests that the I/O loop neither spins nor harms other connections if sockets, handlers or the process fail. */
import { spawn } from 'node:child_process';
import { createCipheriv, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { Duplex } from 'node:stream';
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from 'node:tls';
import { POLL } from '@flotilla/native';
import type { ProxyIo } from '@flotilla/shared';
import { CERTIFICATE_ONE, waitFor } from '@flotilla/shared/testing';
import { expect, onTestFinished, test } from 'vitest';
import { SocketWriter } from '../http1/socket-writer.ts';
import { peekServerName } from '../listeners/tls/peek-server-name.ts';
import { TlsAcceptor } from '../listeners/tls/tls-acceptor.ts';
import { TicketKey } from '../listeners/tls/tls-ticket-key.ts';
import { TestAuthority } from '../testing/certificates.ts';
import { describeIo } from '../testing/each-io.ts';
import { RawPeer, rawClient } from '../testing/raw-tcp.ts';
import { listenOnLoopback } from '../testing/wire-server.ts';
import type { NativeWire } from './native-wire.ts';
import { receive } from './receive.ts';
import type { Wire } from './wire.ts';
import { atEndOfTurn } from './write-turn.ts';

const NATIVE_IO: readonly ProxyIo[] = ['io_uring', 'epoll'];
const CORRUPT_RECORD = Buffer.concat([Buffer.from([23, 3, 3, 0, 32]), Buffer.alloc(32)]);
const OPTIONAL_CLIENT_AUTH = {
  minVersion: '1.3',
  ciphers: ['TLS_AES_128_GCM_SHA256', 'ECDHE-ECDSA-AES128-GCM-SHA256'],
  alpn: [],
  sessionIdContext: 'test',
  requiresClientCertificate: false,
} as const;

/**
 * Resolves once the thread is idle, which a spinning one never is. Garbage collection and earlier tests can also
 * keep it busy, but only for a while. A child process gets the source of this function.
 */
async function untilIdle(): Promise<void> {
  const [windowMs, busyMaxUs] = [30, 1_000];
  const usedUs = (): number => process.threadCpuUsage().user + process.threadCpuUsage().system;
  for (let before = -Infinity; usedUs() - before > busyMaxUs; ) {
    before = usedUs();
    await new Promise((resolve) => void setTimeout(resolve, windowMs));
  }
}

const until = <T>(what: string, condition: () => T): Promise<NonNullable<T>> =>
  waitFor(what, condition, { everyMs: 1 });

function echo(wire: Wire): void {
  const out = new SocketWriter(wire);
  receive(wire, {
    received(buffer, length) {
      out.copy(buffer, 0, length);
      out.flush();
    },
  });
}

async function listen(io: ProxyIo, isTls: boolean, accepted = echo): Promise<{ port: number; wires: NativeWire[] }> {
  const wires: NativeWire[] = [];
  const server = await listenOnLoopback({ io, keyPair: isTls ? CERTIFICATE_ONE : undefined }, (wire) => {
    wires.push(wire as NativeWire);
    accepted(wire);
  });
  onTestFinished(() => {
    server.close();
    for (const wire of wires) wire.destroy();
  });
  return { port: server.port, wires };
}

async function dial(port: number): Promise<RawPeer> {
  const peer = await rawClient(port);
  onTestFinished(() => void peer.socket.destroy());
  return peer;
}

type Send = (tcp: Socket, bytes: Buffer, done: () => void) => void;

/** Starts a TLS client whose records go through `send`. */
function dialTls(
  port: number,
  send: Send = (tcp, bytes, done) => tcp.write(bytes, done),
  options: ConnectionOptions = {},
) {
  const tcp = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {});
  const stream = new Duplex({ read() {}, write: (bytes: Buffer, _, done) => send(tcp, bytes, done) });
  tcp.on('data', (bytes) => stream.push(bytes));
  const peer = new RawPeer(connectTls({ ...options, socket: stream, rejectUnauthorized: false }));
  onTestFinished(() => void tcp.destroy());
  return { tcp, peer };
}

/** Returns a live list of the messages of uncaught errors, which would otherwise fail the run. */
function captureErrors(): string[] {
  const messages: string[] = [];
  process.setUncaughtExceptionCaptureCallback((error) => void messages.push((error as Error).message));
  onTestFinished(() => process.setUncaughtExceptionCaptureCallback(null));
  return messages;
}

function crash(): never {
  throw new Error('crash');
}

describeIo(NATIVE_IO, (io) => {
  test.each(['paused', 'half-closed'])('does not spin if the peer resets a %s connection', async (state) => {
    const { port, wires } = await listen(io, false);
    const client = await dial(port);
    const wire = await until('the connection', () => wires[0]);
    if (state === 'paused') wire.pause();
    else {
      client.socket.end();
      await once(wire as Wire as Socket, 'end');
    }
    // Closing with unread data sends a reset.
    wire.write('unread', 'latin1');
    client.socket.destroy();
    await untilIdle();
    wire.write('late', 'latin1');
    expect(wire.destroyed).toBe(true);
  });

  test('does not spin if a paused connection is shut down in both directions, and keeps its data', async () => {
    const { port, wires } = await listen(io, false, (wire) => wire.pause());
    const client = await dial(port);
    const wire = await until('the connection', () => wires[0]);
    wire.end();
    client.socket.end('last');
    await until('the client to close', () => client.closed);
    await untilIdle();
    let text = '';
    wire.on('data', (chunk: Buffer) => (text += chunk.toString())).resume();
    expect([await once(wire as Wire as Socket, 'close'), text]).toEqual([[false], 'last']);
  });

  test('a handler that throws closes its connection, and the others of its turn are served', async () => {
    const errors = captureErrors();
    const { port, wires } = await listen(io, false);
    const clients: RawPeer[] = [];
    for (let count = 0; count < 5; count++) clients.push(await dial(port));
    await until('the connections', () => wires.length === 5);
    receive(wires[1]!, { received: crash });
    for (const [at, client] of clients.entries()) client.send(`from ${at}.`);
    for (const at of [0, 2, 3, 4]) expect(await clients[at]!.contains('.')).toBe(`from ${at}.`);
    expect([await clients[1]!.toEnd(), errors]).toEqual(['', ['crash']]);
  });

  test('a handler that throws on bytes that were put back closes its connection', async () => {
    const errors = captureErrors();
    const { port, wires } = await listen(io, false, (wire) => {
      receive(wire, { received: crash });
      wire.unshift(Buffer.from('early'));
    });
    await dial(port);
    await until('the error', () => errors.length > 0);
    expect(wires[0]?.destroyed).toBe(true);
  });

  test('a handler that throws on a new connection closes it', async () => {
    const errors = captureErrors();
    const { port, wires } = await listen(io, false, crash);
    await dial(port);
    await until('the error', () => errors.length > 0);
    expect(wires[0]?.destroyed).toBe(true);
  });

  test('a writer that throws does not keep the others of its turn from writing', async () => {
    const errors = captureErrors();
    const { port, wires } = await listen(io, false);
    const client = await dial(port);
    const out = new SocketWriter(await until('the connection', () => wires[0]));
    atEndOfTurn({ turnEnded: crash });
    out.text('sent');
    out.flush();
    await until('the error', () => errors.length > 0);
    expect(out.writtenBytes).toBe(4);
    await client.contains('sent');
  });

  test('closes new connections without spinning while the process has no descriptors, and then accepts again', async () => {
    const script = `
      import { listenForWires } from '${new URL('wire-server.ts', import.meta.url).href}';
      import { selectIo } from '${new URL('io-loop.ts', import.meta.url).href}';
      selectIo('${io}');
      const accepted = (wire) => wire.on('data', (bytes) => wire.write(bytes)).on('end', () => wire.end());
      const failed = ({ code }) => (${untilIdle.toString()})().then(() => console.log(code));
      console.log((await listenForWires({ host: '127.0.0.1', port: 0, isBindAddress: true }, { accepted, failed })).port);`;
    const command = 'ulimit -n 100 && exec "$0" --input-type=module -e "$1"';
    const child = spawn('sh', ['-c', command, process.execPath, script], { stdio: ['ignore', 'pipe', 'inherit'] });
    onTestFinished(() => void child.kill());
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const port = Number((await lines.next()).value);
    const clients: RawPeer[] = [];
    for (let count = 0; count < 110; count++) clients.push(await dial(port));
    expect((await lines.next()).value).toBe('EMFILE');
    expect(await clients.at(-1)!.toEnd()).toBe('');
    const accepted = clients.slice(0, 10);
    for (const [at, client] of accepted.entries()) client.socket.end(`from ${at}`);
    for (const [at, client] of accepted.entries()) expect(await client.toEnd()).toBe(`from ${at}`);
    const later = await dial(port);
    later.socket.end('later');
    expect(await later.toEnd()).toBe('later');
  });
});

// TLS does not use io_uring, so one implementation is enough.
describeIo(['epoll'], (io) => {
  test('completes a handshake and reads a record that arrive byte by byte', async () => {
    const { port } = await listen(io, true);
    const drip: Send = (tcp, bytes, done) => {
      if (bytes.length === 0) done();
      else tcp.write(bytes.subarray(0, 1), () => setImmediate(drip, tcp, bytes.subarray(1), done));
    };
    const { peer } = dialTls(port, drip);
    peer.send('slow.');
    expect(await peer.contains('.')).toBe('slow.');
  });

  test('delivers records and close_notify that OpenSSL has read ahead, without a further event', async () => {
    const { port, wires } = await listen(io, true, () => {});
    const { tcp, peer } = dialTls(port, (socket, bytes, done) => {
      socket.write(bytes);
      done();
    });
    const wire = await until('the handshake', () => wires[0]);
    let text = '';
    wire.on('data', (chunk: Buffer) => {
      text += chunk.toString();
      wire.pause();
      setImmediate(() => wire.resume());
    });
    tcp.cork();
    for (const record of ['a', 'b', 'c']) await new Promise((resolve) => peer.socket.write(record, resolve));
    await new Promise<void>((resolve) => void peer.socket.end(resolve));
    tcp.uncork();
    await once(wire as Wire as Socket, 'end');
    expect(text).toBe('abc');
  });

  test('a corrupt record closes only its own connection', async () => {
    const { port, wires } = await listen(io, true);
    const broken = dialTls(port);
    await until('the first handshake', () => wires[0]);
    let afterPart = async (): Promise<unknown> => null;
    const healthy = dialTls(port, (tcp, bytes, done) => {
      tcp.write(bytes.subarray(0, 3), () => void afterPart().then(() => tcp.write(bytes.subarray(3), done)));
    });
    await until('the second handshake', () => wires[1]);
    // The incomplete record makes OpenSSL report "try again" right after the other connection's error.
    afterPart = () => until('the failure', () => wires[0]?.destroyed);
    broken.tcp.write(CORRUPT_RECORD);
    healthy.peer.send('fine.');
    expect(await healthy.peer.contains('.')).toBe('fine.');
  });

  test("a client certificate with a wrong signature leaves no error for the thread's Node.js sockets", async () => {
    const [trusted, impostor] = [await TestAuthority.create('root'), await TestAuthority.create('root')];
    // This client shares OpenSSL's error queue with the server, as a connection to a backend does.
    const echoing = await listen(io, true);
    const { peer: bystander } = dialTls(echoing.port);
    bystander.send('first.');
    await bystander.contains('first.');
    const secured = (): void => void echoing.wires[0]?.write('second.', 'latin1');
    const { port } = await listen(io, false, (wire) =>
      peekServerName(wire, () => acceptor.accept(wire, TicketKey.random(), secured)),
    );
    const acceptor = new TlsAcceptor({ ...OPTIONAL_CLIENT_AUTH, clientCa: trusted.certPem }, [CERTIFICATE_ONE]);
    onTestFinished(() => acceptor.close());
    const { certPem: cert, keyPem: key } = await impostor.issue('alice');
    // This client must not read its session tickets, which would clear the queue.
    const { tcp, peer } = dialTls(port, undefined, { cert, key });
    peer.socket.once('secureConnect', () => tcp.pause());
    await until('the echo', () => bystander.received.includes('second.') || bystander.closed);
    expect(bystander.error).toBeNull();
  });

  test('a corrupt record closes a connection whose send buffer has no room for the alert', async () => {
    const { port, wires } = await listen(io, true);
    const { tcp } = dialTls(port);
    const wire = await until('the handshake', () => wires[0]);
    tcp.pause().removeAllListeners('data');
    const fill = (): number => [65_536, 1].reduce((sum, length) => sum + fillWith(wire, length), 0);
    await until('a full send buffer', () => fill() === 0);
    tcp.write(CORRUPT_RECORD);
    // The acknowledgment in that segment has made room. Fill it, and read before the next one can.
    fill();
    wire.ready(POLL.readable);
    tcp.resume();
    await until('the close', () => wire.destroyed);
  });

  test('returns to the loop during a long run of KeyUpdate messages, and reads the data after it', async () => {
    const { port, wires } = await listen(io, true, () => {});
    const { tcp, peer } = dialTls(port);
    let secret = '';
    peer.socket.on('keylog', (line: Buffer) => (secret ||= /^CLIENT_TRAFFIC\S+ \w+ (\w+)/.exec(`${line}`)?.[1] ?? ''));
    const wire = await until('the handshake', () => wires[0]);
    let text = '';
    wire.on('data', (chunk: Buffer) => (text += chunk.toString()));
    tcp.write(keyUpdatesThenData(Buffer.from(secret, 'hex'), 1_500));
    wire.ready(POLL.readable);
    expect(text).toBe('');
    expect(await until('the data', () => text)).toBe('data');
  });

  test('serves an established connection before a burst of handshakes has been answered', async () => {
    const burstCount = 100;
    const { port } = await listen(io, true);
    let hello: Buffer | undefined;
    const { peer } = dialTls(port, (tcp, bytes, done) => tcp.write((hello ??= bytes) && bytes, done));
    await once(peer.socket as TLSSocket, 'secureConnect');
    const burst = await Promise.all(Array.from({ length: burstCount }, () => dial(port)));
    // The server accepts a limited number of connections per turn, so let it catch up.
    for (const text of ['1', '2', '3']) {
      peer.send(text);
      await peer.contains(text);
    }
    const answeredCount = (): number => burst.filter(({ received }) => received !== '').length;
    for (const { socket } of burst) socket.write(hello!);
    peer.send('ping');
    const answeredFirstCount = await new Promise<number>((resolve) => {
      // The responses of the same turn are read after this one.
      peer.socket.once('data', () => setImmediate(() => resolve(answeredCount())));
    });
    expect(answeredFirstCount).toBeLessThan(burstCount);
    await until('all handshakes', () => answeredCount() === burstCount);
  });
});

/** Writes past OpenSSL until the kernel takes no more, and returns the number of writes. */
function fillWith({ socket }: NativeWire, length: number): number {
  let count = 0;
  while (socket!.write(length) > 0) count++;
  return count;
}

/** Encrypts a client's first records with TLS_AES_128_GCM_SHA256 (RFC 8446 §5.2, §7.2). Node.js cannot update keys. */
function keyUpdatesThenData(firstSecret: Buffer, count: number): Buffer {
  let secret = firstSecret;
  const expand = (label: string, length: number): Buffer => {
    const info = Buffer.from([0, length, 6 + label.length, ...Buffer.from(`tls13 ${label}`), 0, 1]);
    return createHmac('sha256', secret).update(info).digest().subarray(0, length);
  };
  const records: Buffer[] = [];
  for (let at = 0; at <= count; at++) {
    const content = Buffer.from(at < count ? [24, 0, 0, 1, 0, 22] : [...Buffer.from('data'), 23]);
    const header = Buffer.from([23, 3, 3, 0, content.length + 16]);
    const cipher = createCipheriv('aes-128-gcm', expand('key', 16), expand('iv', 12)).setAAD(header);
    records.push(header, cipher.update(content), cipher.final(), cipher.getAuthTag());
    secret = expand('traffic upd', 32);
  }
  return Buffer.concat(records);
}
