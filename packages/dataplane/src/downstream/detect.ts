/**
 * Detects a client's HTTP version: from ALPN with TLS, otherwise from the first bytes. HTTP/2 with prior knowledge
 * starts with a preface that is not a valid HTTP/1.1 request. No response is sent while the input matches the preface.
 */
import type { Accepted, ClientConnection, OpenRequest } from '../base/connection.ts';
import { PREFACE } from '../http2/protocol.ts';
import { receive } from '../wire/receive.ts';
import { Http1Connection } from './http1-connection.ts';
import { Http2Connection } from './http2-connection.ts';

/** `PRI * HTTP/2.0`, the part of the preface that is enough to identify HTTP/2. */
const SIGNATURE = Buffer.from(PREFACE.slice(0, 14), 'latin1');

export function acceptHttp(accepted: Accepted): ClientConnection {
  if (accepted.tls === null) return new UndecidedConnection(accepted);
  return accepted.tls.alpn === 'h2' ? new Http2Connection(accepted) : new Http1Connection(accepted);
}

/**
 * Treats the connection as HTTP/1.1 until the preface is recognized. A partial preface could also be the start of a
 * request, so the header timeout applies to it.
 */
class UndecidedConnection implements ClientConnection {
  readonly #accepted: Accepted;
  readonly #http1: Http1Connection;
  #http2: Http2Connection | null = null;
  #isEnding = false;
  /** The number of signature bytes received so far. */
  #seen = 0;

  constructor(accepted: Accepted) {
    this.#accepted = accepted;
    this.#http1 = new Http1Connection(accepted);
    receive(accepted.socket, this);
  }

  isFinished(): boolean {
    return this.#http2?.isFinished() === true;
  }

  close(): void {
    (this.#http2 ?? this.#http1).close();
  }

  expire(): void {
    this.#isEnding = true;
    (this.#http2 ?? this.#http1).expire();
  }

  countBlockedStreams(): number {
    return this.#http2?.countBlockedStreams() ?? 0;
  }

  forEachRequest(visit: (request: OpenRequest) => void): void {
    (this.#http2 ?? this.#http1).forEachRequest(visit);
  }

  destroy(reason?: string): void {
    if (this.#http2 === null) this.#http1.destroy(reason);
    else this.#http2.destroy(reason);
  }

  received(buffer: Buffer, length: number): void {
    let at = 0;
    while (at < length && this.#seen < SIGNATURE.length && buffer[at] === SIGNATURE[this.#seen]) {
      this.#seen++;
      at++;
    }
    if (this.#seen === SIGNATURE.length) this.#becomeHttp2(buffer, at, length);
    else {
      if (at < length) receive(this.#accepted.socket, this.#http1);
      this.#http1.received(buffer, length);
    }
  }

  #becomeHttp2(buffer: Buffer, start: number, length: number): void {
    this.#http1.release();
    const http2 = new Http2Connection(this.#accepted);
    this.#http2 = http2;
    if (this.#isEnding) http2.expire();
    const all = Buffer.concat([SIGNATURE, buffer.subarray(start, length)]);
    http2.received(all, all.length);
  }
}
