/**
 * A socket that carries frames. It coalesces sends into one write, bounds the send queue and reports why it closed. It
 * knows nothing about handshakes or messages.
 */
import type { Socket } from 'node:net';
import { ByteWriter } from '../codec/bytes.ts';
import type { Clock } from '../driver/ports.ts';
import { FrameReader, writeFrame } from './framing.ts';
import { FRAME_HANDSHAKE_MAX_BYTES, LINGER_MS, WRITE_SLAB_BYTES } from './limits.ts';

/**
 * Why a connection closed. `peer-closed` and `reset`: the peer's kernel closed or reset it. `refused`: nothing listens
 * at the address. `silent`: it timed out. `protocol`: the peer sent invalid data. `local`: this node closed it.
 */
export type CloseCause = 'peer-closed' | 'reset' | 'refused' | 'unreachable' | 'silent' | 'protocol' | 'local';

export interface ConnectionHandlers {
  onFrame(type: number, payload: Buffer): void;
  onClosed(cause: CloseCause): void;
}

export class Connection {
  readonly socket: Socket;
  /** The handlers, which are replaced after the handshake. */
  handlers: ConnectionHandlers;
  /** Time at which data was last received. */
  lastReceivedMs: number;
  maxQueueBytes: number = FRAME_HANDSHAKE_MAX_BYTES;
  /** The secret that the peer proved in the handshake. */
  secret = '';
  readonly #reader = new FrameReader(FRAME_HANDSHAKE_MAX_BYTES);
  readonly #clock: Clock;
  #writer = new ByteWriter(512);
  #flushed = 0;
  #scheduled = false;
  #closed = false;
  #ended = false;

  constructor(socket: Socket, clock: Clock, handlers: ConnectionHandlers) {
    this.socket = socket;
    this.handlers = handlers;
    this.#clock = clock;
    this.lastReceivedMs = clock.nowMs();
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#received(chunk));
    socket.on('end', () => this.close('peer-closed'));
    socket.on('error', (error: NodeJS.ErrnoException) => this.close(causeOf(error)));
    socket.on('close', () => this.close('reset'));
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Raises the frame and queue limits once the peer is authenticated. */
  admit(maxFrameBytes: number, maxQueueBytes: number): void {
    this.#reader.maxBytes = maxFrameBytes;
    this.maxQueueBytes = maxQueueBytes;
  }

  /** Queues a frame. Drops it and returns false if the queue is full or the connection is closed. */
  send(type: number, write: (writer: ByteWriter) => void, sizeHintBytes = 0): boolean {
    if (this.#closed) return false;
    const waiting = this.socket.writableLength + this.#writer.length - this.#flushed;
    if (waiting > 0 && waiting + sizeHintBytes > this.maxQueueBytes) return false;
    writeFrame(this.#writer, type, write);
    if (!this.#scheduled) {
      this.#scheduled = true;
      queueMicrotask(() => this.flush());
    }
    return true;
  }

  flush(): void {
    this.#scheduled = false;
    const writer = this.#writer;
    if (this.#closed || writer.length === this.#flushed) return;
    this.socket.write(writer.buffer.subarray(this.#flushed, writer.length));
    this.#flushed = writer.length;
    // The socket still references the written part of the slab, so replace a nearly full slab instead of reusing it.
    if (writer.buffer.length - writer.length < WRITE_SLAB_BYTES / 4) {
      this.#writer = new ByteWriter(WRITE_SLAB_BYTES);
      this.#flushed = 0;
    }
  }

  /** Flushes, and resolves when the socket can accept more data. */
  async drained(): Promise<void> {
    this.flush();
    if (this.#closed || !this.socket.writableNeedDrain) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        this.socket.off('drain', done);
        this.socket.off('close', done);
        resolve();
      };
      this.socket.on('drain', done);
      this.socket.on('close', done);
    });
  }

  /** Flushes and closes gracefully. Destroys the socket if the peer has not closed its side within LINGER_MS. */
  end(): void {
    if (this.#closed) return;
    this.flush();
    this.#ended = true;
    this.#closed = true;
    this.socket.end();
    this.socket.resume();
    const linger = this.#clock.setTimer(this.#clock.nowMs() + LINGER_MS, () => this.socket.destroy());
    this.socket.once('close', () => linger.cancel());
    this.handlers.onClosed('local');
  }

  close(cause: CloseCause): void {
    if (this.#closed) {
      if (this.#ended) this.socket.destroy();
      return;
    }
    this.#closed = true;
    this.socket.destroy();
    this.handlers.onClosed(cause);
  }

  #received(chunk: Buffer): void {
    if (this.#closed) return;
    this.lastReceivedMs = this.#clock.nowMs();
    try {
      this.#reader.push(chunk, (type, payload) => {
        this.handlers.onFrame(type, payload);
        return !this.#closed;
      });
    } catch {
      // Any error while handling a frame is a protocol error and closes the connection.
      this.close('protocol');
    }
  }
}

function causeOf(error: NodeJS.ErrnoException): CloseCause {
  if (error.code === 'ECONNREFUSED') return 'refused';
  if (error.code === 'ECONNRESET' || error.code === 'EPIPE') return 'reset';
  return 'unreachable';
}
