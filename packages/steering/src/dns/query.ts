/**
 * Reads a DNS query as far as an authoritative server must (RFC 1035, 6891). Names stay as they came, byte by byte: answers repeat
 * them, and labels may have any bytes. `dns-packet` reads labels as text, which changes some, and compresses no names.
 */
import { NAME_MAX_BYTES } from './names.ts';

export const OPCODE_QUERY = 0;
const HEADER_BYTES = 12;
const POINTER = 0xc0;
const TYPE_OPT = 41;
const OPTION_NSID = 3;
const DNSSEC_OK = 0x8000;

export interface Edns {
  readonly version: number;
  /** The longest answer that the client takes over UDP. */
  readonly maxBytes: number;
  readonly dnssecOk: boolean;
  /** It asks which server answers (RFC 5001). */
  readonly nsid: boolean;
}

export interface Question {
  /** As in messages, in lower case: `\x03www\x07example\x00`. No two names have the same. */
  readonly name: string;
  readonly type: number;
  readonly class: number;
  /** Where it ends in the query. It begins behind the header. */
  readonly end: number;
}

export interface Query {
  readonly opcode: number;
  /** Null where it has none or several, or cannot be read. */
  readonly question: Question | null;
  readonly edns: Edns | null;
  /** Not a DNS message, or one that breaks its rules. */
  readonly isBroken: boolean;
}

/** Null for what must not be answered: answers, which would go to and fro forever, and what is too short to have an ID. */
export function readQuery(message: Buffer): Query | null {
  if (message.length < HEADER_BYTES || ((message[2] ?? 0) & 0x80) !== 0) return null;
  const opcode = ((message[2] ?? 0) >> 3) & 0x0f;
  const broken = { opcode, question: null, edns: null, isBroken: true };
  if (opcode !== OPCODE_QUERY) return { ...broken, isBroken: false };
  const question = message.readUInt16BE(4) === 1 ? readQuestion(message) : null;
  if (question === null) return broken;
  const records = message.readUInt16BE(6) + message.readUInt16BE(8);
  const additional = message.readUInt16BE(10);
  if (records + additional === 0) return { opcode, question, edns: null, isBroken: false };
  const edns = readRecords(message, { at: question.end, skipped: records, count: records + additional });
  return edns === undefined ? { ...broken, question } : { opcode, question, edns, isBroken: false };
}

function readQuestion(message: Buffer): Question | null {
  const nameEnd = skipName(message, HEADER_BYTES, false);
  if (nameEnd === null || nameEnd + 4 > message.length) return null;
  return {
    // Lengths of labels are no letters, so this changes nothing but letters.
    name: message.toString('latin1', HEADER_BYTES, nameEnd).toLowerCase(),
    type: message.readUInt16BE(nameEnd),
    class: message.readUInt16BE(nameEnd + 2),
    end: nameEnd + 4,
  };
}

/** Where the name ends; null where it is none. */
function skipName(message: Buffer, start: number, pointers: boolean): number | null {
  let at = start;
  for (;;) {
    const length = message[at];
    if (length === undefined) return null;
    if (length === 0) return at + 1 - start > NAME_MAX_BYTES ? null : at + 1;
    if ((length & POINTER) === POINTER) return pointers && at + 2 <= message.length ? at + 2 : null;
    if ((length & POINTER) !== 0) return null;
    at += length + 1;
    if (at - start >= NAME_MAX_BYTES) return null;
  }
}

interface Records {
  readonly at: number;
  /** Before the additional ones. */
  readonly skipped: number;
  readonly count: number;
}

/** What EDNS says; null where the query has none, undefined where the records are broken. */
function readRecords(message: Buffer, { at: start, skipped, count }: Records): Edns | null | undefined {
  let at = start;
  let edns: Edns | null = null;
  for (let which = 0; which < count; which++) {
    const nameEnd = skipName(message, at, true);
    if (nameEnd === null || nameEnd + 10 > message.length) return undefined;
    const end = nameEnd + 10 + message.readUInt16BE(nameEnd + 8);
    if (end > message.length) return undefined;
    if (message.readUInt16BE(nameEnd) === TYPE_OPT) {
      // One at most, in its place, with the root as its name.
      if (edns !== null || which < skipped || nameEnd !== at + 1) return undefined;
      const nsid = hasNsid(message.subarray(nameEnd + 10, end));
      if (nsid === null) return undefined;
      const maxBytes = message.readUInt16BE(nameEnd + 2);
      const dnssecOk = (message.readUInt16BE(nameEnd + 6) & DNSSEC_OK) !== 0;
      edns = { version: message[nameEnd + 5] ?? 0, maxBytes, dnssecOk, nsid };
    }
    at = end;
  }
  return edns;
}

/** Null where the options are broken. */
function hasNsid(options: Buffer): boolean | null {
  let found = false;
  let at = 0;
  while (at < options.length) {
    if (at + 4 > options.length) return null;
    found ||= options.readUInt16BE(at) === OPTION_NSID;
    at += 4 + options.readUInt16BE(at + 2);
  }
  return at === options.length ? found : null;
}
