/** Opens a plain connection to a backend, for HTTP or raw streams, that reads without allocating. */
import { connect, isIP, Socket } from 'node:net';
import { constants } from 'node:os';
import { descriptorOf, POLL, socketAddress, systemError, TcpSocket } from '@flotilla/native';
import { isSocketPath } from '@flotilla/shared';
import { connectWhenAccepted, ipSocketAddress, UnixSocket } from '@flotilla/shared/runtime';
import type { DialTarget } from './dial-lookup.ts';
import { fileBudget } from './file-budget.ts';
import { currentLoop, type IoLoop } from './io-loop.ts';
import { NativeWire } from './native-wire.ts';
import { countRead } from './read-meter.ts';
import { keepAliveIfLasting } from './tcp-keepalive.ts';
import { isThrottled, readBytes, throttleable } from './throttle.ts';
import type { DialedWire, Receiver } from './wire.ts';

/** The read buffer shared by all Node.js sockets. */
const READ_BUFFER = Buffer.allocUnsafeSlow(65_536);
const nextBuffer = (): Buffer => (isThrottled() ? READ_BUFFER.subarray(0, readBytes(READ_BUFFER.length)) : READ_BUFFER);

/** The wire allows half-open, and emits no `data`. */
export function dialPlain(target: DialTarget, receiver: Receiver): DialedWire {
  return fileBudget.admitsBackend() ? countedAsBackend(openPlain(target, receiver)) : refusedDial();
}

export function countedAsBackend(wire: DialedWire): DialedWire {
  fileBudget.backendOpened(wire);
  wire.on('close', () => fileBudget.backendClosed(wire));
  return wire;
}

/** Returns a wire that fails as if the kernel had no descriptor for it. */
export function refusedDial(): DialedWire {
  const error = systemError(constants.errno.EMFILE, 'connect');
  const loop = currentLoop();
  const wire = loop === null ? new Socket() : new NativeWire(loop);
  setImmediate(() => (wire instanceof NativeWire ? fail(wire, error) : wire.destroy(error)));
  return wire;
}

function openPlain(target: DialTarget, receiver: Receiver): DialedWire {
  const { host } = target;
  const loop = currentLoop();
  if (loop === null) {
    const callback = (length: number): boolean => {
      countRead(length);
      receiver.received(READ_BUFFER, length);
      return true;
    };
    const options = { allowHalfOpen: true, onread: { buffer: nextBuffer, callback } };
    if (isSocketPath(host)) return new UnixSocket(target, options);
    return throttleable(keepAliveIfLasting(connect({ ...target, ...options, noDelay: true })));
  }
  return dialNative(loop, target, receiver);
}

export function dialNative(loop: IoLoop, target: DialTarget, receiver: Receiver): NativeWire {
  const { host } = target;
  const wire = new NativeWire(loop);
  wire.receiver = receiver;
  if (isSocketPath(host)) connectToPath(wire, target);
  else if (isIP(host) === 0 || host.includes('%')) connectByName(wire, target);
  else connectToAddress(wire, target);
  return isSocketPath(host) ? wire : keepAliveIfLasting(wire);
}

function connectToAddress(wire: NativeWire, { host, port }: DialTarget): void {
  let socket: TcpSocket;
  try {
    socket = TcpSocket.connect(ipSocketAddress(host, port), wire.loop.resources);
  } catch (error) {
    // The caller has not added its listeners yet. The delay also keeps its retries from starving the loop.
    setImmediate(() => fail(wire, Object.assign(error as Error, { address: host })));
    return;
  }
  wire.attach(socket, { address: host, port });
  awaitConnection(wire, socket);
}

function connectToPath(wire: NativeWire, target: DialTarget): void {
  const open = (path: string): void => {
    const socket = TcpSocket.connect(socketAddress('unix', Buffer.from(`${path}\0`)), wire.loop.resources);
    wire.attach(socket, null);
    awaitConnection(wire, socket);
  };
  connectWhenAccepted(target, open, () => wire.destroyed).catch((error: unknown) =>
    setImmediate(() => fail(wire, error as Error)),
  );
}

function awaitConnection(wire: NativeWire, socket: TcpSocket): void {
  wire.waitFor(POLL.writable, (events) => {
    const errno = (events & POLL.failed) === 0 ? 0 : socket.takeError();
    if (errno === 0) established(wire);
    else fail(wire, systemError(errno, 'connect'));
  });
}

/** Node.js resolves the name and races its addresses (RFC 8305). The wire then takes over the connection. */
function connectByName(wire: NativeWire, target: DialTarget): void {
  // A paused socket reads nothing, so that a backend's greeting stays in the kernel.
  const socket: Socket = connect({ ...target, noDelay: true }).pause();
  const cancel = (): void => void socket.destroy();
  wire.once('close', cancel);
  socket.on('error', (error) => fail(wire, error));
  socket.once('connect', () => {
    wire.off('close', cancel);
    if (wire.destroyed) return cancel();
    try {
      const peer = { address: socket.remoteAddress ?? '', port: target.port };
      wire.attach(TcpSocket.duplicate(descriptorOf(socket), wire.loop.resources), peer);
    } catch (error) {
      return fail(wire, error as Error);
    } finally {
      socket.destroy();
    }
    established(wire);
  });
}

function established(wire: NativeWire): void {
  wire.start();
  if (!wire.destroyed) wire.emit('connect');
}

/** Ends a connection attempt. */
export function fail(wire: NativeWire, error: Error): void {
  if (wire.destroyed) return;
  wire.destroy(error);
  wire.emit('error', error);
}
