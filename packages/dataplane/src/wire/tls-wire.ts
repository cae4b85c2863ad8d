/**
 * An established TLS connection whose data bypasses the socket's streams. The socket still handles EOF, closing and
 * errors.
 *
 * There is no `error` event. Errors emit `close` with `true`.
 */
import type { TLSSocket } from 'node:tls';
import { HandleWire } from './handle-wire.ts';
import { handleOf } from './native.ts';
import type { StreamHandle } from './native.ts';
import { TlsWrites } from './tls-writes.ts';
import type { Wire } from './wire.ts';

export class TlsWire extends HandleWire {
  writableEnded = false;
  readonly writes: TlsWrites;
  readonly #socket: TLSSocket;
  /** Passes the EOF that was just read on to the socket. */
  readonly #forwardEof: () => void;

  constructor(socket: TLSSocket, handle: StreamHandle) {
    const { onread } = handle;
    super(handle, true);
    this.#socket = socket;
    this.#forwardEof = () => onread.call(handle);
    this.writes = new TlsWrites(handle, this);
    socket.on('end', () => this.emit('end'));
    socket.on('error', () => {});
    socket.on('close', (hadError) => {
      this.emit('close', hadError);
      this.receiver = null;
    });
  }

  get destroyed(): boolean {
    return this.#socket.destroyed;
  }

  get remoteAddress(): string | undefined {
    return this.#socket.remoteAddress;
  }

  get remotePort(): number | undefined {
    return this.#socket.remotePort;
  }

  get localAddress(): string | undefined {
    return this.#socket.localAddress;
  }

  get localPort(): number | undefined {
    return this.#socket.localPort;
  }

  protected ended(): void {
    this.#forwardEof();
  }

  protected readFailed(code: number): void {
    this.destroy(new Error(`read failed with code ${code}`));
  }

  end(): void {
    if (this.destroyed || this.writableEnded) return;
    this.writableEnded = true;
    // Wait for pending writes, or the handle would shut down in the middle of one.
    this.writes.whenSent(() => this.#socket.end());
  }

  destroySoon(): void {
    if (this.destroyed) return;
    this.writableEnded = true;
    this.writes.whenSent(() => this.#socket.destroySoon());
  }

  destroy(error?: Error): void {
    this.#socket.destroy(error);
  }

  /** Closes without sending close_notify, which is the TLS equivalent of a reset. */
  resetAndDestroy(): void {
    this.#socket.destroy();
  }
}

/** Wraps a TLS socket after its handshake and before any read. Returns the socket itself if handles are unsupported. */
export function wireOf(socket: TLSSocket): Wire {
  const handle = handleOf(socket);
  return handle === null ? socket : new TlsWire(socket, handle);
}
