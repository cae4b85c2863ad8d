/** Tests the ownership rules of this package: bounds checks, use after `close`, and release after a crash. */
import { randomBytes } from 'node:crypto';
import { constants } from 'node:os';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { NativeSocket, socketAddress } from './native-socket.ts';
import { hasNativeIo } from './nodejs.ts';
import { Region } from './region.ts';
import { allocateResources, releaseResources, Resources } from './resources.ts';
import { TcpSocket, TRANSFER_BYTES } from './tcp-socket.ts';
import { TICKET_KEYS_BYTES, TlsServerContext } from './tls-server.ts';

const { EBADF } = constants.errno;
const TICKET_KEYS = randomBytes(TICKET_KEYS_BYTES);
const SETTINGS = {
  minVersion: '1.2',
  ciphers: ['TLS_AES_128_GCM_SHA256', 'ECDHE-ECDSA-AES128-GCM-SHA256'],
  alpn: [],
  sessionIdContext: 'test',
  clientCa: '',
  requiresClientCertificate: false,
} as const;

function bind(resources: Resources): TcpSocket {
  const socket = NativeSocket.open('ipv4', 'stream');
  socket.bind(socketAddress('ipv4', Buffer.of(0, 0, 127, 0, 0, 1, ...Buffer.alloc(8))));
  return new TcpSocket(socket.detach(), resources);
}

describe('native objects', () => {
  beforeEach((context) => context.skip(!hasNativeIo(), 'needs node:ffi on Linux'));

  test('a region gives addresses only for ranges inside its buffer', () => {
    const region = new Region(16);
    expect(region.at(4, 12) - region.at(0, 16)).toBe(4n);
    const outside = [
      [0, 17],
      [16, 1],
      [-1, 1],
      [4, -1],
      [Number.NaN, 1],
      [0, Number.NaN],
      [0, 2 ** 32],
    ] as const;
    for (const [start, length] of outside) expect(() => region.at(start, length)).toThrow(RangeError);
  });

  test('a socket rejects a write that exceeds the output buffer', () => {
    const socket = bind(new Resources());
    onTestFinished(() => socket.close());
    expect(() => socket.write(TRANSFER_BYTES + 1)).toThrow(RangeError);
  });

  test('a closed socket does not reach the next owner of its descriptor and slot', () => {
    const resources = new Resources();
    const closed = bind(resources);
    closed.close();
    const next = bind(resources);
    onTestFinished(() => next.close());
    expect([closed.read(), closed.write(1), closed.accept(), closed.local()]).toEqual([-EBADF, -EBADF, -EBADF, null]);
    closed.close();
    expect([next.slot, next.local()?.address]).toEqual([closed.slot, '127.0.0.1']);
  });

  test.each(['session', 'socket'] as const)('a TLS session cannot be used after its %s is closed', (owner) => {
    const resources = new Resources();
    const context = new TlsServerContext(SETTINGS, [], resources);
    const socket = bind(resources);
    const session = context.accept(socket, Buffer.alloc(0), TICKET_KEYS);
    context.close();
    expect(() => context.accept(socket, Buffer.alloc(0), TICKET_KEYS)).toThrow('closed');
    ({ session, socket })[owner].close();
    const uses = [() => session.handshake(), () => session.read(0), () => session.write(1), () => session.shutdown()];
    for (const use of uses) expect(use).toThrow('closed');
    for (const object of [session, socket, context]) object.close();
  });

  test('releases what is left in a table once, and nothing that was closed', () => {
    const memory = allocateResources();
    const resources = new Resources(memory);
    const left = bind(resources);
    new TlsServerContext(SETTINGS, [], resources).accept(left, Buffer.alloc(0), TICKET_KEYS);
    bind(resources).close();
    const others = [bind(new Resources())];
    releaseResources(memory);
    expect(left.local()).toBeNull();
    others.push(bind(new Resources()));
    releaseResources(memory);
    expect(others.map((other) => other.local()?.address)).toEqual(['127.0.0.1', '127.0.0.1']);
    for (const other of others) other.close();
  });
});
