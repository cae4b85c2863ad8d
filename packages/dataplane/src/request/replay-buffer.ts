/** Buffers a request body until a backend connection is ready, and keeps small bodies for retries. */
import type { MessageWriter } from '../http1/message-writer.ts';
import { REPLAY_MAX_BYTES } from '../limits.ts';
import type { UpstreamHandle } from '../upstream/user.ts';

export class ReplayBuffer {
  #parts: (string | Buffer)[] = [];
  #bytes = 0;
  #overflowed = false;

  /** True if everything sent so far is still buffered, so that the request can be retried. */
  get isComplete(): boolean {
    return !this.#overflowed;
  }

  reset(): void {
    if (this.#bytes > 0) this.#parts = [];
    this.#bytes = 0;
    this.#overflowed = false;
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
    const fits = this.#bytes + end - start <= REPLAY_MAX_BYTES;
    if (fits || connection.awaitsDelivery()) this.#hold(Buffer.from(buffer.subarray(start, end)));
    else this.#overflow();
    return fits || this.#overflowed;
  }

  forwardText(text: string, connection: UpstreamHandle | null): void {
    if (connection === null || connection.isConnecting) return this.#hold(text);
    connection.out.text(text);
    if (!this.#overflowed) this.#hold(text);
  }

  writeTo(out: MessageWriter): void {
    for (const part of this.#parts) {
      if (typeof part === 'string') out.text(part);
      else out.bytes(part, 0, part.length);
    }
    if (this.#bytes > REPLAY_MAX_BYTES) this.#overflow();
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

  #hold(part: string | Buffer): void {
    this.#parts.push(part);
    this.#bytes += part.length;
  }

  #overflow(): void {
    this.#overflowed = true;
    this.#parts = [];
    this.#bytes = 0;
  }
}
