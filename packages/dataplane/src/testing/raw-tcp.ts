/** A raw TCP client and backend for tests. Both send exactly the given bytes, even if they are invalid HTTP. */
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { waitFor } from '@flotilla/shared/testing';

/** One end of a connection, which records the received bytes as a Latin-1 string. */
export class RawPeer {
  readonly socket: Socket;
  received = '';
  ended = false;
  closed = false;
  error: Error | null = null;

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => (this.received += chunk.toString('latin1')));
    socket.on('end', () => (this.ended = true));
    socket.on('close', () => (this.closed = true));
    socket.on('error', (error) => (this.error = error));
  }

  send(latin1: string): void {
    this.socket.write(latin1, 'latin1');
  }

  async until(what: string, condition: (received: string) => boolean): Promise<string> {
    await waitFor(`${what}; got ${JSON.stringify(this.received.slice(0, 2_000))}`, () => condition(this.received), {
      everyMs: 2,
    });
    return this.received;
  }

  async contains(text: string): Promise<string> {
    return this.until(JSON.stringify(text), (received) => received.includes(text));
  }

  /** Waits until the peer closes the connection and returns everything received. */
  async toEnd(): Promise<string> {
    await waitFor(`end of ${JSON.stringify(this.received.slice(0, 500))}`, () => this.ended || this.closed, {
      everyMs: 2,
    });
    return this.received;
  }
}

export async function rawClient(port: number): Promise<RawPeer> {
  const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true });
  const peer = new RawPeer(socket);
  await new Promise<void>((resolve, reject) => {
    socket.once('connect', resolve);
    socket.once('error', reject);
  });
  return peer;
}

/** Sends a request and reads until the proxy closes the connection. */
export async function rawRequest(port: number, latin1: string): Promise<string> {
  const client = await rawClient(port);
  client.send(latin1);
  const response = await client.toEnd();
  client.socket.destroy();
  return response;
}

/** Counts the complete requests in `received`, using Content-Length or chunked framing to find the end of a body. */
function requestCount(received: string): number {
  let count = 0;
  let offset = 0;
  for (;;) {
    const headEnd = received.indexOf('\r\n\r\n', offset);
    if (headEnd < 0) return count;
    const head = received.slice(offset, headEnd).toLowerCase();
    offset = headEnd + 4;
    if (head.includes('transfer-encoding: chunked')) {
      const end = received.startsWith('0\r\n', offset) ? offset : received.indexOf('\r\n0\r\n', offset);
      const stop = end < 0 ? -1 : received.indexOf('\r\n\r\n', end);
      if (stop < 0) return count;
      offset = stop + 4;
    } else {
      const mark = head.indexOf('content-length: ');
      offset += mark < 0 ? 0 : Number.parseInt(head.slice(mark + 16), 10);
    }
    if (offset > received.length) return count;
    count++;
  }
}

export class RawBackend {
  readonly peers: RawPeer[] = [];
  #server: Server;

  constructor(server: Server) {
    this.#server = server;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Everything received on all connections. */
  get received(): string {
    return this.peers.map((peer) => peer.received).join('');
  }

  async peer(index = 0): Promise<RawPeer> {
    return waitFor(`connection ${index}`, () => this.peers[index], { everyMs: 2 });
  }

  async close(): Promise<void> {
    for (const peer of this.peers) peer.socket.destroy();
    if (this.#server.listening) await new Promise<void>((resolve) => this.#server.close(() => resolve()));
  }

  /** Starts a backend that replies to each complete request with the result of `respond`. Null sends nothing. */
  static async start(respond: (request: number, peer: RawPeer) => string | null, port = 0): Promise<RawBackend> {
    const server = createServer({ allowHalfOpen: true, noDelay: true });
    const backend = new RawBackend(server);
    server.on('connection', (socket) => {
      const peer = new RawPeer(socket);
      backend.peers.push(peer);
      let respondedCount = 0;
      socket.on('data', () => {
        while (respondedCount < requestCount(peer.received)) {
          const text = respond(respondedCount++, peer);
          if (text !== null && !socket.destroyed) peer.send(text);
        }
      });
      socket.on('end', () => {
        if (!socket.destroyed) socket.end();
      });
    });
    await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
    return backend;
  }
}

export const OK_RESPONSE = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';
