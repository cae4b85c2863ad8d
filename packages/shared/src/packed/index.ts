/**
 * Pure MessagePack encoding for stored data and messages between nodes.
 *
 * A value round-trips exactly as it would through JSON. If msgpackr cannot guarantee that, `pack` returns null and the
 * caller writes JSON, which has a different first byte. Only standard maps, arrays, strings, numbers, booleans and nil
 * are supported: records, shared structures and extensions depend on external state that a restart could lose.
 */
import { Packr, Unpackr } from 'msgpackr/pack';
import { isJsonLike } from './json-like.ts';
import { Scan } from './scan.ts';

/**
 * Packed values up to this size share a write buffer of BUFFER_BYTES, and are copied to a scratch buffer for reading.
 */
const SMALL_MAX_BYTES = 4_096;
const BUFFER_BYTES = 16_384;
/** Values nested more deeply are encoded as JSON. */
const PACKED_DEPTH_MAX_COUNT = 64;

const OPTIONS = { useRecords: false, mapsAsObjects: true, int64AsType: 'number' } as const;
const packr = new Packr({ ...OPTIONS, variableMapSize: true, useToJSON: false });
const unpackr = new Unpackr(OPTIONS);
const scratch = Buffer.allocUnsafeSlow(SMALL_MAX_BYTES);

export type Unpacked =
  | { readonly ok: true; readonly value: unknown }
  /**
   * `fault` completes a sentence about the data, such as "is cut short". The state machine stores it, so do not reword
   * it.
   */
  | { readonly ok: false; readonly error: string };

/** Whether the bytes start with a MessagePack map or array. JSON never starts with these bytes. */
export function isPacked(bytes: Uint8Array): boolean {
  const first = bytes[0] ?? 0;
  return (first >= 0x80 && first < 0xa0) || (first >= 0xdc && first <= 0xdf);
}

/** Encodes a map or array, or returns null if only JSON can represent it exactly. Small results share one buffer. */
export function pack(value: object): Uint8Array | null {
  let plain: unknown = value;
  if (!isJsonLike(plain, PACKED_DEPTH_MAX_COUNT)) {
    // Normalize undefined fields, dates and similar values through JSON. Lone surrogates remain.
    plain = JSON.parse(JSON.stringify(value));
    if (!isJsonLike(plain, PACKED_DEPTH_MAX_COUNT)) return null;
  }
  const bytes = packr.pack(plain);
  if (bytes.length <= SMALL_MAX_BYTES) return bytes;
  // msgpackr's buffer has grown to several times this size. Replace it, or the next small result would keep it alive.
  packr.useBuffer(Buffer.allocUnsafeSlow(BUFFER_BYTES));
  return Uint8Array.from(bytes);
}

/**
 * Returns the decoded value or an error for any input, deterministically and without throwing. `depthMaxCount` limits
 * nesting.
 */
export function unpack(bytes: Uint8Array, depthMaxCount: number): Unpacked {
  if (!isPacked(bytes)) return { ok: false, error: 'is neither a packed map nor a packed array' };
  const scan = new Scan(bytes);
  const error = scan.run(depthMaxCount);
  if (error !== null) return { ok: false, error };
  const value = read(bytes);
  // Duplicate keys collapse during decoding, so the field counts would differ.
  return countFields(value) === scan.fields ? { ok: true, value } : { ok: false, error: 'has a key twice' };
}

/** Decodes bytes that have passed the scan. */
function read(bytes: Uint8Array): unknown {
  if (bytes.length > SMALL_MAX_BYTES) {
    // Use a new view, because msgpackr adds a property to the buffer that it is given.
    return unpackr.unpack(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
  }
  scratch.set(bytes);
  return unpackr.unpack(scratch, bytes.length);
}

function countFields(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  let count = 0;
  if (Array.isArray(value)) {
    for (const item of value) if (typeof item === 'object') count += countFields(item);
    return count;
  }
  for (const key in value) {
    count += 1;
    const field = (value as Readonly<Record<string, unknown>>)[key];
    if (typeof field === 'object') count += countFields(field);
  }
  return count;
}
