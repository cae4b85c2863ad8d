/** Splits a byte stream into HTTP/2 frames and enforces the maximum frame size. It does not interpret the frames. */
import { FRAME_MAX_BYTES } from './limits.ts';
import { FRAME, FRAME_HEADER_BYTES, STREAM_ID_MAX } from './protocol.ts';

export interface FrameSink {
  /** The payload is valid only during the call. Return false to stop reading. */
  frame(header: FrameHeader, buffer: Buffer, start: number, end: number): boolean;
  frameTooLarge(): void;
}

export interface FrameHeader {
  type: number;
  flags: number;
  streamId: number;
}

export class FrameReader {
  readonly #sink: FrameSink;
  readonly #header: FrameHeader = { type: 0, flags: 0, streamId: 0 };
  /** The start of an incomplete frame, bounded by the maximum frame size. */
  #rest: Buffer | null = null;

  constructor(sink: FrameSink) {
    this.#sink = sink;
  }

  /** The stream ID of a partly received HEADERS frame, or 0 if there is none. */
  get unfinishedHeaders(): number {
    const rest = this.#rest;
    const hasBegun = rest !== null && rest.length >= FRAME_HEADER_BYTES && rest[3] === FRAME.headers;
    return hasBegun ? rest.readUInt32BE(5) & STREAM_ID_MAX : 0;
  }

  read(chunk: Buffer): void {
    const rest = this.#rest;
    this.#rest = null;
    const buffer = rest === null ? chunk : Buffer.concat([rest, chunk]);
    let at = 0;
    while (buffer.length - at >= FRAME_HEADER_BYTES) {
      const length = buffer.readUIntBE(at, 3);
      if (length > FRAME_MAX_BYTES) {
        this.#sink.frameTooLarge();
        return;
      }
      const start = at + FRAME_HEADER_BYTES;
      if (buffer.length - start < length) break;
      const header = this.#header;
      header.type = buffer[at + 3] as number;
      header.flags = buffer[at + 4] as number;
      header.streamId = buffer.readUInt32BE(at + 5) & STREAM_ID_MAX;
      at = start + length;
      if (!this.#sink.frame(header, buffer, start, at)) return;
    }
    // Copy the remainder, so that a few bytes do not retain the whole read buffer.
    if (at < buffer.length) this.#rest = Buffer.from(buffer.subarray(at));
  }
}
