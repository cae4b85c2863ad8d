/**
 * Writes directly to a libuv handle. The kernel nearly always accepts all data at once, so nothing needs tracking.
 * Otherwise libuv queues the rest, and the connection's owner gets `drain` when it has been sent.
 */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { handleOf } from './native.ts';
import type { PendingWrite, StreamHandle, WriteOutcome } from './native.ts';

/**
 * Writes that bypass Node.js streams. Each returns true if it has completed. Otherwise `drain` follows, unless the
 * connection is lost.
 */
export interface DirectWrites {
  /** Bytes that the kernel has not accepted yet. */
  readonly queuedBytes: number;
  text(latin1: string): boolean;
  /** `done` is called when the buffer may be reused. It is not called if the connection is lost. */
  bytes(bytes: Uint8Array, done: (() => void) | null): boolean;
  /** Writes several parts in one system call. `done` works as in {@link bytes}. */
  parts(parts: readonly (string | Uint8Array)[], done: (() => void) | null): boolean;
}

export interface WritesOwner {
  readonly destroyed: boolean;
  /** Emitted when the kernel has accepted all queued data. */
  emit(event: 'drain'): unknown;
  destroy(error: Error): unknown;
}

export class HandleWrites implements DirectWrites {
  readonly #handle: StreamHandle;
  readonly #owner: WritesOwner;
  readonly #failed: ((error: Error) => void) | null;
  #pendingCount = 0;

  /** If `failed` is set, a write error calls it instead of destroying the owner, which may still have data to read. */
  constructor(handle: StreamHandle, owner: WritesOwner, failed: ((error: Error) => void) | null = null) {
    this.#handle = handle;
    this.#owner = owner;
    this.#failed = failed;
  }

  get queuedBytes(): number {
    return this.#pendingCount === 0 ? 0 : this.#handle.writeQueueSize;
  }

  text(latin1: string): boolean {
    return this.#handleOutcome(this.#handle.writeLatin1String(null, latin1), null, null);
  }

  bytes(bytes: Uint8Array, done: (() => void) | null): boolean {
    return this.#handleOutcome(this.#handle.writeBuffer(null, bytes), bytes, done);
  }

  parts(parts: readonly (string | Uint8Array)[], done: (() => void) | null): boolean {
    const chunks = chunksOf(parts);
    return this.#handleOutcome(this.#handle.writev(null, chunks, false), chunks, done);
  }

  #handleOutcome(outcome: WriteOutcome, retained: unknown, done: (() => void) | null): boolean {
    if (outcome === 0) {
      done?.();
      return true;
    }
    if (typeof outcome === 'number') this.#fail(outcome);
    else this.#trackPending(outcome, retained, done);
    return false;
  }

  #trackPending(write: PendingWrite, retained: unknown, done: (() => void) | null): void {
    this.#pendingCount++;
    write.buffer = retained;
    write.oncomplete = (status) => {
      this.#pendingCount--;
      if (status < 0) {
        this.#fail(status);
        return;
      }
      done?.();
      if (this.#pendingCount === 0 && !this.#owner.destroyed) this.#owner.emit('drain');
    };
    const { writeStatus } = write;
    if (writeStatus !== null) write.oncomplete(writeStatus);
  }

  #fail(status: number): void {
    if (this.#owner.destroyed) return;
    const error = new Error(`write failed with code ${status}`);
    if (this.#failed === null) this.#owner.destroy(error);
    else this.#failed(error);
  }
}

/** Converts parts to the alternating data and encoding entries that `writev` expects. */
export function chunksOf(parts: readonly (string | Uint8Array)[]): (string | Uint8Array)[] {
  const chunks: (string | Uint8Array)[] = [];
  for (const part of parts) chunks.push(part, typeof part === 'string' ? 'latin1' : 'buffer');
  return chunks;
}

/** Returns direct writes for a connected, still unused socket, or null if it uses TLS or its handle is unsupported. */
export function writesOf(socket: Socket, failed: ((error: Error) => void) | null = null): HandleWrites | null {
  const handle = handleOf(socket);
  return handle === null || socket instanceof TLSSocket ? null : new HandleWrites(handle, socket, failed);
}
