/**
 * Writes a DNS response into a buffer, with name compression (RFC 1035 section 4.1.4).
 * Records that do not fit are rolled back.
 */

const HEADER_BYTES = 12;
const POINTER = 0xc000;
/** Pointers have 14 bits. */
const POINTER_MAX = 0x3fff;
const CLASS_IN = 1;
const ADDRESS_MAX_BYTES = 16;
/** A pointer to the question's name. */
const QUESTION_NAME = POINTER | HEADER_BYTES;

export const SECTION = { answer: 0, authority: 1, additional: 2 } as const;
type Section = (typeof SECTION)[keyof typeof SECTION];

export interface DnsRecord {
  readonly type: number;
  readonly ttlSeconds: number;
  readonly data: Buffer | ((writer: Writer) => void);
}

/** The end of a name, from the label at `start`, and its offset in the response. */
interface Suffix {
  readonly name: string;
  readonly start: number;
  readonly offset: number;
}

export class Writer {
  readonly #buffer: Buffer;
  /** The offset that records must not exceed. */
  readonly #end: number;
  /** The names written so far, for compression. Created lazily: most responses only use the question's name. */
  #suffixes: Suffix[] | null = null;
  /** The last name that could be replaced by a pointer as a whole. */
  #lastMatch: Suffix | null = null;
  readonly #question: string;
  readonly #counts: [number, number, number] = [0, 0, 0];
  #at: number;

  /** `buffer` must already hold the header and the question, which ends at `at`. */
  constructor(buffer: Buffer, { question, at, end }: { question: string; at: number; end: number }) {
    this.#buffer = buffer;
    this.#question = question;
    this.#at = at;
    this.#end = end;
  }

  get at(): number {
    return this.#at;
  }

  count(section: Section): number {
    return this.#counts[section];
  }

  /** Adds all of the records or none. Returns false if they do not fit. */
  add(section: Section, name: string, records: readonly DnsRecord[]): boolean {
    const start = this.#at;
    for (const record of records) {
      if (this.#record(name, record)) continue;
      this.#rollBack(start);
      return false;
    }
    this.#counts[section] += records.length;
    return true;
  }

  /** Discards all records, leaving only the question. */
  clear(at: number): void {
    this.#rollBack(at);
    this.#counts.fill(0);
  }

  /** Like all writes, it relies on the buffer to ignore bytes beyond its end. Such a record is then rolled back. */
  uint16(value: number): void {
    this.#buffer[this.#at] = value >> 8;
    this.#buffer[this.#at + 1] = value;
    this.#at += 2;
  }

  uint32(value: number): void {
    this.uint16(value >>> 16);
    this.uint16(value & 0xffff);
  }

  bytes(data: Buffer): void {
    // Most data is an address, for which a loop is faster than `copy`.
    if (data.length > ADDRESS_MAX_BYTES) data.copy(this.#buffer, this.#at);
    else for (let index = 0; index < data.length; index++) this.#buffer[this.#at + index] = data[index] ?? 0;
    this.#at += data.length;
  }

  name(name: string): void {
    // A negative response has the name of its zone three times.
    if (name === this.#lastMatch?.name) return this.uint16(POINTER | this.#lastMatch.offset);
    const suffixes = (this.#suffixes ??= this.#questionSuffixes());
    for (let start = 0; start < name.length - 1; ) {
      for (const known of suffixes) {
        if (!isSameSuffix(known, name, start)) continue;
        if (start === 0) this.#lastMatch = { name, start, offset: known.offset };
        return this.uint16(POINTER | known.offset);
      }
      if (this.#at <= POINTER_MAX) suffixes.push({ name, start, offset: this.#at });
      for (const end = nextLabel(name, start); start < end; start++) this.#buffer[this.#at++] = name.charCodeAt(start);
    }
    this.#buffer[this.#at++] = 0;
  }

  #rollBack(at: number): void {
    this.#at = at;
    // No later name may point into the discarded records.
    this.#lastMatch = null;
    this.#suffixes &&= this.#suffixes.filter(({ offset }) => offset < at);
  }

  #questionSuffixes(): Suffix[] {
    const name = this.#question;
    const suffixes: Suffix[] = [];
    for (let start = 0; start < name.length - 1; start = nextLabel(name, start))
      suffixes.push({ name, start, offset: HEADER_BYTES + start });
    return suffixes;
  }

  #record(name: string, { type, ttlSeconds, data }: DnsRecord): boolean {
    if (name === this.#question) this.uint16(QUESTION_NAME);
    else this.name(name);
    this.uint16(type);
    this.uint16(CLASS_IN);
    this.uint32(ttlSeconds);
    const lengthAt = this.#at;
    this.uint16(0);
    if (typeof data === 'function') data(this);
    else this.bytes(data);
    if (this.#at > this.#end) return false;
    this.#buffer.writeUInt16BE(this.#at - lengthAt - 2, lengthAt);
    return true;
  }
}

const nextLabel = (name: string, start: number): number => start + name.charCodeAt(start) + 1;

/** Compares in place, because slicing and hashing the names would cost more than the rest of a negative response. */
function isSameSuffix(known: Suffix, name: string, start: number): boolean {
  const length = name.length - start;
  if (known.name.length - known.start !== length) return false;
  for (let at = 0; at < length; at++)
    if (known.name.charCodeAt(known.start + at) !== name.charCodeAt(start + at)) return false;
  return true;
}
