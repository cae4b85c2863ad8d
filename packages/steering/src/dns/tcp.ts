/** DNS over TCP on one address (RFC 7766), with support for pipelined queries. */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { addressBytes } from '@flotilla/shared';
import {
  CONNECTION_BUSY_IDLE_MS,
  CONNECTION_IDLE_MS,
  CONNECTIONS_MAX_COUNT,
  CONNECTIONS_NETWORK_MAX_COUNT,
  UNSENT_MAX_BYTES,
} from './limits.ts';
import { networkOf } from './rate-limit.ts';

const LENGTH_BYTES = 2;

/** Returns the response to a query, which is valid until the next call, or null to close the connection. */
type Responder = (message: Buffer, client: Buffer) => Buffer | null;

/** Open connections on all addresses of a node. */
export class Connections {
  readonly #sockets = new Map<Socket, string>();
  readonly #networks = new Map<string, number>();
  readonly #idleMs: number;

  constructor(idleMs = CONNECTION_IDLE_MS) {
    this.#idleMs = idleMs;
  }

  /** Tracks a new connection. Returns false, and does not track it, if a connection limit is reached. */
  admit(socket: Socket): boolean {
    const network = networkOf(socket.remoteAddress ?? '');
    const networkCount = this.#networks.get(network) ?? 0;
    if (this.#sockets.size >= CONNECTIONS_MAX_COUNT || networkCount >= CONNECTIONS_NETWORK_MAX_COUNT) return false;
    this.#sockets.set(socket, network);
    this.#networks.set(network, networkCount + 1);
    socket.once('close', () => this.#drop(socket, network));
    return true;
  }

  get idleMs(): number {
    return this.#sockets.size * 2 > CONNECTIONS_MAX_COUNT ? CONNECTION_BUSY_IDLE_MS : this.#idleMs;
  }

  closeAll(): void {
    for (const socket of this.#sockets.keys()) socket.destroy();
  }

  #drop(socket: Socket, network: string): void {
    this.#sockets.delete(socket);
    const left = (this.#networks.get(network) ?? 1) - 1;
    if (left === 0) this.#networks.delete(network);
    else this.#networks.set(network, left);
  }
}

export async function listenTcp(
  endpoint: { readonly address: string; readonly port: number },
  respond: Responder,
  connections: Connections,
): Promise<Server> {
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => undefined);
    if (connections.admit(socket)) serve(socket, respond, connections);
    else socket.destroy();
  });
  await once(server.listen({ host: endpoint.address, port: endpoint.port, exclusive: true }), 'listening');
  server.on('error', () => undefined);
  return server;
}

function serve(socket: Socket, respond: Responder, connections: Connections): void {
  const client = addressBytes(socket.remoteAddress ?? '0.0.0.0');
  let rest: Buffer = Buffer.alloc(0);
  // Only a complete query resets the idle timer, so a client cannot hold a connection by
  // trickling bytes or not reading.
  let idle = setTimeout(() => socket.destroy(), connections.idleMs);
  socket.once('close', () => clearTimeout(idle));

  const answerAll = (): void => {
    let at = 0;
    while (socket.writableLength <= UNSENT_MAX_BYTES && rest.length - at >= LENGTH_BYTES) {
      const end = at + LENGTH_BYTES + rest.readUInt16BE(at);
      if (end > rest.length) break;
      const answer = respond(rest.subarray(at + LENGTH_BYTES, end), client);
      at = end;
      if (answer === null) return void socket.destroy();
      const length = Buffer.allocUnsafe(LENGTH_BYTES);
      length.writeUInt16BE(answer.length);
      socket.write(Buffer.concat([length, answer]));
    }
    if (at > 0) {
      rest = rest.subarray(at);
      clearTimeout(idle);
      idle = setTimeout(() => socket.destroy(), connections.idleMs);
    }
    if (socket.writableLength > UNSENT_MAX_BYTES) socket.pause();
  };

  socket.on('data', (data: Buffer) => {
    rest = rest.length === 0 ? data : Buffer.concat([rest, data]);
    answerAll();
  });
  socket.on('drain', () => {
    answerAll();
    if (socket.writableLength <= UNSENT_MAX_BYTES) socket.resume();
  });
}
