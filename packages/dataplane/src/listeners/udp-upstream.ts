/** A UDP socket to one backend. It is connected, so that the kernel drops datagrams from other sources. */
import { createSocket, type Socket, type SocketOptions } from 'node:dgram';
import { isIP } from 'node:net';
import { sendDatagram } from '@flotilla/shared/runtime';
import type { DropReason } from '../metrics/stats-recorder.ts';
import { DatagramBuffer, descriptorOf } from '../wire/datagram-buffer.ts';
import { UDP_WAITING_ENTRY_BYTES, UDP_WAITING_MAX_BYTES } from './limits.ts';
import type { Evictable, UdpBudget } from './udp-budget.ts';

export type UpstreamFailure = 'backend-unreachable' | 'no-socket' | 'session-evicted';

export interface UpstreamUser {
  replied(datagram: Buffer): void;
  dropped(reason: DropReason, count: number): void;
  /** The socket has closed itself. */
  failed(reason: UpstreamFailure): void;
}

/** Errors that concern one datagram and say nothing about the backend. */
const DATAGRAM_ERRORS = new Set(['EMSGSIZE', 'ENOBUFS', 'ENOMEM', 'EPERM', 'ECANCELED']);

/** Addresses are already resolved. The default lookup would defer both `bind` and `connect`. */
const lookup: SocketOptions['lookup'] = (address, _options, done) => done(null, address, 0);

export class UdpUpstream implements Evictable {
  readonly #budget: UdpBudget;
  readonly #user: UpstreamUser;
  #socket: Socket | null = null;
  #buffer: DatagramBuffer | null = null;
  /** Datagrams queued until the socket is connected. Null once it is. */
  #waiting: Buffer[] | null = [];
  #isClosed = false;

  /** `user` is never called before the constructor returns. */
  constructor(budget: UdpBudget, host: string, port: number, user: UpstreamUser) {
    this.#budget = budget;
    this.#user = user;
    budget.acquire();
    if (isIP(host) === 0) void budget.resolve(host).then((address) => this.#connect(address, port));
    else process.nextTick(() => this.#connect(host, port));
  }

  send(datagram: Buffer): void {
    if (this.#waiting === null) {
      if (!sendDatagram(this.#socket as Socket, datagram, null, this.#onSent)) this.#user.dropped('send-queue-full', 1);
    } else if (this.#budget.waitingBytes < UDP_WAITING_MAX_BYTES) {
      this.#budget.waitingBytes += datagram.length + UDP_WAITING_ENTRY_BYTES;
      this.#waiting.push(datagram);
    } else this.#user.dropped('connect-queue-full', 1);
  }

  evict(): void {
    this.#fail('session-evicted');
  }

  /** `reason` is counted for the datagrams that still wait. */
  close(reason: DropReason = 'session-ended'): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const unsentCount = this.#takeWaiting().length;
    if (unsentCount > 0) this.#user.dropped(reason, unsentCount);
    this.#buffer?.flush();
    this.#socket?.close();
    this.#budget.release(this);
  }

  #connect(address: string | null, port: number, mayEvict = true): void {
    if (this.#isClosed) return;
    if (address === null) return this.#fail('backend-unreachable');
    const socket = createSocket({ type: address.includes(':') ? 'udp6' : 'udp4', lookup }).unref();
    this.#socket = socket;
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (error.syscall !== 'bind') return this.#onSent(error);
      if (error.code === 'EAFNOSUPPORT') return this.#fail('backend-unreachable');
      // The machine has run out of ephemeral ports or descriptors before the budget has.
      this.#socket = null;
      socket.close();
      if (mayEvict && this.#budget.evictOldest(this)) this.#connect(address, port, false);
      else this.#fail('no-socket');
    });
    socket.on('message', (reply) => {
      this.#buffer?.received();
      this.#user.replied(reply);
    });
    socket.on('listening', () => socket.connect(port, address, (error?: Error) => this.#onConnect(socket, error)));
    socket.bind();
  }

  #onConnect(socket: Socket, error: Error | undefined): void {
    if (this.#isClosed) return;
    if (error !== undefined) return this.#fail('backend-unreachable');
    this.#buffer = new DatagramBuffer(descriptorOf(socket), (count) => this.#user.dropped('reply-buffer-full', count));
    for (const datagram of this.#takeWaiting()) this.send(datagram);
  }

  readonly #onSent = (error: NodeJS.ErrnoException | null): void => {
    if (error === null) return;
    if (DATAGRAM_ERRORS.has(error.code ?? '')) return this.#user.dropped('send-failed', 1);
    // A send that reports the ICMP error of an earlier datagram does not send its own either.
    this.#user.dropped('backend-unreachable', error.syscall === 'send' && error.code === 'ECONNREFUSED' ? 2 : 1);
    this.#fail('backend-unreachable');
  };

  #takeWaiting(): Buffer[] {
    const waiting = this.#waiting ?? [];
    this.#waiting = null;
    for (const { length } of waiting) this.#budget.waitingBytes -= length + UDP_WAITING_ENTRY_BYTES;
    return waiting;
  }

  #fail(reason: UpstreamFailure): void {
    if (this.#isClosed) return;
    this.close(reason === 'session-evicted' ? 'session-ended' : reason);
    this.#user.failed(reason);
  }
}
