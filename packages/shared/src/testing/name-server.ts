/** A loopback DNS server for tests, over UDP and TCP. Its records and failure mode can change while a test runs. */
import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import type { AddressInfo } from 'node:net';
import { addressBytes } from '../net/address-bytes.ts';
import { freePorts } from './ports.ts';

const HEADER_BYTES = 12;
const TYPES = { a: 1, aaaa: 28, srv: 33 } as const;
const UDP_MAX_BYTES = 1_232;
const TTL_DEFAULT_S = 1;
const NOT_FOUND = 3;
const FAILED = 2;
const TRUNCATED = 0x02;
/** A compression pointer to the name in the question section. */
const SAME_NAME = Buffer.from([0xc0, HEADER_BYTES]);

export interface ServiceRecord {
  readonly target: string;
  readonly port: number;
  readonly priority?: number;
  readonly weight?: number;
}

export interface NameRecords {
  readonly a?: readonly string[];
  readonly aaaa?: readonly string[];
  readonly srv?: readonly ServiceRecord[];
  readonly ttlS?: number;
  /** Whether to respond with SERVFAIL for this name. */
  readonly fails?: boolean;
}

export class NameServer {
  readonly port: number;
  /** The server's address, as written in a configuration. */
  readonly address: string;
  /** `silent` ignores queries, and `fails` responds with SERVFAIL. */
  mode: 'answers' | 'silent' | 'fails' = 'answers';
  /** The maximum number of records per answer. Successive answers rotate through all records. */
  partCount = Infinity;
  /** Query counts by name and type. */
  readonly queryCounts = new Map<string, number>();
  tcpCount = 0;
  readonly #udp: UdpSocket;
  readonly #tcp: Server;
  readonly #connections = new Set<Socket>();
  readonly #names = new Map<string, NameRecords>();

  private constructor(udp: UdpSocket, tcp: Server) {
    this.#udp = udp;
    this.#tcp = tcp;
    this.port = (tcp.address() as AddressInfo).port;
    this.address = `${udp.address().address}:${this.port}`;
    udp.on('message', (query, from) => {
      const answer = this.#answer(query);
      if (answer === null) return;
      udp.send(answer.length > UDP_MAX_BYTES ? truncated(answer) : answer, from.port, from.address);
    });
    tcp.on('connection', (socket) => this.#serveTcp(socket));
  }

  static async start(port?: number, host = '127.0.0.1'): Promise<NameServer> {
    // A port that the kernel chooses for TCP may be in use for UDP.
    const tcp = createServer().listen(port ?? (await freePorts(1))[0], host);
    await once(tcp, 'listening');
    const udp = createSocket('udp4').bind((tcp.address() as AddressInfo).port, host);
    await once(udp, 'listening');
    return new NameServer(udp, tcp);
  }

  /** Sets the records of a name. Null removes the name. */
  set(name: string, records: NameRecords | null): void {
    if (records === null) this.#names.delete(name);
    else this.#names.set(name, records);
  }

  countOf(name: string, type: keyof typeof TYPES): number {
    return this.queryCounts.get(`${name} ${TYPES[type]}`) ?? 0;
  }

  async close(): Promise<void> {
    for (const socket of this.#connections) socket.destroy();
    await Promise.all([
      new Promise<void>((done) => this.#udp.close(() => done())),
      new Promise<void>((done) => this.#tcp.close(() => done())),
    ]);
  }

  #serveTcp(socket: Socket): void {
    this.#connections.add(socket);
    socket.on('close', () => this.#connections.delete(socket));
    socket.on('error', () => socket.destroy());
    let received: Buffer = Buffer.alloc(0);
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      while (received.length >= 2 && received.length >= 2 + received.readUInt16BE()) {
        const end = 2 + received.readUInt16BE();
        const answer = this.#answer(received.subarray(2, end));
        received = received.subarray(end);
        this.tcpCount++;
        if (answer !== null) socket.write(Buffer.concat([words(answer.length), answer]));
      }
    });
  }

  #answer(query: Buffer): Buffer | null {
    if (this.mode === 'silent') return null;
    const labels: string[] = [];
    let at = HEADER_BYTES;
    for (let length = query[at] ?? 0; length > 0; length = query[at] ?? 0) {
      labels.push(query.toString('latin1', at + 1, at + 1 + length).toLowerCase());
      at += 1 + length;
    }
    const name = labels.join('.');
    const type = query.readUInt16BE(at + 1);
    const key = `${name} ${type}`;
    const count = this.queryCounts.get(key) ?? 0;
    this.queryCounts.set(key, count + 1);
    const records = this.#names.get(name);
    const fails = this.mode === 'fails' || records?.fails === true;
    const all = fails ? [] : recordsOf(records, type);
    const part = Math.min(this.partCount, all.length);
    const first = (count * part) % Math.max(1, all.length);
    const given = [...all, ...all].slice(first, first + part);
    const code = fails ? FAILED : records === undefined ? NOT_FOUND : 0;
    const ttl = Buffer.alloc(4);
    ttl.writeUInt32BE(records?.ttlS ?? TTL_DEFAULT_S);
    return Buffer.concat([
      query.subarray(0, 2),
      Buffer.from([0x85, 0x80 | code]),
      words(1, given.length, 0, 0),
      query.subarray(HEADER_BYTES, at + 5),
      ...given.flatMap((data) => [SAME_NAME, words(type, 1), ttl, words(data.length), data]),
    ]);
  }
}

function recordsOf(records: NameRecords | undefined, type: number): Buffer[] {
  switch (type) {
    case TYPES.a:
      return (records?.a ?? []).map(addressBytes);
    case TYPES.aaaa:
      return (records?.aaaa ?? []).map(addressBytes);
    case TYPES.srv:
      return (records?.srv ?? []).map(({ priority = 0, weight = 0, port, target }) => {
        const labels = target.split('.').filter((label) => label !== '');
        const name = labels.map((label) => String.fromCharCode(label.length) + label).join('');
        return Buffer.concat([words(priority, weight, port), Buffer.from(`${name}\0`, 'latin1')]);
      });
    default:
      return [];
  }
}

/** Reduces a response to its question section and sets the TC bit. */
function truncated(answer: Buffer): Buffer {
  let end = HEADER_BYTES;
  while ((answer[end] ?? 0) !== 0) end += 1 + (answer[end] ?? 0);
  const short = Buffer.from(answer.subarray(0, end + 5));
  short[2] = (short[2] ?? 0) | TRUNCATED;
  short.writeUInt16BE(0, 6);
  return short;
}

function words(...values: readonly number[]): Buffer {
  const buffer = Buffer.alloc(2 * values.length);
  for (const [at, value] of values.entries()) buffer.writeUInt16BE(value, 2 * at);
  return buffer;
}
