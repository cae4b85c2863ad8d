/**
 * Writes a DNS response into a buffer, with name compression (RFC 1035 section 4.1.4).
 * Records that do not fit are rolled back.
 */
import { parentOf, ROOT } from './names.ts';

const HEADER_BYTES = 12;
const POINTER = 0xc000;
/** Pointers have 14 bits. */
const POINTER_MAX = 0x3fff;
const CLASS_IN = 1;
/** A pointer to the question's name. */
const QUESTION_NAME = POINTER | HEADER_BYTES;

export type Section = 'answer' | 'authority' | 'additional';

export interface DnsRecord {
  readonly type: number;
  readonly ttlSeconds: number;
  readonly data: Buffer | ((writer: Writer) => void);
}

export class Writer {
  readonly #buffer: Buffer;
  /** The offset that records must not exceed. */
  readonly #end: number;
  /**
   * Offsets of the names written so far, for compression. Created lazily: most responses only use the question's name.
   */
  #offsets: Map<string, number> | null = null;
  readonly #question: string;
  readonly #counts = { answer: 0, authority: 0, additional: 0 };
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
    const before = { at: this.#at, offsets: this.#offsets };
    // Work on a copy, so that no later name points into records that were rolled back.
    if (this.#offsets !== null) this.#offsets = new Map(this.#offsets);
    if (records.every((record) => this.#record(name, record))) {
      this.#counts[section] += records.length;
      return true;
    }
    this.#at = before.at;
    this.#offsets = before.offsets;
    return false;
  }

  /** Discards all records, leaving only the question. */
  clear(at: number): void {
    this.#at = at;
    this.#offsets = null;
    this.#counts.answer = this.#counts.authority = this.#counts.additional = 0;
  }

  uint16(value: number): void {
    if (this.#at + 2 <= this.#buffer.length) this.#buffer.writeUInt16BE(value, this.#at);
    this.#at += 2;
  }

  uint32(value: number): void {
    if (this.#at + 4 <= this.#buffer.length) this.#buffer.writeUInt32BE(value, this.#at);
    this.#at += 4;
  }

  bytes(data: Buffer): void {
    data.copy(this.#buffer, this.#at);
    this.#at += data.length;
  }

  name(name: string): void {
    const offsets = (this.#offsets ??= this.#questionOffsets());
    for (let rest = name; ; ) {
      const known = offsets.get(rest);
      if (known !== undefined) return this.uint16(POINTER | known);
      if (this.#at <= POINTER_MAX && rest !== ROOT) offsets.set(rest, this.#at);
      const next = parentOf(rest);
      const label = next === null ? rest : rest.slice(0, rest.length - next.length);
      this.#text(label);
      if (next === null) return;
      rest = next;
    }
  }

  #text(name: string): void {
    this.#buffer.write(name, Math.min(this.#at, this.#buffer.length), 'latin1');
    this.#at += name.length;
  }

  #questionOffsets(): Map<string, number> {
    const offsets = new Map<string, number>();
    for (let rest: string | null = this.#question; rest !== null && rest !== ROOT; rest = parentOf(rest))
      offsets.set(rest, HEADER_BYTES + this.#question.length - rest.length);
    return offsets;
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
