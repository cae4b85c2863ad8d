/**
 * Frames have the big-endian layout `u32 length | u8 version | u8 type | u32 crc | payload`. `length` counts the bytes
 * after it.
 *
 * The CRC detects faulty memory and middleboxes, not attacks. Peers are authenticated only in the handshake, so use
 * mutual TLS to protect against tampering.
 */
import { crc32 } from 'node:zlib';
import { FormatError } from '../codec/bytes.ts';
import type { ByteWriter } from '../codec/bytes.ts';

const PROTOCOL_VERSION = 1;

const LENGTH_BYTES = 4;
const HEAD_BYTES = 6;

/** Frame types of the transport itself. Tags below 32 are Raft messages. */
export const FrameType = {
  hello: 33,
  challenge: 34,
  auth: 35,
  ready: 36,
  refuse: 37,
  ping: 40,
  pong: 41,
  formation: 42,
  snapshotBegin: 48,
  snapshotResume: 49,
  snapshotChunk: 50,
  snapshotEnd: 51,
  snapshotDone: 52,
} as const;

export const MESSAGE_TAG_MAX = 31;

/** Appends one frame and returns the size of its payload. */
export function writeFrame(writer: ByteWriter, type: number, write: (writer: ByteWriter) => void): number {
  const at = writer.reserve(LENGTH_BYTES + HEAD_BYTES);
  const body = at + LENGTH_BYTES + HEAD_BYTES;
  write(writer);
  writer.setU32(at, HEAD_BYTES + writer.length - body);
  writer.buffer[at + 4] = PROTOCOL_VERSION;
  writer.buffer[at + 5] = type;
  writer.setU32(at + 6, crc32(writer.buffer.subarray(body, writer.length), type));
  return writer.length - body;
}

/** Splits a byte stream into frames. Payloads alias the input chunks, unless a frame spans several chunks. */
export class FrameReader {
  /** Maximum payload size. Raised once the peer is authenticated. */
  maxBytes: number;
  #chunks: Buffer[] = [];
  #bufferedBytes = 0;
  /** Number of bytes to buffer before parsing is attempted again. */
  #needed = LENGTH_BYTES + HEAD_BYTES;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  /** Calls `onFrame` for each complete frame, until it returns false. Throws FormatError on an invalid frame. */
  push(chunk: Buffer, onFrame: (type: number, payload: Buffer) => boolean): void {
    this.#chunks.push(chunk);
    this.#bufferedBytes += chunk.length;
    if (this.#bufferedBytes < this.#needed) return;
    const bytes = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks, this.#bufferedBytes);
    let at = 0;
    this.#needed = LENGTH_BYTES + HEAD_BYTES;
    while (bytes.length - at >= LENGTH_BYTES + HEAD_BYTES) {
      const length = bytes.readUInt32BE(at);
      if (length < HEAD_BYTES || length - HEAD_BYTES > this.maxBytes) throw new FormatError(`frame of ${length} bytes`);
      if (bytes.length - at < LENGTH_BYTES + length) {
        this.#needed = LENGTH_BYTES + length;
        break;
      }
      const version = bytes[at + 4] as number;
      const type = bytes[at + 5] as number;
      const payload = bytes.subarray(at + LENGTH_BYTES + HEAD_BYTES, at + LENGTH_BYTES + length);
      if (version !== PROTOCOL_VERSION) throw new FormatError(`frame of version ${version}`);
      if (crc32(payload, type) !== bytes.readUInt32BE(at + 6)) throw new FormatError('checksum of a frame differs');
      at += LENGTH_BYTES + length;
      if (!onFrame(type, payload)) {
        this.#chunks = [];
        this.#bufferedBytes = 0;
        return;
      }
    }
    const rest = bytes.subarray(at);
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#bufferedBytes = rest.length;
  }
}
