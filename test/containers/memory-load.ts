/** Backends and clients that make a node use memory: browsers that accept compression, and transfers that stall. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type ClientHttp2Session, connect, createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, connect as connectTcp, type Server, type Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { zstdDecompressSync } from 'node:zlib';
import { onTestFinished } from 'vitest';

const PAGE = Buffer.from(randomBytes(200_000).toString('hex'));
const PORT = 8080;
/** Hundreds of connections open at once on a saturated machine, and two lost SYNs exceed the default timeout. */
const CONNECT_MS = 30_000;
const HTTP2_OPTIONS = { maxSessionMemory: 1_000 };
const ignore = (): void => {};

/** Returns a configuration in which `/` is a page, and `/stalled` a backend that never reads. */
export async function startBackends(host: string): Promise<object> {
  async function pool(name: string, protocol: string, server: Server): Promise<object> {
    await once(server.listen({ host, port: 0, backlog: 4_096 }), 'listening');
    onTestFinished(() => void server.close());
    const backends = [{ id: name, address: `${host}:${(server.address() as AddressInfo).port}` }];
    return { name, backends, health: { protocol: 'none' }, upstream: { protocol, connectTimeoutMs: CONNECT_MS } };
  }
  const pages = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    request.resume().on('end', () => response.setHeader('content-type', 'text/html').end(PAGE));
  });
  const stalled = createHttp2Server(HTTP2_OPTIONS).on('stream', (stream) => stream.on('error', ignore));
  const routes = [{ match: { pathPrefix: '/stalled' }, pool: 'stalled' }, { pool: 'pages' }];
  const proxyProtocol = { accept: true, trusted: [`${host}/32`] };
  return {
    listeners: [{ name: 'web', port: PORT, protocol: 'http', proxyProtocol, filters: [{ type: 'compress' }], routes }],
    pools: [await pool('pages', 'http1', pages), await pool('stalled', 'h2c', stalled)],
  };
}

export class Clients {
  readonly #host: string;
  readonly #open: Socket[] = [];
  readonly #address: string | undefined;

  /** Without `address`, each connection comes from a different client. */
  constructor(host: string, address?: string) {
    this.#address = address;
    this.#host = host;
    onTestFinished(() => this.leave());
  }

  /** Loads six pages at once, one of them with an upload. Returns their encodings. */
  async browse(): Promise<string[]> {
    const session = await this.#session();
    return Promise.all(Array.from({ length: 6 }, async (_, at) => (await requestPage(session, at === 0))()));
  }

  /** Starts a download that stalls until the returned function is called. */
  async begin(): Promise<() => Promise<string>> {
    return requestPage(await this.#session(), false);
  }

  /** Adds stalled downloads and uploads. Rejects if the node refuses a request that follows them. */
  async stall(): Promise<void> {
    const session = await this.#session();
    for (let count = 0; count < 20; count++) session.request({ 'accept-encoding': 'br' }).on('error', ignore);
    for (let count = 0; count < 40; count++)
      session.request({ ':method': 'POST', ':path': '/stalled' }).on('error', ignore).write(PAGE);
    for (let count = 0; count < 5; count++) this.#connect().write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    await requestPage(session, true);
  }

  get hasLostConnection(): boolean {
    return this.#open.some(({ destroyed }) => destroyed);
  }

  leave(): void {
    for (const connection of this.#open.splice(0)) connection.destroy();
  }

  #connect(): Socket {
    const socket = connectTcp(PORT, this.#host).on('error', ignore);
    const count = this.#open.push(socket);
    const address = this.#address ?? `127.1.${(count >> 8) & 255}.${count & 255}`;
    socket.write(`PROXY TCP4 ${address} ${this.#host} 1024 ${PORT}\r\n`);
    return socket;
  }

  async #session(): Promise<ClientHttp2Session> {
    const socket = this.#connect();
    // Node.js aborts if a session takes over a socket that a failed write has closed.
    const error = await new Promise((resolve) => void socket.write('', resolve));
    if (error || socket.destroyed) throw new Error('the connection was refused');
    return connect(`http://${this.#host}`, { ...HTTP2_OPTIONS, createConnection: () => socket }).on('error', ignore);
  }
}

/** Waits for the head. The returned function reads and checks the body, and returns its encoding. */
async function requestPage(session: ClientHttp2Session, hasUpload: boolean): Promise<() => Promise<string>> {
  const stream = session.request({ ':method': hasUpload ? 'POST' : 'GET', 'accept-encoding': 'zstd' });
  if (hasUpload) stream.end(PAGE);
  const [head] = await Promise.race([once(stream.on('error', ignore), 'response'), once(stream, 'close')]);
  if (head?.[':status'] !== 200) throw new Error(`the request failed: ${head?.['x-flotilla-error']}`);
  return async () => {
    const encoding: string = head['content-encoding'] ?? 'identity';
    const body = await buffer(stream);
    if (!PAGE.equals(encoding === 'zstd' ? zstdDecompressSync(body) : body)) throw new Error('the body is wrong');
    return encoding;
  };
}
