/**
 * Repeats one GET request on a keep-alive connection. Node's HTTP client takes several times the CPU time, which would
 * be a large part of an idle node's. The request is HTTP/1.0, so that a response is never chunked.
 */
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';
import type { HostPort } from '@flotilla/shared';

const RESPONSE_MAX_BYTES = 65_536;
const HEAD_END = '\r\n\r\n';
const NO_BYTES: Buffer = Buffer.alloc(0);

export interface PollTarget {
  readonly address: HostPort;
  /** The value of the `Host` header. */
  readonly authority: string;
  readonly path: string;
  /** Null for plain HTTP. */
  readonly tls: ConnectionOptions | null;
  readonly timeoutMs: number;
}

interface Pending {
  readonly resolve: (body: string) => void;
  readonly reject: (error: Error) => void;
  readonly timer: NodeJS.Timeout;
}

export class PollConnection {
  readonly #target: PollTarget;
  #socket: Socket | null = null;
  #pending: Pending | null = null;
  #received = NO_BYTES;

  constructor(target: PollTarget) {
    this.#target = target;
  }

  /** Resolves with the body of the response, whatever its status. Must not be called while a request is in flight. */
  get(): Promise<string> {
    const { authority, path, timeoutMs } = this.#target;
    return new Promise((resolve, reject) => {
      this.#socket ??= this.#connect();
      const timer = setTimeout(() => this.close(new Error(`timed out after ${timeoutMs} ms`)), timeoutMs);
      this.#pending = { resolve, reject, timer };
      this.#socket.write(`GET ${path} HTTP/1.0\r\nhost: ${authority}\r\nconnection: keep-alive${HEAD_END}`);
    });
  }

  /** Fails the request in flight. The next request opens a new connection. */
  close(error = new Error('connection closed')): void {
    this.#socket?.destroy();
    this.#socket = null;
    this.#finish()?.reject(error);
  }

  #connect(): Socket {
    const { address, tls } = this.#target;
    const { host, port } = address;
    const serverName = isIP(host) === 0 ? { servername: host } : {};
    const socket = tls === null ? connect(port, host) : connectTls({ ...tls, ...serverName, host, port });
    socket.on('data', (chunk: Buffer) => {
      this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
      if (this.#pending === null || this.#received.length > RESPONSE_MAX_BYTES)
        this.close(new Error('invalid response'));
      else this.#parse(false);
    });
    socket.on('end', () => {
      if (socket !== this.#socket) return;
      this.#parse(true);
      this.close();
    });
    socket.on('error', (error: Error) => (socket === this.#socket ? this.close(error) : undefined));
    return socket;
  }

  #parse(hasEnded: boolean): void {
    const received = this.#received;
    const headBytes = received.indexOf(HEAD_END);
    if (headBytes < 0) return;
    const head = received.toString('latin1', 0, headBytes);
    const length = /^content-length: *(\d+)/im.exec(head)?.[1];
    const body = received.subarray(headBytes + HEAD_END.length);
    if (length === undefined ? !hasEnded : body.length < Number(length)) return;
    this.#finish()?.resolve(body.toString());
    if (!/^connection: *keep-alive/im.test(head)) this.close();
  }

  #finish(): Pending | null {
    const pending = this.#pending;
    clearTimeout(pending?.timer);
    this.#pending = null;
    this.#received = NO_BYTES;
    return pending;
  }
}
