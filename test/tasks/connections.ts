/** Clients that keep a connection across several exchanges: HTTP/2 and WebSocket. Neither repeats a failed exchange. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { text } from 'node:stream/consumers';
import { WebSocket } from 'ws';
import type { TrafficTarget } from '../harness/traffic.ts';
import { GOING_AWAY } from './application.ts';

const TIMEOUT_MS = 10_000;
/** A client ends its WebSocket after this many messages, because commands that wait for open work would never return. */
const MESSAGES_PER_WEBSOCKET_COUNT = 8;

export interface Connection extends Disposable {
  /** Connects if necessary. Rejects if the exchange fails, or if the connection has broken since the previous one. */
  exchange(): Promise<unknown>;
}

export class Http2Connection implements Connection {
  readonly #url: string;
  #session: ClientHttp2Session | undefined;

  constructor({ host, port }: TrafficTarget) {
    this.#url = `http://${host}:${port}`;
  }

  /** Returns the ID of the backend that responded. */
  async exchange(): Promise<string> {
    const session = (this.#session ??= this.#connect());
    if (session.destroyed) this.#session = undefined;
    const path = `/h2/${randomUUID()}`;
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const stream = session.request({ ':path': path }, { signal });
    const [[headers], body] = await Promise.all([once(stream, 'response', { signal }), text(stream)]);
    if (headers[':status'] !== 200 || !body.includes(path)) throw new Error(`status ${headers[':status']} ${body}`);
    return JSON.parse(body).backend;
  }

  [Symbol.dispose](): void {
    this.#session?.destroy();
    this.#session = undefined;
  }

  #connect(): ClientHttp2Session {
    const session = connect(this.#url);
    session.once('goaway', () => (this.#session = undefined));
    // The current or the next request reports the failure.
    return session.on('error', () => undefined);
  }
}

export class WebSocketConnection implements Connection {
  readonly #url: string;
  #open: { readonly socket: WebSocket; readonly closed: Promise<number> } | undefined;
  #messagesCount = 0;

  constructor({ host, port }: TrafficTarget) {
    this.#url = `ws://${host}:${port}/socket`;
  }

  async exchange(): Promise<void> {
    const { socket, closed } = (this.#open ??= await this.#connect());
    const message = randomUUID();
    socket.send(message);
    const echo = once(socket, 'message', { signal: AbortSignal.timeout(TIMEOUT_MS) }).then(([data]) => String(data));
    const result = await Promise.race([echo, closed]);
    this.#messagesCount += 1;
    if (result !== message || this.#messagesCount % MESSAGES_PER_WEBSOCKET_COUNT === 0) this[Symbol.dispose]();
    if (result !== message && result !== GOING_AWAY) throw new Error(`received ${result} instead of the echo`);
  }

  [Symbol.dispose](): void {
    this.#open?.socket.close();
    this.#open = undefined;
  }

  async #connect() {
    const socket = new WebSocket(this.#url, { handshakeTimeout: TIMEOUT_MS });
    // An error also closes the socket, with a status that the next exchange reports.
    socket.on('error', () => undefined);
    const closed = new Promise<number>((resolve) => socket.once('close', resolve));
    await once(socket, 'open');
    return { socket, closed };
  }
}
