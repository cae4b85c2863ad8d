/**
 * Assembles a header block from HEADERS and CONTINUATION frames. Its size and frame count are limited, because it is
 * not validated until it is complete (CVE-2024-27316 and related attacks).
 */
import { HEADER_BLOCK_RATIO, HEADER_BYTES_PER_FRAME } from './limits.ts';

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
  add(buffer: Buffer, start: number, end: number, maxListBytes: number): boolean {
    this.#parts.push(Buffer.concat([buffer.subarray(start, end)]));
    this.#bytes += end - start;
    return (
      this.#parts.length <= maxListBytes / HEADER_BYTES_PER_FRAME && this.#bytes <= maxListBytes * HEADER_BLOCK_RATIO
    );
  }

  close(): Buffer {
    this.streamId = 0;
    const block = Buffer.concat(this.#parts);
    this.#parts = [];
    return block;
  }
}
