/** Uses private fields of the sockets and servers of Node.js, for what has no public API. */
import type { Socket as DatagramSocket } from 'node:dgram';
import type { Server as TcpServer, Socket } from 'node:net';
import type { SecureContext, Server } from 'node:tls';
import { hasKnownSocketHandles } from './nodejs.ts';

interface Handle {
  readonly fd: number;
  readonly bytesWritten: number;
  /** The TCP handle of a TLS handle. */
  readonly _parent?: Handle;
}

const isKnown = hasKnownSocketHandles();

function tcpHandleOf(socket: Socket | TcpServer): Handle | null {
  const handle = isKnown ? ((socket as { _handle?: Handle | null })._handle ?? null) : null;
  return handle?._parent ?? handle;
}

/** Returns -1 if the socket is closed, or this version of Node.js is not known. */
export const descriptorOf = (socket: Socket | TcpServer): number => tcpHandleOf(socket)?.fd ?? -1;

/** Returns the number of bytes written to the TCP connection, including TLS overhead, or -1 if it is unknown. */
export const bytesWritten = (socket: Socket): number => tcpHandleOf(socket)?.bytesWritten ?? -1;

/** Closes the handle of a socket that failed to connect, which libuv cannot reuse. The next `connect` creates one. */
export function discardHandle(socket: Socket): void {
  const fields = socket as unknown as { _handle?: { close(): void } | null };
  fields._handle?.close();
  fields._handle = null;
}

let stateKey: symbol | undefined;

/** Returns the descriptor of a bound socket, or -1. */
export function datagramDescriptorOf(socket: DatagramSocket): number {
  if (!isKnown) return -1;
  stateKey ??= Object.getOwnPropertySymbols(socket).find(({ description }) => description === 'state symbol');
  const fields = socket as unknown as Record<symbol, { handle?: { fd?: number } }>;
  return stateKey === undefined ? -1 : (fields[stateKey]?.handle?.fd ?? -1);
}

/** `SNICallback`, the public way to replace a server's context, is not called for clients without a server name. */
export function replaceSecureContext(server: Server, context: SecureContext): void {
  Object.assign(server, { _sharedCreds: context });
}
