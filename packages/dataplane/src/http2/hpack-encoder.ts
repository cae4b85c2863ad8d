/**
 * The HPACK encoder (RFC 7541). Fields that tend to repeat are added to the dynamic table, fields that change with
 * every message are not, and credentials are marked as never indexed.
 */
import { type Field, retained, sectionBytes } from '../message/field.ts';
import { idOfName, isOpaque } from '../message/known-fields.ts';
import { copyBytes } from '../message/copy-bytes.ts';
import { writeLatin1 } from '../wire/latin1.ts';
import { DynamicTable, ENTRY_OVERHEAD_BYTES, STATIC_COUNT, STATIC_NAMES, STATIC_VALUES } from './hpack-table.ts';
import { HEADER_TABLE_BYTES } from './limits.ts';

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

/** The number of hash buckets over the dynamic table. */
const BUCKETS_COUNT = 64;
/** How many entries of a bucket are compared with a field. This bounds the work that similar fields can cause. */
const COMPARED_MAX_COUNT = 6;
/** Up to this length, a loop copies a string faster than a native call. */
const LOOP_MAX_BYTES = 20;
/** What an encoded field takes at most beyond its HTTP/1.1 line, and what the updates of the table size take. */
const OVERHEAD_MAX_BYTES = 8;

/** The parts of `Field.hpackKey`. The hash comes first, and the others are added when the dynamic table lacks the field. */
const KEY = {
  staticIndex: 0x3f,
  isStatic: 0x40,
  isVolatile: 0x80,
  isSecret: 0x100,
  hasName: 0x200,
  hashShift: 10,
} as const;
const NOT_INDEXED = KEY.isStatic | KEY.isVolatile | KEY.isSecret;

function keyOfName(name: string): number {
  const policy = (VOLATILE.has(name) ? KEY.isVolatile : 0) | (SECRET.has(name) ? KEY.isSecret : 0);
  return KEY.hasName | policy | (STATIC_NAMES.indexOf(name) + 1);
}

const KNOWN_NAMES = [...new Set([...STATIC_NAMES, ...VOLATILE, ...SECRET])].map((name) => ({
  name,
  last: name.charCodeAt(name.length - 1),
  key: keyOfName(name),
}));
const KNOWN_BY_LENGTH = Array.from({ length: 32 }, (_, length) =>
  KNOWN_NAMES.filter(({ name }) => name.length === length),
);
/** Spares the most frequent literals the search for their name, and its encoding. */
const KEY_BY_ID = new Int32Array(32);
const NAME_BY_ID = new Array<Buffer | null>(32).fill(null);
for (const { name, key } of KNOWN_NAMES) {
  const id = idOfName(name);
  if ((key & NOT_INDEXED) === 0 || isOpaque(id)) continue;
  KEY_BY_ID[id] = key;
  NAME_BY_ID[id] = Buffer.from([name.length, ...Buffer.from(name)]);
}

/** Samples the lengths and a few bytes, among them the seconds of a date. Reading all bytes would cost too much. */
function hashOf({ text, start, colon, end }: Field): number {
  const lengths = ((end - start) << 8) ^ (colon - start);
  const sample =
    (text.charCodeAt(end - 3) << 16) |
    (text.charCodeAt(Math.max(start, end - 7)) << 8) |
    text.charCodeAt((colon + end) >> 1);
  return Math.imul(Math.imul(lengths, 0x9e3779b1) ^ sample, 0x85ebca6b) >>> 12;
}

function lookUpName(field: Field): number {
  const length = field.colon - field.start;
  if (length >= KNOWN_BY_LENGTH.length) return KEY.hasName;
  const lowerLast = field.text.charCodeAt(field.colon - 1) | 0x20;
  for (const { name, last, key } of KNOWN_BY_LENGTH[length] as typeof KNOWN_NAMES) {
    if (last !== lowerLast || !field.isNamed(name)) continue;
    for (let at = (key & KEY.staticIndex) - 1; at >= 0 && STATIC_VALUES[at] !== '' && STATIC_NAMES[at] === name; at++)
      if (STATIC_VALUES[at] === field.value) return KEY.hasName | KEY.isStatic | (at + 1);
    return key;
  }
  return KEY.hasName;
}

/** Makes every encoder write the field as never indexed. It must not have been encoded yet. */
export function markNeverIndexed(field: Field): void {
  field.hpackKey = KEY.isSecret;
}

/** Returns how much room a header block needs at most. */
export const blockMaxBytes = (fields: readonly Field[]): number =>
  sectionBytes(fields) + (fields.length + 1) * OVERHEAD_MAX_BYTES;

const NO_TARGET = Buffer.alloc(0);

interface Entry {
  /** The name is stored as it was given, so each spelling has its own entry. */
  readonly line: string;
  readonly hash: number;
  readonly sizeBytes: number;
  /** The serial number of the next older entry in the same bucket, or 0. */
  readonly older: number;
}

export class HpackEncoder {
  readonly #table = new DynamicTable<Entry>();
  /** The serial number of the newest entry. The first has number 1. */
  #serial = 0;
  /** For each bucket, the serial number of its newest entry, which may have been evicted. */
  readonly #newest = new Array<number>(BUCKETS_COUNT).fill(0);
  /** For each bucket, the hash of the last field that was left out of a full table. */
  readonly #skipped: number[] = new Array<number>(BUCKETS_COUNT).fill(0);
  /** The pending table size update (-1 if none), and the smallest size since the last update was sent (§4.2). */
  #newBytes = -1;
  #smallestBytes = HEADER_TABLE_BYTES;
  #target: Buffer = NO_TARGET;
  #at = 0;

  /** Applies the peer's SETTINGS_HEADER_TABLE_SIZE, capped at the protocol default. */
  setPeerTableBytes(bytes: number): void {
    const size = Math.min(bytes, HEADER_TABLE_BYTES);
    if (size === this.#table.maxBytes) return;
    this.#table.resize(size);
    this.#newBytes = size;
    this.#smallestBytes = Math.min(size, this.#smallestBytes);
  }

  /** Writes a header block at `start` and returns its end. `target` must have room for {@link blockMaxBytes}. */
  encode(fields: readonly Field[], target: Buffer, start: number): number {
    this.#target = target;
    this.#at = start;
    if (this.#newBytes >= 0) {
      if (this.#smallestBytes < this.#newBytes) this.#integer(0x20, 0x1f, this.#smallestBytes);
      this.#integer(0x20, 0x1f, this.#newBytes);
      this.#newBytes = -1;
      this.#smallestBytes = HEADER_TABLE_BYTES;
    }
    for (const field of fields) this.#field(field);
    this.#target = NO_TARGET;
    return this.#at;
  }

  #field(field: Field): void {
    let key = (field.hpackKey ||= (KEY_BY_ID[field.id] as number) || hashOf(field) << KEY.hashShift);
    const hash = key >> KEY.hashShift;
    const age = (key & NOT_INDEXED) === 0 ? this.#find(field, hash) : -1;
    if (age >= 0) return this.#integer(0x80, 0x7f, STATIC_COUNT + 1 + age);
    if ((key & KEY.hasName) === 0) key = field.hpackKey |= lookUpName(field);
    const index = key & KEY.staticIndex;
    if ((key & KEY.isStatic) !== 0) return this.#integer(0x80, 0x7f, index);
    if ((key & NOT_INDEXED) === 0 && this.#add(field, hash)) this.#integer(0x40, 0x3f, index);
    else this.#integer((key & KEY.isSecret) === 0 ? 0x00 : 0x10, 0x0f, index);
    if (index === 0) this.#name(field);
    this.#string(field.text, field.valueStart, field.valueEnd);
  }

  /** Returns the age of the field's entry in the dynamic table, or -1. */
  #find(field: Field, hash: number): number {
    let serial = this.#newest[hash % BUCKETS_COUNT] as number;
    for (let compared = 0; compared < COMPARED_MAX_COUNT; compared++) {
      const entry = this.#table.at(this.#serial - serial);
      if (entry === undefined) break;
      if (entry.hash === hash && entry.line === field.line) return this.#serial - serial;
      serial = entry.older;
    }
    return -1;
  }

  /** A full table takes a field only at its second occurrence, so that unique values do not evict the useful ones. */
  #add(field: Field, hash: number): boolean {
    const table = this.#table;
    const bucket = hash % BUCKETS_COUNT;
    const valueBytes = field.valueEnd - field.valueStart;
    const sizeBytes = field.colon - field.start + valueBytes + ENTRY_OVERHEAD_BYTES;
    if (valueBytes > INDEXED_MAX_BYTES || sizeBytes > table.maxBytes) return false;
    if (sizeBytes > table.freeBytes && this.#skipped[bucket] !== hash) {
      this.#skipped[bucket] = hash;
      return false;
    }
    table.add({ line: retained(field).line, hash, sizeBytes, older: this.#newest[bucket] as number });
    this.#newest[bucket] = ++this.#serial;
    return true;
  }

  #name({ id, text, start, colon }: Field): void {
    const target = this.#target;
    const encoded = NAME_BY_ID[id] as Buffer | null;
    if (encoded !== null) {
      copyBytes(encoded, target, this.#at, 0, encoded.length);
      this.#at += encoded.length;
      return;
    }
    this.#string(text, start, colon);
    for (let at = this.#at - (colon - start); at < this.#at; at++) {
      const code = target[at] as number;
      if (code >= 0x41 && code <= 0x5a) target[at] = code | 0x20;
    }
  }

  #string(text: string, start: number, end: number): void {
    this.#integer(0x00, 0x7f, end - start);
    const target = this.#target;
    const at = this.#at;
    if (end - start > LOOP_MAX_BYTES) writeLatin1(target, at, text.slice(start, end));
    else for (let from = start; from < end; from++) target[at + from - start] = text.charCodeAt(from);
    this.#at = at + end - start;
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
