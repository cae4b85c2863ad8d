/** Clients and backends of each protocol behind one interface, for tests of how a transfer ends. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Http2Stream, performServerHandshake, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { waitFor } from '@flotilla/shared/testing';
import { resetNow } from '../wire/delivery.ts';
import { keepReadingOnWriteError } from '../wire/keep-reading.ts';

/** Content consists of this character, which occurs in no head and no framing. */
const CONTENT = '#';
const NOT_CONTENT = /[^#]+/g;
/** More than the buffers between a client and a backend hold. */
const FLOOD = Buffer.alloc(10_000_000, CONTENT);
const LAST_CHUNK = '0\r\n\r\n';
const CHUNKED = 'Transfer-Encoding: chunked\r\n';
const UPGRADE = 'Connection: Upgrade\r\nUpgrade: websocket\r\n';
const HUGE_LENGTH = 'Content-Length: 1000000000\r\n';
const KEY = 'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n';

export abstract class Party {
  readonly socket: Socket;
  readonly stream: Duplex;
  text = '';
  status = 0;
  /** How the incoming data has ended. */
  outcome: 'complete' | 'aborted' | undefined;

  constructor(socket: Socket, stream: Duplex) {
    this.socket = socket;
    this.stream = stream;
    stream.on('data', (chunk: Buffer) => (this.text += chunk.toString('latin1')));
    stream.on('error', () => {}).on('close', () => (this.outcome ??= 'aborted'));
  }

  get contentBytes(): number {
    return this.text.replace(NOT_CONTENT, '').length;
  }

  send(bytes = FLOOD.length): Promise<unknown> {
    return new Promise((resolve) => this.stream.write(FLOOD.subarray(0, bytes), resolve));
  }

  finish(): void {
    this.stream.end();
  }

  abstract abort(): void;
  abstract sendHead(): void;
}

class RawParty extends Party {
  readonly #head: () => string;

  constructor(socket: Socket, head: (received: string) => string) {
    super(socket, socket);
    this.#head = () => head(this.text);
    // A plain Node.js socket would itself lose data, and mistake some resets for a FIN.
    keepReadingOnWriteError(socket);
    socket.on('data', () => {
      this.status ||= Number(/^HTTP\/1\.1 (\d+)/.exec(this.text)?.[1] ?? 0);
      if (this.text.endsWith(`\n${LAST_CHUNK}`)) this.outcome ??= 'complete';
    });
    socket.on('end', () => (this.outcome ??= /chunked|content-length/i.test(this.text) ? 'aborted' : 'complete'));
  }

  override async send(bytes = FLOOD.length): Promise<unknown> {
    if (!this.#head().includes(CHUNKED)) return super.send(bytes);
    this.socket.write(`${bytes.toString(16)}\r\n`);
    await super.send(bytes);
    return this.socket.write('\r\n');
  }

  override finish(): void {
    if (this.#head().includes(CHUNKED)) this.socket.write(LAST_CHUNK);
    else super.finish();
  }

  abort(): void {
    resetNow(this.socket);
  }

  sendHead(): void {
    this.socket.write(this.#head());
  }
}

class Http2Party extends Party {
  constructor(socket: Socket, stream: Http2Stream) {
    super(socket, stream);
    stream.session?.on('error', () => {});
    stream.on('response', (headers) => (this.status = Number(headers[':status'])));
    stream.on('end', () => (this.outcome ??= stream.rstCode ? 'aborted' : 'complete'));
  }

  abort(): void {
    this.stream.destroy(new Error('aborted by the test'));
  }

  sendHead(): void {
    (this.stream as Partial<ServerHttp2Stream>).respond?.();
  }
}

const rawClient = (head: string) => async (socket: Socket) => new RawParty(socket, () => head);

const http2Client = (headers: Record<string, string>) => async (socket: Socket) => {
  const session = connect('http://a', { createConnection: () => socket });
  await once(session, 'remoteSettings');
  return new Http2Party(socket, session.request({ ':path': '/', ...headers }));
};

export const CLIENTS = {
  TCP: rawClient(''),
  'HTTP/1.0': rawClient(`POST / HTTP/1.0\r\n${HUGE_LENGTH}\r\n`),
  'HTTP/1.1': rawClient(`POST / HTTP/1.1\r\nHost: a\r\n${CHUNKED}\r\n`),
  'HTTP/2': http2Client({ ':method': 'POST' }),
  WebSocket: rawClient(`GET / HTTP/1.1\r\nHost: a\r\n${UPGRADE}${KEY}\r\n`),
  'HTTP/2 WebSocket': http2Client({ ':method': 'CONNECT', ':protocol': 'websocket', 'sec-websocket-version': '13' }),
};

const http1Backend = (head: (request: string) => string) => async (socket: Socket) => {
  const party = new RawParty(socket, head);
  await waitFor('the request', () => party.text.includes('\r\n\r\n'), { everyMs: 1 });
  return party;
};

export const BACKENDS = {
  TCP: CLIENTS.TCP,
  'close-delimited': http1Backend(() => 'HTTP/1.1 200 OK\r\n\r\n'),
  chunked: http1Backend(() => `HTTP/1.1 200 OK\r\n${CHUNKED}\r\n`),
  'Content-Length': http1Backend(() => `HTTP/1.1 200 OK\r\n${HUGE_LENGTH}\r\n`),
  WebSocket: http1Backend((request) => {
    const key = /sec-websocket-key: (\S+)/i.exec(request)?.[1];
    const accept = hash('sha1', `${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`, 'base64');
    return `HTTP/1.1 101 Switching Protocols\r\n${UPGRADE}Sec-WebSocket-Accept: ${accept}\r\n\r\n`;
  }),
  'HTTP/2': async (socket: Socket) => {
    const session = performServerHandshake(socket, { settings: { enableConnectProtocol: true } });
    const [stream] = await once(session, 'stream');
    return new Http2Party(socket, stream);
  },
};
