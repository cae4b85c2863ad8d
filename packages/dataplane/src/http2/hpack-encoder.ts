/**
 * The HPACK encoder (RFC 7541). Fields that tend to repeat are added to the dynamic table, fields that change with
 * every message are not, and credentials are marked as never indexed. Fields are read as bytes, so that those of a
 * parsed head need no strings.
 */
import { HEAD_CEILING_BYTES } from '../limits.ts';
import { copyBytes } from './copy-bytes.ts';
import { DynamicTable, ENTRY_OVERHEAD_BYTES, STATIC_COUNT, STATIC_NAMES, STATIC_VALUES } from './hpack-table.ts';
import { HEADER_TABLE_BYTES } from './limits.ts';
import type { HeadLines } from './message-fields.ts';

/** Fields whose values change between messages, so that indexing them would not help. */
const VOLATILE = new Set([
  ':path',
  'content-length',
  'etag',
  'x-request-id',
  'x-forwarded-for',
  'traceparent',
  'grpc-timeout',
  'last-modified',
  'location',
  'if-none-match',
  'sec-websocket-key',
]);
const SECRET = new Set(['authorization', 'proxy-authorization', 'set-cookie', 'cookie']);
/** Longer values are not indexed, because they would evict useful entries. */
const INDEXED_MAX_BYTES = 512;

/** The most entries that a dynamic table can have. */
const ENTRIES_MAX_COUNT = HEADER_TABLE_BYTES / ENTRY_OVERHEAD_BYTES;
/** How many entries with the same tag are compared with a field. This bounds the work that similar fields can cause. */
const COMPARED_MAX_COUNT = 4;
const LOWER = Uint8Array.from({ length: 256 }, (_, code) => (code >= 0x41 && code <= 0x5a ? code | 0x20 : code));

interface KnownName {
  readonly name: Uint8Array;
  /** The first index in the static table, or 0. */
  readonly index: number;
  /** The values in the static table, from `index` on. */
  readonly values: readonly string[];
  readonly isVolatile: boolean;
  readonly isSecret: boolean;
}

function knownName(name: string): KnownName {
  return {
    name: Uint8Array.from(name, (character) => character.charCodeAt(0)),
    index: STATIC_NAMES.indexOf(name) + 1,
    values: STATIC_VALUES.filter((value, at) => value !== '' && STATIC_NAMES[at] === name),
    isVolatile: VOLATILE.has(name),
    isSecret: SECRET.has(name),
  };
}

const OTHER_NAME = knownName('');
const KNOWN_NAMES = [...new Set([...STATIC_NAMES, ...VOLATILE, ...SECRET])].map(knownName);
const KNOWN_BY_LENGTH = Array.from({ length: 32 }, (_, length) =>
  KNOWN_NAMES.filter(({ name }) => name.length === length),
);
/** Holds a field that was given as strings. No field is larger than the head that it came from. */
const staging = Buffer.allocUnsafeSlow(HEAD_CEILING_BYTES);

/** The field that is being encoded. Its name may contain upper-case letters. */
class Field {
  bytes: Uint8Array = staging;
  nameStart = 0;
  nameEnd = 0;
  valueStart = 0;
  valueEnd = 0;

  stage(name: string, value: string): void {
    this.bytes = staging;
    this.nameStart = 0;
    this.nameEnd = this.valueStart = name.length;
    this.valueEnd = name.length + value.length;
    for (let at = 0; at < name.length; at++) staging[at] = name.charCodeAt(at);
    for (let at = 0; at < value.length; at++) staging[name.length + at] = value.charCodeAt(at);
  }

  /** A number that equal fields share, and different ones rarely do. */
  get tag(): number {
    const { bytes, nameStart, nameEnd, valueStart, valueEnd } = this;
    const last = valueEnd > valueStart ? (bytes[valueEnd - 1] as number) : 0;
    return ((valueEnd - valueStart) << 16) ^ ((nameEnd - nameStart) << 8) ^ last;
  }

  get knownName(): KnownName {
    const { bytes, nameStart } = this;
    const length = this.nameEnd - nameStart;
    if (length >= KNOWN_BY_LENGTH.length) return OTHER_NAME;
    for (const known of KNOWN_BY_LENGTH[length] as KnownName[]) {
      let at = length - 1;
      while (at >= 0 && LOWER[bytes[nameStart + at] as number] === known.name[at]) at--;
      if (at < 0) return known;
    }
    return OTHER_NAME;
  }

  equals(start: number, end: number, text: string): boolean {
    if (end - start !== text.length) return false;
    const { bytes } = this;
    for (let at = text.length - 1; at >= 0; at--) if (bytes[start + at] !== text.charCodeAt(at)) return false;
    return true;
  }

  text(start: number, end: number): string {
    const { buffer, byteOffset } = this.bytes;
    return Buffer.from(buffer, byteOffset + start, end - start).toString('latin1');
  }
}

const field = new Field();

export class HpackEncoder {
  /** Names are stored as they were given, so each spelling has its own entry. */
  readonly #table = new DynamicTable(HEADER_TABLE_BYTES);
  /** The tags of the table's entries, from the newest to the oldest. Those of evicted entries may follow. */
  readonly #tags: number[] = [];
  /** The pending table size update (-1 if none), and the smallest size since the last update was sent (§4.2). */
  #newBytes = -1;
  #smallestBytes = HEADER_TABLE_BYTES;
  #target: Buffer = Buffer.alloc(0);
  #at = 0;

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE, capped at the protocol default. */
  setPeerTableBytes(bytes: number): void {
    const size = Math.min(bytes, HEADER_TABLE_BYTES);
    if (size === this.#table.maxBytes) return;
    this.#table.resize(size);
    this.#newBytes = size;
    this.#smallestBytes = Math.min(size, this.#smallestBytes);
  }

  /**
   * Writes a header block to the start of `target` and returns its length. `target` must have room for all names and
   * values, plus a few bytes per field. `lines` follow `fields`.
   */
  encode(fields: readonly string[], target: Buffer, lines: HeadLines | null = null): number {
    this.#target = target;
    this.#at = 0;
    if (this.#newBytes >= 0) {
      if (this.#smallestBytes < this.#newBytes) this.#integer(0x20, 0x1f, this.#smallestBytes);
      this.#integer(0x20, 0x1f, this.#newBytes);
      this.#newBytes = -1;
      this.#smallestBytes = HEADER_TABLE_BYTES;
    }
    for (let at = 0; at < fields.length; at += 2) {
      field.stage(fields[at] as string, fields[at + 1] as string);
      this.#field();
    }
    if (lines !== null) this.#lines(lines);
    return this.#at;
  }

  #lines({ head, dropped }: HeadLines): void {
    const { base } = head;
    field.bytes = head.bytes;
    for (let index = 0; index < head.fieldCount; index++) {
      if (dropped[head.ids[index] as number] === 1) continue;
      field.nameStart = base + (head.nameStart[index] as number);
      field.nameEnd = base + (head.nameEnd[index] as number);
      field.valueStart = base + (head.valueStart[index] as number);
      field.valueEnd = base + (head.valueEnd[index] as number);
      this.#field();
    }
  }

  #field(): void {
    const { nameStart, nameEnd, valueStart, valueEnd, tag } = field;
    const age = this.#find(tag);
    if (age >= 0) return this.#integer(0x80, 0x7f, STATIC_COUNT + 1 + age);
    const { index, values, isVolatile, isSecret } = field.knownName;
    for (let at = 0; at < values.length; at++)
      if (field.equals(valueStart, valueEnd, values[at] as string)) return this.#integer(0x80, 0x7f, index + at);
    const valueBytes = valueEnd - valueStart;
    const fits = nameEnd - nameStart + valueBytes + ENTRY_OVERHEAD_BYTES <= this.#table.maxBytes;
    if (isVolatile || isSecret || valueBytes > INDEXED_MAX_BYTES || !fits)
      return this.#literal(isSecret ? 0x10 : 0x00, 0x0f, index);
    this.#literal(0x40, 0x3f, index);
    this.#table.add(field.text(nameStart, nameEnd), field.text(valueStart, valueEnd));
    if (this.#tags.unshift(tag) > ENTRIES_MAX_COUNT) this.#tags.pop();
  }

  /** Returns the age of the field's entry in the dynamic table, or -1. */
  #find(tag: number): number {
    const table = this.#table;
    const tags = this.#tags;
    const { count } = table;
    for (let age = 0, compared = 0; age < count && compared < COMPARED_MAX_COUNT; age++) {
      if (tags[age] !== tag) continue;
      const hasName = field.equals(field.nameStart, field.nameEnd, table.name(age));
      if (hasName && field.equals(field.valueStart, field.valueEnd, table.value(age))) return age;
      compared++;
    }
    return -1;
  }

  #literal(pattern: number, mask: number, nameIndex: number): void {
    const { bytes, nameStart, nameEnd, valueStart, valueEnd } = field;
    const target = this.#target;
    this.#integer(pattern, mask, nameIndex);
    if (nameIndex === 0) {
      this.#integer(0x00, 0x7f, nameEnd - nameStart);
      for (let from = nameStart; from < nameEnd; from++) target[this.#at++] = LOWER[bytes[from] as number] as number;
    }
    this.#integer(0x00, 0x7f, valueEnd - valueStart);
    copyBytes(bytes, target, this.#at, valueStart, valueEnd);
    this.#at += valueEnd - valueStart;
  }

  #integer(pattern: number, mask: number, value: number): void {
    const target = this.#target;
    if (value < mask) {
      target[this.#at++] = pattern | value;
      return;
    }
    target[this.#at++] = pattern | mask;
    let rest = value - mask;
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) target[this.#at++] = (rest & 0x7f) | 0x80;
    target[this.#at++] = rest;
  }
}
