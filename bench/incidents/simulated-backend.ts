/**
 * A backend with a fixed number of workers that only sleep, and a backlog in front of them. Like gunicorn and PHP-FPM,
 * it works on a request even if the client has left.
 */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createHttp2Server, type Http2ServerRequest, type Http2ServerResponse } from 'node:http2';
import type { Server, Socket } from 'node:net';
import { type Backend, type Behavior, CHECK_PATH, HEALTHY, type Journal, OK_FRAME } from './backend.ts';
import type { Variant } from './variants.ts';

/** Multiples of the golden ratio spread errors evenly, so that each contestant meets the same number. */
const GOLDEN_RATIO = 0.618;
const KEEP_ALIVE_MS = 600_000;
/** RFC 6455 §1.3. */
const WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11';

interface Job {
  readonly workMs: number;
  readonly respond: () => void;
}

export class SimulatedBackend implements Backend {
  readonly port: number;
  readonly #variant: Variant;
  readonly #address: string;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  readonly #journal: Journal = { requests: [], oversleptMs: [] };
  readonly #backlog: Job[] = [];
  /** What the backend would have done by now if it did not hang. */
  readonly #suspended: (() => void)[] = [];
  #behavior = HEALTHY;
  #busyCount = 0;

  constructor(port: number, variant: Variant, address = '127.0.0.1') {
    this.#address = address;
    this.port = port;
    this.#variant = variant;
    this.#server =
      variant.protocol === 'h2c'
        ? createHttp2Server((request, response) => this.#receive(request, response))
        : createServer({ keepAliveTimeout: KEEP_ALIVE_MS }, (request, response) => this.#receive(request, response));
    this.#server.on('upgrade', acceptWebSocket);
    this.#server.on('connection', (socket) => {
      this.#sockets.add(socket.setNoDelay().once('close', () => this.#sockets.delete(socket)));
    });
  }

  async start(): Promise<void> {
    await once(this.#server.listen(this.port, this.#address), 'listening');
  }

  kill(): Promise<void> {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    this.#backlog.length = 0;
    return Promise.resolve();
  }

  behave(behavior: Behavior): void {
    this.#behavior = behavior;
    for (const action of this.#suspended.splice(0)) this.#unlessHung(action);
    this.#work();
  }

  journal(): Journal {
    return this.#journal;
  }

  #receive(request: IncomingMessage | Http2ServerRequest, response: ServerResponse | Http2ServerResponse): void {
    request.resume();
    const respond = (): void => void response.end('ok');
    const { checkMs, errorRatio } = this.#behavior;
    if (request.url === CHECK_PATH) {
      if (this.#variant.checks === 'bypass') setTimeout(() => this.#unlessHung(respond), checkMs);
      else this.#backlog.push({ workMs: checkMs, respond });
    } else {
      const count = this.#journal.requests.push(`${request.method} ${request.url}`);
      if ((count * GOLDEN_RATIO) % 1 < errorRatio) {
        response.statusCode = 500;
        response.end();
      } else this.#backlog.push({ workMs: Number(request.headers['x-work-ms']), respond });
    }
    this.#work();
  }

  #work(): void {
    while (!this.#behavior.hangs && this.#busyCount < this.#variant.workers) {
      const job = this.#backlog.shift();
      if (job === undefined) return;
      const sleepMs = job.workMs * this.#behavior.slowdown;
      if (sleepMs === 0) {
        job.respond();
        continue;
      }
      this.#busyCount++;
      const dueMs = performance.now() + sleepMs;
      setTimeout(() => {
        this.#journal.oversleptMs.push(performance.now() - dueMs);
        this.#unlessHung(() => this.#finish(job));
      }, sleepMs).unref();
    }
  }

  #finish(job: Job): void {
    this.#busyCount--;
    job.respond();
    this.#work();
  }

  #unlessHung(action: () => void): void {
    if (this.#behavior.hangs) this.#suspended.push(action);
    else action();
  }
}

/** Sends one message after the time that the request asks for. It needs no worker. */
function acceptWebSocket({ headers }: IncomingMessage, socket: Socket): void {
  const accept = hash('sha1', `${headers['sec-websocket-key']}${WEBSOCKET_GUID}`, 'base64');
  const fields = `Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: ${accept}`;
  socket.on('error', () => socket.destroy()).write(`HTTP/1.1 101 Switching Protocols\r\n${fields}\r\n\r\n`);
  setTimeout(() => socket.resume().end(OK_FRAME, 'latin1'), Number(headers['x-work-ms'])).unref();
}
