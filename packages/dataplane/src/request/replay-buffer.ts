/** Buffers a request body until a backend connection is ready, and keeps small bodies for retries. */
import { REPLAY_MAX_BYTES } from '../limits.ts';
import type { UpstreamHandle } from '../upstream/user.ts';

/**
 * A larger body is kept while an HTTP/2 backend may refuse it. The backend's stream window normally bounds the copy.
 * These limits, per request and per thread, are for backends with very large windows.
 */
const REFUSABLE_MAX_BYTES = 8 * 1_048_576;
const REFUSABLE_TOTAL_MAX_BYTES = 64 * 1_048_576;
let refusableTotalBytes = 0;

export class ReplayBuffer {
  #parts: (string | Buffer)[] = [];
  #bytes = 0;
  #overflowed = false;
  /** This buffer's share of `refusableTotalBytes`. */
  #refusableBytes = 0;

  /** True if everything sent so far is still buffered, so that the request can be retried. */
  get isComplete(): boolean {
    return !this.#overflowed;
  }

  reset(): void {
    if (this.#bytes > 0) this.#parts = [];
    this.#bytes = 0;
    this.#overflowed = false;
    refusableTotalBytes -= this.#refusableBytes;
    this.#refusableBytes = 0;
  }

  /** Frees a body that was kept only in case the backend refused it. */
  accepted(): void {
    if (this.#refusableBytes > 0) this.#overflow();
  }

  /**
   * Sends body bytes and keeps a copy, until the copy is too large. Returns false if the client must pause: there is no connection yet,
   * or the copy is too large while the connection may still turn out to be closed.
   */
  forward(buffer: Buffer, start: number, end: number, connection: UpstreamHandle | null): boolean {
    if (connection === null || connection.isConnecting) {
      this.#hold(Buffer.from(buffer.subarray(start, end)));
      return false;
    }
    connection.out.copy(buffer, start, end);
    if (this.#overflowed) return true;
    const fits = this.#reserve(this.#bytes + end - start, connection);
    if (fits || connection.awaitsDelivery()) this.#hold(Buffer.from(buffer.subarray(start, end)));
    else this.#overflow();
    return fits || this.#overflowed;
  }

  forwardText(text: string, connection: UpstreamHandle | null): void {
    if (connection === null || connection.isConnecting) return this.#hold(text);
    connection.out.text(text);
    if (!this.#overflowed) this.#hold(text);
  }

  writeTo(connection: UpstreamHandle): void {
    const { out } = connection;
    for (const part of this.#parts) {
      if (typeof part === 'string') out.text(part);
      else out.bytes(part, 0, part.length);
    }
    if (!this.#reserve(this.#bytes, connection)) this.#overflow();
  }

  /** Removes and returns everything that it holds. */
  take(): Buffer[] {
    const parts = this.#parts.map((part) => (typeof part === 'string' ? Buffer.from(part, 'latin1') : part));
    this.reset();
    return parts;
  }

  /** Returns the buffered body, without its trailers. */
  held(): Buffer[] {
    return this.#parts.filter((part) => typeof part !== 'string');
  }

  /** Returns true if a copy of `bytes` in total may be kept. */
  #reserve(bytes: number, connection: UpstreamHandle): boolean {
    if (bytes <= REPLAY_MAX_BYTES) return true;
    if (connection.mayBeRefused !== true || bytes > REFUSABLE_MAX_BYTES) return false;
    const totalBytes = refusableTotalBytes - this.#refusableBytes + bytes;
    if (totalBytes > REFUSABLE_TOTAL_MAX_BYTES) return false;
    refusableTotalBytes = totalBytes;
    this.#refusableBytes = bytes;
    return true;
  }

  #hold(part: string | Buffer): void {
    this.#parts.push(part);
    this.#bytes += part.length;
  }

  #overflow(): void {
    this.reset();
    this.#overflowed = true;
  }
}
