/**
 * Assembles a header block from HEADERS and CONTINUATION frames. Its size and frame count are limited, because it is
 * not validated until it is complete (CVE-2024-27316 and related attacks).
 */
import { CONTINUATIONS_MAX_COUNT, HEADER_BLOCK_MAX_BYTES } from './limits.ts';

export class HeaderBlock {
  /** The stream whose header block is incomplete, or 0 if there is none. */
  streamId = 0;
  endStream = false;
  #parts: Buffer[] = [];
  #bytes = 0;

  open(streamId: number, endStream: boolean): void {
    this.streamId = streamId;
    this.endStream = endStream;
    this.#parts = [];
    this.#bytes = 0;
  }

  /** Appends a fragment. Returns false if the block exceeds its limits. */
  add(buffer: Buffer, start: number, end: number): boolean {
    this.#parts.push(Buffer.concat([buffer.subarray(start, end)]));
    this.#bytes += end - start;
    return this.#parts.length <= CONTINUATIONS_MAX_COUNT && this.#bytes <= HEADER_BLOCK_MAX_BYTES;
  }

  close(): Buffer {
    this.streamId = 0;
    const block = Buffer.concat(this.#parts);
    this.#parts = [];
    return block;
  }
}
