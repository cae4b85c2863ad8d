/** One instance of a user's application. It echoes requests and WebSocket messages, and can start slowly. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocketServer } from 'ws';

/** Responses take a moment, so that most commands find requests in progress. */
const RESPONSE_MS = 30;
/** The WebSocket status with which a stopping application tells its clients to reconnect. */
export const GOING_AWAY = 1001;

export class Application {
  readonly id: string;
  readonly address: string;
  readonly #port: number;
  readonly #server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    this.#respond(request, response).catch(() => response.destroy());
  });
  readonly #webSockets = new WebSocketServer({ server: this.#server, verifyClient: () => this.#isReady });
  #readyAtMs = 0;
  #openRequestsCount = 0;

  constructor(id: string, port: number) {
    this.id = id;
    this.address = `127.0.0.1:${port}`;
    this.#port = port;
    this.#webSockets.on('connection', (socket) => {
      socket.on('message', (data) => socket.send(data)).on('error', () => socket.terminate());
    });
  }

  /** The requests and WebSockets that a kill would break. Health checks do not count. */
  get openCount(): number {
    const open = [...this.#webSockets.clients].filter((socket) => socket.readyState === socket.OPEN);
    return this.#openRequestsCount + open.length;
  }

  get #isReady(): boolean {
    return performance.now() >= this.#readyAtMs;
  }

  /** Resolves once the port is open. For `bootMs` from then on, all requests and health checks get 503. */
  async start(bootMs = 0): Promise<void> {
    this.#readyAtMs = performance.now() + bootMs;
    await once(this.#server.listen(this.#port, '127.0.0.1'), 'listening');
  }

  /** Closes the WebSockets in an orderly way, and then everything else. */
  async stop(): Promise<void> {
    const closing = [...this.#webSockets.clients].map(
      (socket) => new Promise((resolve) => socket.once('close', resolve).close(GOING_AWAY)),
    );
    await Promise.all(closing);
    await this.kill();
  }

  async kill(): Promise<void> {
    for (const socket of this.#webSockets.clients) socket.terminate();
    await new Promise((resolve) => this.#server.close(resolve).closeAllConnections());
  }

  /** The port refuses connections for `downMs`. */
  async restart(downMs: number): Promise<void> {
    await this.stop();
    await sleep(downMs);
    await this.start();
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url: path } = request;
    if (!this.#isReady) return void response.writeHead(503).end(`${this.id} is starting`);
    if (path === '/ready') return void response.end();
    this.#openRequestsCount += 1;
    response.once('close', () => (this.#openRequestsCount -= 1));
    const [received] = await Promise.all([buffer(request), sleep(RESPONSE_MS)]);
    const body = { bytes: received.length, sha256: hash('sha256', received) };
    return void response.end(JSON.stringify({ backend: this.id, method, path, body }));
  }
}
