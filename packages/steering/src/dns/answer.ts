/**
 * The answer to a DNS query: a pure function of the message, the zones and chance. What an authoritative server must do is in RFC 1034
 * section 4.3.2; the codes for what it cannot answer are in RFC 6895 and 6891.
 */
import { ALIASES_MAX_COUNT, TCP_MAX_BYTES, UDP_MAX_BYTES, UDP_PLAIN_MAX_BYTES } from './limits.ts';
import { OPCODE_QUERY, type Query, readQuery } from './query.ts';
import { type DnsRecord, Writer } from './writer.ts';
import { type Owner, TYPE, type Zone, type Zones } from './zones.ts';

const RCODE = { NOERROR: 0, FORMERR: 1, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5, BADVERS: 16 } as const;
const HEADER_BYTES = 12;
const OPT_BYTES = 11;
const NSID_HEAD_BYTES = 4;
const CLASS_IN = 1;
const TYPE_OPT = 41;
const OPTION_NSID = 3;

/** Answers are written here and copied: over TCP, nobody knows before how long one will be. */
const scratch = Buffer.alloc(TCP_MAX_BYTES);

/** RFC 8482 section 4.2: instead of everything that there is. */
const ANY_DATA = Buffer.from('\x07RFC8482\0', 'latin1');

export interface AnswerOptions {
  readonly zones: Zones;
  readonly overTcp: boolean;
  /** The client's network got enough answers over UDP: it is told to ask over TCP. */
  readonly isLimited?: boolean;
  /** Told to those who ask which server this is. */
  readonly node: string;
  readonly random: () => number;
}

interface Outcome {
  readonly rcode: number;
  readonly isOurs: boolean;
  readonly isCut: boolean;
}

const refused: Outcome = { rcode: RCODE.REFUSED, isOurs: false, isCut: false };

/** Null for what must not be answered. */
export function answerQuery(message: Buffer, options: AnswerOptions): Buffer | null {
  const query = readQuery(message);
  if (query === null) return null;
  const { question, edns } = query;
  const questionEnd = question?.end ?? HEADER_BYTES;
  const nsid = edns?.nsid === true ? Buffer.from(options.node) : null;
  const optBytes = edns === null ? 0 : OPT_BYTES + (nsid === null ? 0 : NSID_HEAD_BYTES + nsid.length);
  const maxBytes = answerMaxBytes(query, options.overTcp);
  const buffer = scratch;
  message.copy(buffer, 0, 0, questionEnd);
  const writer = new Writer(buffer, { question: question?.name ?? '', at: questionEnd, end: maxBytes - optBytes });
  const outcome = decide(query, writer, options);
  if (outcome.isCut) writer.clear(questionEnd);
  writeHeader(buffer, { query, outcome, writer });
  const end = edns === null ? writer.at : writeOpt(buffer, writer.at, { edns, rcode: outcome.rcode, nsid });
  return Buffer.from(buffer.subarray(0, end));
}

const RESULTS = new Map<number, string>(Object.entries(RCODE).map(([name, code]) => [code, name.toLowerCase()]));

/** For counting: the name of the code of an answer that `answerQuery` gave. */
export function resultOf(answer: Buffer): string {
  if (((answer[2] ?? 0) & 0x02) !== 0) return 'truncated';
  const code = (answer[3] ?? 0) & 0x0f;
  // The upper bits of BADVERS are in the OPT record. No other complete answer without an error lacks authority.
  const isOurs = ((answer[2] ?? 0) & 0x04) !== 0;
  return RESULTS.get(code === RCODE.NOERROR && !isOurs ? RCODE.BADVERS : code) ?? '';
}

function answerMaxBytes({ edns }: Query, overTcp: boolean): number {
  if (overTcp) return TCP_MAX_BYTES;
  return Math.min(Math.max(edns?.maxBytes ?? 0, UDP_PLAIN_MAX_BYTES), UDP_MAX_BYTES);
}

function decide({ opcode, question, edns, isBroken }: Query, writer: Writer, options: AnswerOptions): Outcome {
  const fault = (rcode: number): Outcome => ({ ...refused, rcode });
  if (opcode !== OPCODE_QUERY) return fault(RCODE.NOTIMP);
  if (isBroken || question === null) return fault(RCODE.FORMERR);
  if (edns !== null && edns.version > 0) return fault(RCODE.BADVERS);
  if (options.isLimited === true) return { rcode: RCODE.NOERROR, isOurs: false, isCut: true };
  const { name, type } = question;
  if (question.class !== CLASS_IN || type === TYPE.AXFR || type === TYPE.IXFR) return refused;
  const found = options.zones.find(name);
  return found.zone === null ? refused : resolve({ name, type, ...found, zone: found.zone }, writer, options);
}

interface Found {
  readonly name: string;
  readonly type: number;
  readonly owner: Owner | null;
  readonly zone: Zone;
}

function resolve(found: Found, writer: Writer, { zones, random }: AnswerOptions): Outcome {
  let { name, owner, zone } = found;
  const { type } = found;
  const done = (rcode: number, isCut = false): Outcome => ({ rcode, isOurs: true, isCut });
  for (let aliases = 0; owner?.alias && type !== TYPE.CNAME && type !== TYPE.ANY; aliases++) {
    const [alias] = owner.alias.pick(random);
    if (alias === undefined || aliases === ALIASES_MAX_COUNT) return done(RCODE.NOERROR);
    if (!writer.add('answer', name, [alias])) return done(RCODE.NOERROR, true);
    const next = zones.find(alias.target);
    // The client asks those who know.
    if (next.zone === null) return done(RCODE.NOERROR);
    ({ owner, zone } = { owner: next.owner, zone: next.zone });
    name = alias.target;
  }
  const records = owner === null ? [] : recordsOf(owner, type, random);
  if (records.length === 0) {
    const fits = writer.add('authority', zone.name, [zone.negativeSoa]);
    return done(owner === null ? RCODE.NXDOMAIN : RCODE.NOERROR, !fits);
  }
  if (!writer.add('answer', name, records)) return done(RCODE.NOERROR, true);
  if (owner !== null && (type === TYPE.NS || type === TYPE.SRV)) addMentioned(owner, writer, zones);
  return done(RCODE.NOERROR);
}

function recordsOf(owner: Owner, type: number, random: () => number): readonly DnsRecord[] {
  if (type === TYPE.CNAME) return owner.alias?.pick(random) ?? [];
  if (type !== TYPE.ANY) return owner.records.get(type)?.pick(random) ?? [];
  const isEmpty = owner.records.size === 0 && owner.alias === null;
  return isEmpty ? [] : [{ type: TYPE.HINFO, ttlSeconds: 3_600, data: ANY_DATA }];
}

/** Saves clients a question each, as far as there is room. */
function addMentioned({ mentioned }: Owner, writer: Writer, zones: Zones): void {
  for (const name of mentioned) {
    const { owner } = zones.find(name);
    for (const type of [TYPE.A, TYPE.AAAA])
      for (const records of [owner?.records.get(type)?.all ?? []])
        if (records.length > 0 && !writer.add('additional', name, records)) return;
  }
}

function writeHeader(
  buffer: Buffer,
  { query, outcome, writer }: { readonly query: Query; readonly outcome: Outcome; readonly writer: Writer },
): void {
  const { rcode, isOurs, isCut } = outcome;
  // The client's wishes for recursion and checking are repeated; neither is done here.
  const wishes = (buffer[2] ?? 0) & 0x79;
  buffer[2] = 0x80 | wishes | (isOurs ? 0x04 : 0) | (isCut ? 0x02 : 0);
  buffer[3] = ((buffer[3] ?? 0) & 0x10) | (rcode & 0x0f);
  buffer.writeUInt16BE(query.question === null ? 0 : 1, 4);
  buffer.writeUInt16BE(writer.count('answer'), 6);
  buffer.writeUInt16BE(writer.count('authority'), 8);
  buffer.writeUInt16BE(writer.count('additional') + (query.edns === null ? 0 : 1), 10);
}

function writeOpt(
  buffer: Buffer,
  start: number,
  {
    edns,
    rcode,
    nsid,
  }: { readonly edns: NonNullable<Query['edns']>; readonly rcode: number; readonly nsid: Buffer | null },
): number {
  buffer[start] = 0;
  buffer.writeUInt16BE(TYPE_OPT, start + 1);
  buffer.writeUInt16BE(UDP_MAX_BYTES, start + 3);
  buffer[start + 5] = rcode >> 4;
  buffer[start + 6] = 0;
  buffer.writeUInt16BE(edns.dnssecOk ? 0x8000 : 0, start + 7);
  const optionBytes = nsid === null ? 0 : NSID_HEAD_BYTES + nsid.length;
  buffer.writeUInt16BE(optionBytes, start + 9);
  if (nsid === null) return start + OPT_BYTES;
  buffer.writeUInt16BE(OPTION_NSID, start + OPT_BYTES);
  buffer.writeUInt16BE(nsid.length, start + OPT_BYTES + 2);
  nsid.copy(buffer, start + OPT_BYTES + NSID_HEAD_BYTES);
  return start + OPT_BYTES + optionBytes;
}
