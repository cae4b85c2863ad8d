/**
 * Base class for connections that use a libuv handle directly, without Node.js streams or a buffer allocation per read.
 *
 * `tcp-wire.ts` and `tls-wire.ts` implement writing and closing.
 */
import { EventEmitter } from 'node:events';
import type { DirectWrites } from './handle-writes.ts';
import { END_OF_STREAM, native } from './native.ts';
import type { Native, StreamHandle } from './native.ts';

/** The read buffer shared by all of these connections. */
const READ_BUFFER = Buffer.allocUnsafeSlow(65_536);
/** The property that links a handle to its wire. */
const WIRE = Symbol('wire');

type OwnHandle = StreamHandle & { [WIRE]?: HandleWire };

export interface Receiver {
  /** Receives incoming data. `buffer` is valid only during the call, so copy any data that is needed later. */
  received(buffer: Buffer, length: number): void;
}

export abstract class HandleWire extends EventEmitter {
  /** If null, data is copied and emitted as `data` events. */
  receiver: Receiver | null = null;
  abstract readonly destroyed: boolean;
  abstract readonly writableEnded: boolean;
  abstract readonly writes: DirectWrites;
  readonly #handle: StreamHandle;
  #isReading: boolean;
  #isPaused = false;
  /** Bytes put back by `unshift`. */
  #unread: Buffer | null = null;
  #peerEnded = false;

  /** Takes over the handle's read callback. `isReading` is true if the handle has already started reading. */
  constructor(handle: StreamHandle, isReading: boolean) {
    super();
    this.#handle = handle;
    this.#isReading = isReading;
    (handle as OwnHandle)[WIRE] = this;
    handle.onread = onRead;
    handle.useUserBuffer(READ_BUFFER);
  }

  /** Called when the peer has closed its sending side. */
  protected abstract ended(): void;

  /** Called with the libuv error code when a read fails. */
  protected abstract readFailed(code: number): void;

  protected get peerEnded(): boolean {
    return this.#peerEnded;
  }

  get writableLength(): number {
    return this.writes.queuedBytes;
  }

  write(data: string | Uint8Array, encodingOrDone?: 'latin1' | (() => void)): boolean {
    if (this.destroyed || this.writableEnded) return false;
    if (typeof data === 'string') return this.writes.text(data);
    return this.writes.bytes(data, typeof encodingOrDone === 'function' ? encodingOrDone : null);
  }

  isPaused(): boolean {
    return this.#isPaused;
  }

  pause(): void {
    this.#isPaused = true;
    if (!this.#isReading || this.destroyed) return;
    this.#isReading = false;
    this.#handle.readStop();
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#unread === null) this.startReading();
    else process.nextTick(() => this.#readAgain());
  }

  unshift(bytes: Buffer): void {
    this.#unread = this.#unread === null ? bytes : Buffer.concat([bytes, this.#unread]);
    if (!this.#isPaused) process.nextTick(() => this.#readAgain());
  }

  #readAgain(): void {
    const bytes = this.#unread;
    if (this.#isPaused || this.destroyed) return;
    this.#unread = null;
    if (bytes !== null) this.#deliver(bytes, bytes.length);
    if (!this.#isPaused) this.startReading();
  }

  protected startReading(): void {
    if (this.#isReading || this.#peerEnded || this.destroyed) return;
    this.#isReading = true;
    const code = this.#handle.readStart();
    if (code !== 0) this.readFailed(code);
  }

  #deliver(buffer: Buffer, length: number): void {
    if (this.receiver === null) this.emit('data', Buffer.from(buffer.subarray(0, length)));
    else this.receiver.received(buffer, length);
  }

  /** Handles a read. `count` is the number of bytes in the shared buffer, or a negative libuv code. */
  read(count: number): void {
    if (this.destroyed || count === 0) return;
    if (count > 0) {
      this.#deliver(READ_BUFFER, count);
      return;
    }
    if (count !== END_OF_STREAM) {
      this.readFailed(count);
      return;
    }
    this.#isReading = false;
    this.#peerEnded = true;
    this.ended();
  }
}

function onRead(this: OwnHandle): void {
  this[WIRE]?.read((native as Native).lastRead());
}
