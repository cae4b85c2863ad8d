/**
 * Encodes snapshot rows as MessagePack `[key, value]` arrays, each prefixed with a 32-bit big-endian length. A row that
 * MessagePack cannot represent exactly is written as JSON, which is recognized by its first byte.
 */
import { isPacked, pack, unpack } from '@flotilla/shared/packed';
import { SNAPSHOT_CHUNK_BYTES, SNAPSHOT_ROW_DEPTH_MAX_COUNT, SNAPSHOT_ROW_MAX_BYTES } from '../state/limits.ts';
import { rowText } from '../state/table.ts';

const LENGTH_BYTES = 4;

/** Packs rows into slices of at most `SNAPSHOT_CHUNK_BYTES`. A larger row gets its own slice. */
export class RowWriter {
  #slice = Buffer.allocUnsafe(SNAPSHOT_CHUNK_BYTES);
  #used = 0;

  /** Appends a row. Returns the previous slice if the row did not fit into it, otherwise null. */
  add(key: string, value: unknown): Uint8Array | null {
    const row = pack([key, value]) ?? Buffer.from(rowText(key, value));
    const needed = LENGTH_BYTES + row.length;
    const full = this.#used + needed > this.#slice.length ? this.rest(Math.max(needed, SNAPSHOT_CHUNK_BYTES)) : null;
    this.#slice.writeUInt32BE(row.length, this.#used);
    this.#slice.set(row, this.#used + LENGTH_BYTES);
    this.#used += needed;
    return full;
  }

  /** Returns the buffered rows, or null if there are none, and starts a new slice of `nextBytes`. */
  rest(nextBytes = 0): Uint8Array | null {
    const rest = this.#used === 0 ? null : this.#slice.subarray(0, this.#used);
    this.#slice = Buffer.allocUnsafe(nextBytes);
    this.#used = 0;
    return rest;
  }
}

/** Splits a byte stream into rows. */
export class RowReader {
  /** The number of rows still expected. */
  left = 0;
  #parts: Uint8Array[] = [];
  #held = 0;
  /** The number of bytes that must be buffered before parsing can continue. */
  #needed = LENGTH_BYTES;

  /** Calls `take` for each complete row. Returns any bytes that follow the last expected row. */
  push(chunk: Uint8Array, take: (row: unknown) => void): Uint8Array {
    this.#parts.push(chunk);
    this.#held += chunk.length;
    if (this.#held < this.#needed) return chunk.subarray(chunk.length);
    const bytes = Buffer.concat(this.#parts, this.#held);
    let at = 0;
    this.#needed = LENGTH_BYTES;
    while (this.left > 0 && bytes.length - at >= LENGTH_BYTES) {
      const length = bytes.readUInt32BE(at);
      if (length > SNAPSHOT_ROW_MAX_BYTES) throw new Error('snapshot: a row exceeds the size limit');
      const end = at + LENGTH_BYTES + length;
      if (end > bytes.length) {
        this.#needed = end - at;
        break;
      }
      take(parse(bytes.subarray(at + LENGTH_BYTES, end)));
      this.left--;
      at = end;
    }
    const rest = bytes.subarray(at);
    this.#parts = this.left > 0 && rest.length > 0 ? [rest] : [];
    this.#held = this.left > 0 ? rest.length : 0;
    return this.left > 0 ? rest.subarray(rest.length) : rest;
  }
}

function parse(bytes: Uint8Array): unknown {
  if (!isPacked(bytes)) return parseLine(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  const unpacked = unpack(bytes, SNAPSHOT_ROW_DEPTH_MAX_COUNT);
  if (!unpacked.ok) throw new Error(`snapshot: a row ${unpacked.error}`);
  return unpacked.value;
}

export function parseLine(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    throw new Error('snapshot: a line is not valid JSON');
  }
}
