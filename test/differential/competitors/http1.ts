/** Either end of an HTTP/1 connection. Unlike in `node:http`, its two directions are independent. */
import { createHash } from 'node:crypto';
import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { type Accept, type Fields, type Framing, isInterim, type Receiver, type Sender, type Version } from './peer.ts';

const UPGRADE = { connection: 'upgrade', upgrade: 'websocket' };
const WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';

/** A parser yields if it needs more input. */
type Parser<Result = void> = Generator<void, Result, void>;

const section = (fields: Fields) =>
  `${Object.entries(fields)
    .map(([name, value]) => (name.startsWith(':') ? '' : `${name}: ${value}\r\n`))
    .join('')}\r\n`;

export class Http1Connection implements Sender {
  readonly ready = Promise.resolve();
  readonly #socket: Socket;
  readonly #version: Version;
  /** A client's requests that have no response yet. */
  readonly #pending: { receiver: Receiver; method?: string }[] = [];
  #receiver: Receiver | undefined;
  #input = '';
  #readsUntilFin = false;
  #websocketKey: string | undefined;

  constructor(socket: Socket, version: Version, accept?: Accept) {
    this.#socket = socket;
    this.#version = version;
    const parser = accept === undefined ? this.#responses() : this.#requests(accept);
    socket.setEncoding('latin1').on('data', (text: string) => {
      this.#input += text;
      parser.next();
    });
    socket.on('end', () => (this.#readsUntilFin ? this.#receiver?.end({}) : socket.end()));
    socket.on('close', () => {
      this.#receiver?.close();
      for (const { receiver } of this.#pending) receiver.close();
    });
  }

  open(receiver: Receiver): Sender {
    this.#pending.push({ receiver });
    if (this.#socket.destroyed) receiver.close();
    return this;
  }

  head(given: Fields, framing: Framing): void {
    const fields = { ...given };
    if (framing === 'stream') fields['transfer-encoding'] = 'chunked';
    if (':protocol' in fields)
      Object.assign(fields, UPGRADE, { ':method': 'GET', 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==' });
    if (this.#websocketKey !== undefined) {
      const proof = createHash('sha1').update(this.#websocketKey + WEBSOCKET_GUID);
      Object.assign(fields, UPGRADE, { ':status': '101', 'sec-websocket-accept': proof.digest('base64') });
    }
    const { ':status': status, ':method': method = '', ':path': path, ':authority': host = '' } = fields;
    const protocol = `HTTP/${this.#version}`;
    if (status !== undefined) return this.#write(`${protocol} ${status} ${STATUS_CODES[status]}\r\n${section(fields)}`);
    this.#pending.at(-1)!.method = method;
    this.#write(`${method} ${path} ${protocol}\r\n${section({ host, ...fields })}`);
  }

  data(text: string, framing: Framing): void {
    this.#write(framing === 'stream' ? `${text.length.toString(16)}\r\n${text}\r\n` : text);
  }

  end(trailers: Fields | null, framing: Framing): void {
    if (framing === 'stream') this.#write(`0\r\n${section(trailers ?? {})}`);
    else if (framing === 'close') this.close();
  }

  close(): void {
    this.#socket.end();
  }

  reset(): void {
    if (this.#socket.writable) this.#socket.resetAndDestroy();
  }

  pauseReading(durationMs: number): void {
    this.#socket.pause();
    setTimeout(() => this.#socket.resume(), durationMs);
  }

  #write(text: string): void {
    if (this.#socket.writable) this.#socket.write(text, 'latin1');
  }

  *#requests(accept: Accept): Parser {
    for (;;) {
      const [method = '', path = ''] = (yield* this.#line()).split(' ');
      const fields: Fields = { ':method': method, ':path': path, ...(yield* this.#fields()) };
      this.#websocketKey = fields['sec-websocket-key'];
      this.#receiver = accept(fields, this);
      this.#receiver.head(fields);
      yield* this.#body(fields, 'upgrade' in fields ? Infinity : 0);
    }
  }

  *#responses(): Parser {
    for (;;) {
      const [, status = ''] = (yield* this.#line()).split(' ');
      const fields = { ':status': status === '101' ? '200' : status, ...(yield* this.#fields()) };
      // A response without a request goes to the previous receiver, which reports it as damage.
      this.#receiver = this.#pending[0]?.receiver ?? this.#receiver!;
      this.#receiver.head(fields);
      if (isInterim(fields)) continue;
      if (this.#pending.shift()?.method === 'HEAD' || ['204', '304'].includes(status)) this.#receiver.end({});
      else yield* this.#body(fields, Infinity);
    }
  }

  *#body(fields: Fields, defaultBytes: number): Parser {
    if (!('transfer-encoding' in fields)) {
      yield* this.#content(Number(fields['content-length'] ?? defaultBytes));
      return this.#receiver!.end({});
    }
    for (let bytes; (bytes = parseInt(yield* this.#line(), 16)) !== 0; yield* this.#line()) yield* this.#content(bytes);
    this.#receiver!.end(yield* this.#fields());
  }

  *#content(bytes: number): Parser {
    this.#readsUntilFin = bytes === Infinity;
    for (let left = bytes; left > 0; ) {
      while (this.#input === '') yield;
      const text = this.#take(left);
      left -= text.length;
      this.#receiver!.data(text);
    }
  }

  *#fields(): Parser<Fields> {
    const fields: Fields = {};
    for (let line; (line = yield* this.#line()) !== ''; ) {
      const colon = line.indexOf(':');
      fields[line.slice(0, colon).toLowerCase()] = line.slice(colon + 1).trim();
    }
    return fields;
  }

  *#line(): Parser<string> {
    while (!this.#input.includes('\r\n')) yield;
    return this.#take(this.#input.indexOf('\r\n') + 2).slice(0, -2);
  }

  #take(bytes: number): string {
    const text = this.#input.slice(0, bytes);
    this.#input = this.#input.slice(bytes);
    return text;
  }
}
