/** Lets a TLS server also accept connections without TLS on its port, while a cluster moves to TLS. */
import type { Socket } from 'node:net';
import type { Server } from 'node:tls';

/** The content type of a TLS handshake record (RFC 8446, section 5.1). No HTTP request or Raft hello starts with it. */
const TLS_HANDSHAKE = 0x16;
const FIRST_BYTE_TIMEOUT_MS = 10_000;

/**
 * While `isAllowed`, makes the server emit connections without TLS as `secureConnection` too. Call it before adding
 * `connection` listeners. Returns a function that closes those connections.
 */
export function admitPlaintext(server: Server, isAllowed: () => boolean): () => void {
  const admitted = new Set<Socket>();
  const listeners = server.listeners('connection');
  const startTls = (socket: Socket): void => {
    for (const listener of listeners) listener.call(server, socket);
  };
  const inspect = (socket: Socket): void => {
    const timer = setTimeout(() => socket.destroy(), FIRST_BYTE_TIMEOUT_MS).unref();
    socket.on('error', () => socket.destroy());
    socket.once('close', () => {
      clearTimeout(timer);
      admitted.delete(socket);
    });
    socket.once('data', (chunk: Buffer) => {
      clearTimeout(timer);
      socket.pause().unshift(chunk);
      if (chunk[0] === TLS_HANDSHAKE || !isAllowed()) return startTls(socket);
      admitted.add(socket);
      server.emit('secureConnection', socket);
      socket.resume();
    });
  };
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => (isAllowed() ? inspect(socket) : startTls(socket)));
  return () => admitted.forEach((socket) => socket.destroy());
}
