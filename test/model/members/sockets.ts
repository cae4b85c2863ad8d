/** Replaces the TCP, UDP and Unix sockets of Node.js with links between simulated machines that can fail in one direction. */
import dgram from 'node:dgram';
import dns from 'node:dns/promises';
import { EventEmitter } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import type { HostPort } from '@flotilla/shared';
import { current, type Thread } from './threads.ts';

const RETRANSMIT_MS = 200;
/** TCP sends this many segments without an acknowledgement. */
const WINDOW_COUNT = 10;

const servers = new Map<string, Server>();
const udpSockets = new Map<string, UdpSocket>();
const keyOf = (place: HostPort | string): string => (typeof place === 'string' ? place : `${place.host}:${place.port}`);
const reaches = (from: Thread, to: Thread): boolean => !to.machine.drops.has(from.machine);

function afterLatency({ machine: { world, random, sendDelayMs } }: Thread, run: () => void): void {
  world.after(sendDelayMs + 0.1 + random.exponential(0.5), run);
}

class Socket extends EventEmitter {
  readonly writableLength = 0;
  readonly thread: Thread;
  remoteAddress = '';
  remotePort = 0;
  destroyed = false;
  #peer: Socket | null = null;
  readonly #queue: ((peer: Socket) => void)[] = [];
  #unackedCount = 0;

  constructor(thread: Thread) {
    super();
    this.thread = thread;
  }

  connect(place: HostPort | string): this {
    const server = servers.get(keyOf(place));
    afterLatency(this.thread, () => {
      if (server === undefined)
        return this.#emit('error', Object.assign(new Error('refused'), { code: 'ECONNREFUSED' }));
      if (!reaches(this.thread, server.thread) || !reaches(server.thread, this.thread)) return;
      const accepted = (this.#peer = new Socket(server.thread));
      accepted.#peer = this;
      accepted.remoteAddress = this.thread.machine.address;
      if (typeof place !== 'string') [this.remoteAddress, this.remotePort] = [place.host, place.port];
      server.thread.post(() => server.emit('connection', accepted));
      this.#emit('connect');
      this.#transmit();
    });
    return this;
  }

  write(data: Uint8Array | string): void {
    const copy = Buffer.from(data);
    this.#send((peer) => peer.#emit('data', copy));
  }

  end(): void {
    this.#send((peer) => peer.#emit('end'));
  }

  destroy(): void {
    if (this.destroyed) return;
    this.end();
    this.destroyed = true;
    this.thread.post(() => this.emit('close'));
  }

  readonly setNoDelay = (): this => this;
  readonly setKeepAlive = (): this => this;
  readonly resume = (): this => this;

  #emit(event: string, value?: unknown): void {
    this.thread.post(() => this.destroyed || this.emit(event, value));
  }

  #send(deliver: (peer: Socket) => void): void {
    if (this.#queue.push(deliver) === 1) afterLatency(this.thread, () => this.#transmit());
  }

  #transmit(): void {
    const peer = this.#peer;
    if (peer === null) return;
    this.#unackedCount = reaches(peer.thread, this.thread) ? 0 : this.#unackedCount + 1;
    if (reaches(this.thread, peer.thread) && this.#unackedCount <= WINDOW_COUNT)
      for (const deliver of this.#queue.splice(0)) deliver(peer);
    else this.thread.machine.world.after(RETRANSMIT_MS, () => this.#transmit());
  }
}

class Server extends EventEmitter {
  readonly thread = current;
  #place: HostPort | string = '';

  listen(place: HostPort | string, onListening?: () => void): this {
    servers.set(keyOf((this.#place = place)), this);
    if (onListening) this.once('listening', onListening);
    queueMicrotask(() => this.emit('listening'));
    return this;
  }

  address(): HostPort | string {
    return this.#place;
  }
}

class UdpSocket extends EventEmitter {
  readonly #thread = current;
  #port = 0;

  bind(port: number, host: string): this {
    this.#port = port;
    udpSockets.set(keyOf({ host, port }), this);
    queueMicrotask(() => this.emit('listening'));
    return this;
  }

  send(bytes: Buffer, port: number, host: string): void {
    const target = udpSockets.get(keyOf({ host, port }));
    if (target === undefined || !reaches(this.#thread, target.#thread)) return;
    const sender = { address: this.#thread.machine.address, port: this.#port };
    afterLatency(this.#thread, () => target.#thread.post(() => target.emit('message', bytes, sender)));
  }

  readonly unref = (): this => this;
}

/** Starts with an empty network each time that it is called. */
export function simulateSockets(): void {
  servers.clear();
  udpSockets.clear();
  net.Socket.prototype.connect = () => {
    throw new Error('the simulation tried to open a real connection');
  };
  Object.assign(net, {
    createServer: (...args: ((socket: Socket) => void)[]) => new Server().on('connection', args.at(-1)!),
    connect(place: HostPort | string | number, next?: string | (() => void)) {
      const socket = new Socket(current).connect(
        typeof place === 'number' ? { host: next as string, port: place } : place,
      );
      return typeof next === 'function' ? socket.once('connect', next) : socket;
    },
  });
  Object.assign(dgram, { createSocket: () => new UdpSocket() });
  const lookup = (address: string, options?: { readonly all: boolean }) =>
    Promise.resolve(options?.all ? [{ address, family: 4 }] : { address, family: 4 });
  Object.assign(dns, { lookup });
  syncBuiltinESMExports();
}
