/** A listening TCP socket that accepts connections as wires, in the thread's own I/O loop if it has one. */
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { type AddressInfo, createServer, isIP, type Server, Socket } from 'node:net';
import { constants } from 'node:os';
import { acceptDescriptor, descriptorOf, hasFfi, POLL, systemError, TcpSocket } from '@flotilla/native';
import { bindListeningSocket, canBindNatively, type ListeningAddress, reusePort } from '@flotilla/shared/runtime';
import { fileBudget } from './file-budget.ts';
import { currentLoop, type IoHandler, type IoLoop } from './io-loop.ts';
import { NativeWire } from './native-wire.ts';
import { keepAlive, keepClientsAlive } from './tcp-keepalive.ts';
import { throttleable } from './throttle.ts';
import type { Wire } from './wire.ts';
import { reportLater } from './write-turn.ts';

/** How many connections the kernel queues while this thread is busy. */
const BACKLOG_COUNT = 4_096;
const ACCEPTS_PER_TURN_COUNT = 64;
/** How long connections stay in the kernel's queue after an error that is likely to repeat. */
const ERROR_PAUSE_MS = 100;
const { EACCES, EAGAIN, EINVAL, EMFILE, ENFILE, ENOBUFS, ENOMEM, EPERM } = constants.errno;
/** The process has no descriptors or memory left, a policy forbids accepting, or the socket was destroyed. */
const LASTING_ERRORS = new Set([EMFILE, ENFILE, ENOBUFS, ENOMEM, EACCES, EPERM, EINVAL]);

export interface WireServerEvents {
  accepted(wire: Wire): void;
  /** Called if accepting fails. The server keeps trying. */
  failed(error: Error): void;
}

export interface WireServer {
  /** The actual port, which the kernel chooses if port 0 was requested. */
  readonly port: number;
  /** Accepts all connections in the kernel's queue at once. Does nothing without `node:ffi`. */
  acceptQueued(): void;
  /** Accepted connections stay open. The kernel resets queued ones, even if other sockets share the port. */
  close(): void;
}

export async function listenForWires(address: ListeningAddress, events: WireServerEvents): Promise<WireServer> {
  const { host, port, isBindAddress } = address;
  const loop = currentLoop();
  const bindsNatively = isIP(host) !== 0 && canBindNatively(host);
  if (loop !== null && bindsNatively) return new NativeServer(loop, address, events);
  let inheritsKeepAlive = false;
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    // Keep an error from crashing the thread before the new owner has added its own handler.
    socket.on('error', () => socket.destroy());
    if (!inheritsKeepAlive) keepAlive(socket);
    events.accepted(throttleable(socket));
  });
  if (bindsNatively && !isBindAddress)
    server.listen({ fd: bindListeningSocket('tcp', address).detach() }, BACKLOG_COUNT);
  else {
    // With SO_REUSEPORT and port 0, Linux could choose a port that another listener already uses.
    const options = { reusePort: reusePort && port !== 0, ipv6Only: !isBindAddress && host === '::' };
    server.listen({ host, port, backlog: BACKLOG_COUNT, ...options });
  }
  await once(server, 'listening');
  inheritsKeepAlive = keepClientsAlive(descriptorOf(server));
  server.on('error', (error) => events.failed(error));
  fileBudget.open.others++;
  return {
    port: (server.address() as AddressInfo).port,
    acceptQueued: () => acceptQueuedSockets(server),
    close() {
      if (server.listening) fileBudget.open.others--;
      server.close();
    },
  };
}

export const descriptorOfWire = (wire: Wire): number =>
  wire instanceof NativeWire ? (wire.socket?.fd ?? -1) : descriptorOf(wire as Socket);

/** One descriptor that a thread holds while it has native servers, and gives up to refuse clients, as libuv does. */
const spare = { descriptor: -1, usersCount: 0 };

function holdSpare(): void {
  try {
    if (spare.descriptor < 0) spare.descriptor = openSync('/dev/null', 'r');
  } catch {
    // Another thread has taken the descriptor. The next pause of a server tries again.
  }
}

function releaseSpare(): void {
  if (spare.descriptor >= 0) closeSync(spare.descriptor);
  spare.descriptor = -1;
}

/** `accept` returns a connection or the negated errno. The loop ends even if clients keep connecting. */
function emptyQueue<T extends object>(accept: () => T | number, accepted: (connection: T) => void): void {
  for (let count = 0; count < 2 * BACKLOG_COUNT; count++) {
    try {
      const result = accept();
      if (typeof result !== 'number') accepted(result);
      else if (result === -EAGAIN || LASTING_ERRORS.has(-result)) return;
    } catch (error) {
      // One connection must not interrupt a shutdown or a configuration change.
      reportLater(error);
    }
  }
}

/** Node.js accepts one connection per turn of its event loop, and has no call to accept more. */
function acceptQueuedSockets(server: Server): void {
  if (!hasFfi() || descriptorOf(server) < 0) return;
  const accept = (): Socket | number => {
    const fd = acceptDescriptor(descriptorOf(server));
    return fd < 0 ? fd : new Socket({ fd, allowHalfOpen: true, readable: true, writable: true }).setNoDelay();
  };
  emptyQueue(accept, (socket) => server.emit('connection', socket));
}

class NativeServer implements WireServer, IoHandler {
  readonly port: number;
  readonly #loop: IoLoop;
  readonly #socket: TcpSocket;
  readonly #events: WireServerEvents;
  #pause: NodeJS.Timeout | undefined;
  #isFailing = false;

  constructor(loop: IoLoop, address: ListeningAddress, events: WireServerEvents) {
    const socket = new TcpSocket(bindListeningSocket('tcp', address).detach(), loop.resources);
    this.#loop = loop;
    this.#socket = socket;
    this.#events = events;
    loop.add(socket, this);
    keepClientsAlive(socket.fd);
    try {
      socket.listen(BACKLOG_COUNT);
    } catch (error) {
      loop.close(socket);
      throw error;
    }
    this.port = socket.local()?.port ?? 0;
    loop.countUsers(1);
    fileBudget.open.others++;
    spare.usersCount++;
    this.#watch();
  }

  acceptQueued(): void {
    emptyQueue(
      () => (this.#socket.isReadable() ? this.#socket.accept() : -EAGAIN),
      (socket) => this.#accept(socket),
    );
  }

  close(): void {
    if (this.#socket.fd < 0) return;
    clearTimeout(this.#pause);
    this.#loop.close(this.#socket);
    this.#loop.countUsers(-1);
    fileBudget.open.others--;
    if (--spare.usersCount === 0) releaseSpare();
  }

  ready(): void {
    for (let count = 0; count < ACCEPTS_PER_TURN_COUNT && this.#socket.fd >= 0; count++) {
      const socket = count === 0 || this.#socket.isReadable() ? this.#socket.accept() : -EAGAIN;
      if (typeof socket !== 'number') this.#accept(socket);
      else if (socket === -EAGAIN) return void (this.#isFailing = false);
      else if (LASTING_ERRORS.has(-socket)) return this.#backOff(-socket);
      // Any other error belongs to one connection, which has already failed (accept(2)).
    }
  }

  socketToRead(): null {
    return null;
  }

  wasRead(): void {}

  crashed(): void {}

  #accept(socket: TcpSocket): void {
    const wire = new NativeWire(this.#loop);
    wire.attach(socket, socket.peer);
    wire.start();
    try {
      this.#events.accepted(wire);
    } catch (error) {
      wire.crashed();
      throw error;
    }
  }

  /** The socket stays readable, so watching it would keep the thread spinning. */
  #backOff(errno: number): void {
    if (!this.#isFailing) this.#events.failed(systemError(errno, 'accept'));
    this.#isFailing = true;
    if (errno === EMFILE || errno === ENFILE) this.#refuseQueued();
    this.#loop.watch(this.#socket, POLL.readable, 0);
    this.#pause = setTimeout(() => this.#watch(), ERROR_PAUSE_MS);
  }

  /** Without a descriptor to accept them, the queued clients would wait for as long as the shortage lasts. */
  #refuseQueued(): void {
    releaseSpare();
    emptyQueue(
      () => (this.#socket.isReadable() ? this.#socket.accept() : -EAGAIN),
      (socket) => socket.close(),
    );
    holdSpare();
  }

  #watch(): void {
    holdSpare();
    if (!this.#loop.watch(this.#socket, 0, POLL.readable)) this.#backOff(ENOMEM);
  }
}
