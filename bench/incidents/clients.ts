/** Clients with one source address each, which keep their connections to one port. */
import { type ClientHttp2Session, connect as connectHttp2, constants } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { CHECK_PATH, OK_FRAME, SOCKETS_PREFIX } from './backend.ts';

const READY_TIMEOUT_MS = 60_000;
const READY_POLL_MS = 200;
const POST_BODY = 'order';
const UPGRADE_FIELDS =
  'Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n';

export interface Request {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  /** The time for which a worker sleeps. */
  readonly workMs: number;
  readonly timeoutMs: number;
}

export interface Client {
  /** Resolves with true if a complete response with status 200, or the message of a WebSocket, arrives in time. */
  send(request: Request): Promise<boolean>;
  /** Closes the idle connections. */
  close(): void;
}

const open = (localAddress: string, port: number): Socket =>
  connect({ host: '127.0.0.1', port, localAddress, noDelay: true });

/** A `close` event follows every error, and reports the failure. */
const ignore = (): void => undefined;

/** Parses only what the backends and contestants send, because `node:http` would use more CPU time than they do. */
export class Http1Client implements Client {
  readonly #address: string;
  readonly #port: number;
  readonly #cookies: Map<string, string> | null;
  #idle: Socket[] = [];

  constructor(address: string, port: number, keepsCookies = false) {
    this.#cookies = keepsCookies ? new Map() : null;
    this.#address = address;
    this.#port = port;
  }

  send({ method, path, workMs, timeoutMs }: Request): Promise<boolean> {
    this.#idle = this.#idle.filter((socket) => socket.readable);
    const socket = this.#idle.pop() ?? open(this.#address, this.#port).setEncoding('latin1').on('error', ignore);
    const cookie = this.#cookies?.size ? `Cookie: ${[...this.#cookies.values()].join('; ')}\r\n` : '';
    const upgrade = path.startsWith(SOCKETS_PREFIX) ? UPGRADE_FIELDS : '';
    const head = `${method} ${path} HTTP/1.1\r\nHost: 127.0.0.1:${this.#port}\r\nX-Work-Ms: ${workMs}\r\n${cookie}${upgrade}`;
    socket.write(method === 'POST' ? `${head}Content-Length: ${POST_BODY.length}\r\n\r\n${POST_BODY}` : `${head}\r\n`);
    return new Promise((resolve) => {
      let response = '';
      const finish = (isOk: boolean, isReusable: boolean): void => {
        clearTimeout(timer);
        socket.off('data', read).off('close', fail);
        if (isReusable) this.#idle.push(socket);
        else socket.destroy();
        resolve(isOk);
      };
      const fail = (): void => finish(false, false);
      const read = (text: string): void => {
        response += text;
        if (response.startsWith('HTTP/1.1 101') && response.endsWith(OK_FRAME)) return finish(true, false);
        if (!isComplete(response)) return;
        if (this.#cookies !== null)
          for (const [, pair = '', name = ''] of response.matchAll(/^set-cookie: *(([^=]+)=[^;\r]*)/gim))
            this.#cookies.set(name, pair);
        finish(response.startsWith('HTTP/1.1 200'), !/^connection: *close/im.test(response));
      };
      const timer = setTimeout(fail, timeoutMs);
      socket.on('data', read).on('close', fail);
    });
  }

  close(): void {
    for (const socket of this.#idle) socket.destroy();
  }
}

function isComplete(response: string): boolean {
  const headEnd = response.indexOf('\r\n\r\n');
  if (headEnd < 0) return false;
  const length = /^content-length: *(\d+)/im.exec(response)?.[1];
  return length === undefined ? response.endsWith('\r\n0\r\n\r\n') : response.length >= headEnd + 4 + Number(length);
}

export class Http2Client implements Client {
  readonly #address: string;
  readonly #port: number;
  #session: ClientHttp2Session | null = null;

  constructor(address: string, port: number) {
    this.#address = address;
    this.#port = port;
  }

  send({ method, path, workMs, timeoutMs }: Request): Promise<boolean> {
    if (this.#session === null || this.#session.closed || this.#session.destroyed) {
      const createConnection = (): Socket => open(this.#address, this.#port);
      this.#session = connectHttp2(`http://127.0.0.1:${this.#port}`, { createConnection }).on('error', ignore);
    }
    const stream = this.#session.request({ ':method': method, ':path': path, 'x-work-ms': workMs });
    if (method === 'POST') stream.end(POST_BODY);
    return new Promise((resolve) => {
      let isOk = false;
      const timer = setTimeout(() => {
        resolve(false);
        stream.close(constants.NGHTTP2_CANCEL);
      }, timeoutMs);
      stream.once('response', (fields) => (isOk = fields[':status'] === 200));
      stream.once('close', () => {
        clearTimeout(timer);
        resolve(isOk && stream.rstCode === constants.NGHTTP2_NO_ERROR);
      });
      stream.on('error', ignore).resume();
    });
  }

  close(): void {
    this.#session?.destroy();
  }
}

export async function untilReady(client: Client, name: string, path = CHECK_PATH): Promise<void> {
  const endMs = performance.now() + READY_TIMEOUT_MS;
  while (!(await client.send({ method: 'GET', path, workMs: 0, timeoutMs: READY_TIMEOUT_MS }))) {
    if (performance.now() > endMs) throw new Error(`${name} did not get ready`);
    await sleep(READY_POLL_MS);
  }
}
