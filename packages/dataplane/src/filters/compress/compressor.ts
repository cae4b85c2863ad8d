/**
 * Compresses one response body.
 *
 * A small body that arrives at once takes one synchronous call, which costs about half as much as the thread pool. Any
 * other body is streamed through the pool and flushed after each write. What arrives during a write forms the next one,
 * so a fast source is compressed in large blocks, and a slow one is not delayed.
 */
import { Duplex, type Transform } from 'node:stream';
import type { Capacity } from './capacity.ts';
import type { Codec } from './codecs.ts';

/** How long the beginning of a body waits for the end, which often comes with the next packet. */
const HOLD_MS = 2;

type Callback = (error?: Error | null) => void;

export class Compressor extends Duplex {
  readonly #codec: Codec;
  readonly #capacity: Capacity;
  #held: Buffer[] = [];
  #heldBytes = 0;
  #holdTimer: NodeJS.Timeout | undefined;
  #isStreaming = false;
  /** `readableLength` cannot tell this: during `_read`, it still includes the bytes that are being read. */
  #hasRoom = true;
  #stream: Transform | null = null;
  #job: (() => void) | null = null;
  /** Continues the write or the end that is waiting for the current job, or for the client. */
  #next: (() => void) | null = null;

  constructor(codec: Codec, capacity: Capacity) {
    super();
    this.#codec = codec;
    this.#capacity = capacity;
    capacity.compressorCount++;
  }

  /** True while input has not come out yet. */
  get isWorking(): boolean {
    return this.#heldBytes > 0 || this.#job !== null;
  }

  override _writev(chunks: { chunk: Buffer }[], callback: Callback): void {
    for (const { chunk } of chunks) {
      this.#held.push(chunk);
      this.#heldBytes += chunk.length;
    }
    if (!this.#isStreaming && this.#heldBytes <= this.#codec.syncMaxBytes) {
      this.#holdTimer ??= setTimeout(() => this.#writeHeld(), HOLD_MS);
      return callback();
    }
    this.#whenReady(() => {
      this.#writeHeld();
      this.#whenReady(callback);
    });
  }

  override _final(callback: Callback): void {
    if (this.#isStreaming) return this.#whenReady(() => this.#finishStream(callback));
    clearTimeout(this.#holdTimer);
    this.push(this.#codec.compress(this.#takeHeld()));
    this.push(null);
    callback();
  }

  override _read(): void {
    this.#hasRoom = true;
    if (this.#job === null) this.#continue();
  }

  override _destroy(error: Error | null, callback: Callback): void {
    clearTimeout(this.#holdTimer);
    this.#next = null;
    this.#stream?.destroy();
    this.#releaseJob();
    this.#capacity.compressorCount--;
    callback(error);
  }

  #writeHeld(): void {
    clearTimeout(this.#holdTimer);
    this.#isStreaming = true;
    const input = this.#takeHeld();
    this.#submit((stream) =>
      stream.write(input, () => {
        this.#releaseJob();
        if (this.#hasRoom) this.#continue();
      }),
    );
  }

  #finishStream(callback: Callback): void {
    this.#submit((stream) =>
      stream.end().once('end', () => {
        this.#releaseJob();
        this.push(null);
        callback();
      }),
    );
  }

  #submit(work: (stream: Transform) => void): void {
    this.#job = () => {
      // A timer or another response's job can be the caller, and neither must get this response's error.
      try {
        work((this.#stream ??= this.#createStream()));
      } catch (error) {
        this.destroy(error as Error);
      }
    };
    this.#capacity.submit(this.#job);
  }

  /** The stream is never paused, so that a slow client cannot keep a job running. */
  #createStream(): Transform {
    return this.#codec
      .createStream()
      .on('data', (chunk: Buffer) => (this.#hasRoom = this.push(chunk)))
      .on('error', (error) => this.destroy(error));
  }

  #releaseJob(): void {
    const job = this.#job;
    this.#job = null;
    if (job !== null) this.#capacity.release(job);
  }

  #whenReady(next: () => void): void {
    if (this.#job === null && this.#hasRoom) next();
    else this.#next = next;
  }

  #continue(): void {
    const next = this.#next;
    this.#next = null;
    next?.();
  }

  #takeHeld(): Buffer {
    const held = this.#held;
    this.#held = [];
    this.#heldBytes = 0;
    return held.length === 1 ? (held[0] as Buffer) : Buffer.concat(held);
  }
}
