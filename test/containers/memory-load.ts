/** Backends and clients that make a node use memory: browsers that accept compression, and transfers that stall. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type ClientHttp2Session, connect, createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, connect as connectTcp, type Server } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { zstdDecompressSync } from 'node:zlib';
import { onTestFinished } from 'vitest';

const PAGE = Buffer.from(randomBytes(200_000).toString('hex'));
const PORT = 8080;
const HTTP2_OPTIONS = { maxSessionMemory: 1_000 };
const ignore = (): void => {};

/** Returns a configuration in which `/` is a page, and `/stalled` a backend that never reads. */
export async function startBackends(host: string): Promise<object> {
  async function pool(name: string, protocol: string, server: Server): Promise<object> {
    await once(server.listen({ host, port: 0, backlog: 4_096 }), 'listening');
    onTestFinished(() => void server.close());
    const backends = [{ id: name, address: `${host}:${(server.address() as AddressInfo).port}` }];
    return { name, backends, health: { protocol: 'none' }, upstream: { protocol } };
  }
  const pages = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    request.resume().on('end', () => response.setHeader('content-type', 'text/html').end(PAGE));
  });
  const stalled = createHttp2Server(HTTP2_OPTIONS).on('stream', (stream) => stream.on('error', ignore));
  const routes = [{ match: { pathPrefix: '/stalled' }, pool: 'stalled' }, { pool: 'pages' }];
  return {
    listeners: [{ name: 'web', port: PORT, protocol: 'http', filters: [{ type: 'compress' }], routes }],
    pools: [await pool('pages', 'http1', pages), await pool('stalled', 'h2c', stalled)],
  };
}

export class Clients {
  readonly #host: string;
  readonly #open: { destroy(): void }[] = [];

  constructor(host: string) {
    this.#host = host;
    onTestFinished(() => this.leave());
  }

  /** Loads six pages at once, one of them with an upload. Returns their encodings. */
  browse(): Promise<string[]> {
    const session = this.#session();
    return Promise.all(Array.from({ length: 6 }, async (_, at) => (await requestPage(session, at === 0))()));
  }

  /** Starts a download that stalls until the returned function is called. */
  begin(): Promise<() => Promise<string>> {
    return requestPage(this.#session(), false);
  }

  /** Adds stalled downloads and uploads. Rejects if the node refuses a request that follows them. */
  async stall(): Promise<void> {
    const session = this.#session();
    for (let count = 0; count < 20; count++) session.request({ 'accept-encoding': 'br' }).on('error', ignore);
    for (let count = 0; count < 40; count++)
      session.request({ ':method': 'POST', ':path': '/stalled' }).on('error', ignore).write(PAGE);
    for (let count = 0; count < 5; count++) {
      const socket = connectTcp(PORT, this.#host).on('error', ignore);
      socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
      this.#open.push(socket);
    }
    await requestPage(session, true);
  }

  leave(): void {
    for (const connection of this.#open.splice(0)) connection.destroy();
  }

  #session(): ClientHttp2Session {
    const socket = connectTcp(PORT, this.#host);
    this.#open.push(socket);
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
