/**
 * A TCP connection in the thread's own I/O loop, with or without TLS. It behaves like a half-open Node.js socket, so
 * protocols can use either, but it allocates nothing per read, and copies what it cannot write at once.
 *
 * Only a failure to connect emits `error`. Other errors emit `close` with `true`.
 */
import { constants } from 'node:os';
import {
  BATCH_READ_BYTES,
  type IpEndpoint,
  POLL,
  restrainBuffers,
  type TcpSocket,
  type TlsSession,
} from '@flotilla/native';
import type { IoHandler, IoLoop } from './io-loop.ts';
import { NativeOutput } from './native-output.ts';
import { beginLoan, endLoan } from './read-loan.ts';
import { isThrottled, readBytes } from './throttle.ts';
import { WireEmitter } from './wire-emitter.ts';
import type { Receiver } from './wire.ts';

const { EAGAIN } = constants.errno;
const TLS_RECORD_BYTES = 16_384;
/** Enough for most HTTP heads. */
const PREFIX_BYTES = 1_024;

export class NativeWire extends WireEmitter implements IoHandler {
  readonly loop: IoLoop;
  readonly output: NativeOutput;
  /** If null, data is copied and emitted as `data` events. */
  receiver: Receiver | null = null;
  destroyed = false;
  /** Null while connecting, and after `destroy`. */
  socket: TcpSocket | null = null;
  tls: TlsSession | null = null;
  #peer: IpEndpoint | null = null;
  #local: IpEndpoint | null = null;
  /**
   * The events for which the socket is registered with epoll. `pause` leaves the registration in place until data
   * arrives, so a pause that ends before then needs no `epoll_ctl` calls.
   */
  #watched = 0;
  /** While connecting or in a handshake, this takes the place of reading and writing. */
  #setup: { readonly events: number; readonly ready: (events: number) => void } | null = null;
  /** Bytes that were put back, or read just before a pause. */
  #unread: Buffer | null = null;
  #isPaused = false;
  /** Whether the last read was too large for a batch. */
  #isBulk = false;
  /** Whether the last data went to another socket with splice(2). If so, the next ordinary read is kept short. */
  #wasSpliced = false;
  #peerEnded = false;
  #destroysSoon = false;
  #keepsAlive = true;

  constructor(loop: IoLoop) {
    super();
    this.loop = loop;
    this.output = new NativeOutput(this);
    loop.countUsers(1);
  }

  /** Takes ownership of the socket. Call `start` or `waitFor` next. */
  attach(socket: TcpSocket, peer: IpEndpoint | null): void {
    this.socket = socket;
    this.#peer = peer;
    this.loop.add(socket, this);
    if (isThrottled()) restrainBuffers(socket.fd, true);
  }

  /** Stops reading, and reports these events to `ready` until the next call of this method or `start`. */
  waitFor(events: number, ready: (events: number) => void): void {
    this.#setup = { events, ready };
    this.updateWatch();
  }

  start(): void {
    this.#setup = null;
    this.resume();
  }

  /** Returns and forgets the bytes that were put back. */
  takeUnread(): Buffer {
    const bytes = this.#unread ?? Buffer.alloc(0);
    this.#unread = null;
    return bytes;
  }

  get remoteAddress(): string | undefined {
    return this.#peer?.address;
  }

  get remotePort(): number | undefined {
    return this.#peer?.port;
  }

  get localAddress(): string | undefined {
    return (this.#local ??= this.socket?.local() ?? null)?.address;
  }

  get localPort(): number | undefined {
    return (this.#local ??= this.socket?.local() ?? null)?.port;
  }

  // ---- events of the loop ----

  /** Not a getter, because V8 can take a slow call into its runtime to load a private one. */
  #wantsRead(): boolean {
    return !this.#isPaused && !this.#peerEnded && !this.destroyed && this.#unread === null && this.#setup === null;
  }

  #readEvents(): number {
    return this.#wantsRead() ? (this.tls?.readWaitsFor ?? POLL.readable) : 0;
  }

  updateWatch(): void {
    const wanted = this.#setup?.events ?? this.#readEvents() | this.output.awaitedEvents;
    if (wanted === this.#watched || this.socket === null) return;
    if (this.loop.watch(this.socket, this.#watched, wanted)) this.#watched = wanted;
    else this.#close(true);
  }

  ready(events: number): void {
    if (this.destroyed) return;
    if (this.#setup !== null) return this.#setup.ready(events);
    // The next read or write reports what went wrong.
    const possible = (events & POLL.failed) === 0 ? events : POLL.readable | POLL.writable;
    if ((possible & this.output.awaitedEvents) !== 0) this.output.flush();
    if ((possible & this.#readEvents()) !== 0) this.#read();
    this.updateWatch();
  }

  socketToRead(events: number): TcpSocket | null {
    return events === POLL.readable && this.tls === null && !this.#isBulk && this.#wantsRead() ? this.socket : null;
  }

  wasRead(result: number, buffer: Buffer): void {
    if (this.destroyed) return;
    // An earlier handler of the turn may have paused this wire. The end of the stream can be read again, but no error.
    if (this.#wantsRead() || result < 0) this.#handleRead(result, buffer);
    else if (result > 0) this.#unread = Buffer.concat([this.takeUnread(), buffer.subarray(0, result)]);
    this.updateWatch();
  }

  crashed(): void {
    this.#close(true);
  }

  // ---- reading ----

  #read(): void {
    const socket = this.socket as TcpSocket;
    if (this.tls !== null) return this.#readTls(this.tls);
    if (this.#isBulk && !isThrottled() && this.#splice(socket)) return;
    // What ends a run of splices is usually the head of a response, whose body can be spliced again.
    const isPrefix = this.#isBulk && this.#wasSpliced;
    const result = socket.read(isPrefix ? PREFIX_BYTES : readBytes(this.loop.input.length));
    this.#handleRead(result, this.loop.input);
    if (!isPrefix || result < PREFIX_BYTES || !this.#wantsRead()) return;
    this.#isBulk = true;
    this.#read();
  }

  #readTls(tls: TlsSession): void {
    const { input } = this.loop;
    let length = 0;
    let result: number;
    let hasMore: boolean;
    do {
      result = tls.read(length);
      length += Math.max(0, result);
      hasMore = result > 0 && tls.hasPending();
    } while (hasMore && length + TLS_RECORD_BYTES <= readBytes(input.length));
    if (length > 0) this.#deliver(input, length);
    if (result <= 0 && (this.#wantsRead() || result < 0)) this.#handleRead(result, input);
    // No event may follow for what OpenSSL has already read, including the peer's close_notify.
    else if (hasMore) this.#readSoon();
  }

  /** Passes data to the receiver's destination inside the kernel. Returns false if an ordinary read is needed. */
  #splice(socket: TcpSocket): boolean {
    if (this.#spliceTarget(0) === null) return false;
    const { pipe, input } = this.loop;
    const result = pipe.fill(socket);
    // Urgent data also gives these results, until an ordinary read has skipped it.
    if (result === 0 || result === -EAGAIN) return false;
    const target = result < 0 ? null : this.#spliceTarget(result);
    const leftBytes = result < 0 ? 0 : pipe.empty(target?.socket ?? null);
    if (target === null) {
      if (!this.destroyed) this.#handleRead(result, input);
      return true;
    }
    this.#isBulk = result >= BATCH_READ_BYTES;
    this.#wasSpliced = true;
    if (leftBytes > 0) target.output.afterSplice(input.subarray(0, leftBytes));
    this.receiver?.spliced?.(result);
    return true;
  }

  #spliceTarget(length: number): NativeWire | null {
    const target = this.receiver?.spliceTarget?.(length);
    return target instanceof NativeWire && target.output.canSplice ? target : null;
  }

  #handleRead(result: number, buffer: Buffer): void {
    if (result > 0) {
      this.#isBulk = result >= BATCH_READ_BYTES;
      this.#wasSpliced = false;
      this.#deliver(buffer, result);
    } else if (result === 0 && this.output.failure !== 'aborted') {
      this.#peerEnded = true;
      this.emit('end');
      this.closeIfDone();
    } else if (result !== -EAGAIN) this.#close(true);
  }

  #deliver(buffer: Buffer, length: number): void {
    if (this.receiver === null) return this.emit('data', Buffer.from(buffer.subarray(0, length)));
    beginLoan(buffer);
    try {
      this.receiver.received(buffer, length);
    } finally {
      endLoan(buffer);
    }
  }

  #readSoon(): void {
    this.loop.defer(() => {
      if (this.#isPaused || this.destroyed || this.#setup !== null) return;
      const bytes = this.#unread;
      this.#unread = null;
      try {
        if (bytes !== null) this.#deliver(bytes, bytes.length);
        if (this.tls !== null && this.#wantsRead()) this.#readTls(this.tls);
      } catch (error) {
        // The bytes are lost, so the stream must not continue.
        this.crashed();
        throw error;
      }
      this.updateWatch();
    });
  }

  isPaused(): boolean {
    return this.#isPaused;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    if (this.destroyed) return;
    this.#isPaused = false;
    if (this.#unread !== null || this.tls?.hasPending() === true) this.#readSoon();
    this.updateWatch();
  }

  unshift(bytes: Buffer): void {
    this.#unread = this.#unread === null ? bytes : Buffer.concat([bytes, this.#unread]);
    if (!this.#isPaused) this.#readSoon();
  }

  // ---- writing ----

  get writableEnded(): boolean {
    return this.output.isEnded;
  }

  get writableLength(): number {
    return this.output.queuedBytes;
  }

  write(data: string | Uint8Array, encodingOrDone?: 'latin1' | (() => void)): boolean {
    if (typeof data === 'string') this.output.text(data);
    else this.output.parts([data]);
    if (typeof encodingOrDone === 'function') encodingOrDone();
    return this.output.queuedBytes === 0;
  }

  // ---- closing ----

  end(): void {
    this.output.end();
  }

  closeIfDone(): void {
    if (this.output.isShutDown && (this.#peerEnded || this.#destroysSoon)) this.#close(this.output.failure !== null);
  }

  destroySoon(): void {
    this.#destroysSoon = true;
    this.output.end();
    this.closeIfDone();
  }

  /** With TLS, no close_notify is sent, so that the peer can tell that the data is incomplete. */
  destroy(error?: Error): void {
    this.#close(error !== undefined);
  }

  resetAndDestroy(): void {
    this.socket?.resetOnClose();
    this.#close(true);
  }

  /** Lets the thread exit while this connection is open. */
  unref(): void {
    if (this.#keepsAlive) this.loop.countUsers(-1);
    this.#keepsAlive = false;
  }

  #close(hadError: boolean): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.output.discard();
    this.tls?.close();
    if (this.socket !== null) this.loop.close(this.socket);
    this.socket = this.tls = this.#setup = this.#unread = null;
    this.unref();
    this.loop.defer(() => {
      this.receiver = null;
      this.emit('close', hadError);
    });
  }
}
