/**
 * A TCP server that accepts connections as wires. Plain TCP connections use their handle directly if this Node.js
 * version supports it. All others are Node.js sockets.
 */
import { createServer } from 'node:net';
import type { Server } from 'node:net';
import { handleOf } from './native.ts';
import type { TcpHandle } from './native.ts';
import { TcpWire } from './tcp-wire.ts';
import type { Wire } from './wire.ts';

export interface WireServerOptions {
  /** Whether this connection needs a Node.js socket, as TLS does. */
  needsSocket(client: TcpHandle): boolean;
  accepted(wire: Wire): void;
}

/** Creates the server. The caller must call `listen`. */
export function createWireServer(options: WireServerOptions): Server {
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    // Keep an error from crashing the thread before the new owner has added its own handler.
    socket.on('error', () => socket.destroy());
    options.accepted(socket);
  });
  server.on('listening', () => {
    const handle = handleOf(server);
    if (handle !== null) takeOver(handle, options);
  });
  return server;
}

function takeOver(handle: TcpHandle, { needsSocket, accepted }: WireServerOptions): void {
  const acceptSocket = handle.onconnection;
  if (acceptSocket === undefined) return;
  // Accepted connections inherit TCP_NODELAY, which saves a system call for each.
  handle.setNoDelay(true);
  handle.onconnection = function accept(status, client) {
    if (status !== 0 || client === undefined || needsSocket(client)) acceptSocket.call(handle, status, client);
    else accepted(new TcpWire(client));
  };
}
