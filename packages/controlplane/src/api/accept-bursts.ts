/**
 * Accepts several API connections per event loop turn. libuv accepts only one, and a turn of a busy control thread
 * takes milliseconds, so the last connection of a client's pool would wait hundreds of them for its first response.
 *
 * This uses the internals of `net.Server`. With another version of Node.js, or without `node:ffi`, it does nothing.
 */
import type { Server } from 'node:net';
import { hasKnownSocketHandles, libcFunctions } from '@flotilla/shared/runtime';

/** Each connection may start a TLS handshake, and Raft's heartbeats wait for the end of the turn. */
const ACCEPTS_PER_TURN_MAX_COUNT = 16;
const SOCK_NONBLOCK_CLOEXEC = 0o2004000;
/** The constructor argument for a handle that is not a listener. */
const CONNECTED_HANDLE = 0;

interface TcpHandle {
  readonly fd: number;
  /** Takes ownership of the descriptor, unless it returns an error code. */
  open(fd: number): number;
  close(): void;
  onconnection: (status: number, client?: TcpHandle) => void;
}

function load() {
  return libcFunctions({
    accept4: { arguments: ['int32', 'buffer', 'buffer', 'int32'], return: 'int32' },
    close: { arguments: ['int32'], return: 'int32' },
  });
}

let libc: ReturnType<typeof load> | undefined;

/** Call it before the server listens. Every connection still passes Node's code, which enforces `maxConnections`. */
export function acceptInBursts(server: Server): void {
  if (!hasKnownSocketHandles()) return;
  server.on('listening', () => {
    const { _handle: listener } = server as unknown as { readonly _handle: TcpHandle | null };
    if (listener === null) return;
    const deliver = listener.onconnection.bind(listener);
    listener.onconnection = (status, client) => {
      deliver(status, client);
      if (client === undefined) return;
      for (let count = 1; count < ACCEPTS_PER_TURN_MAX_COUNT && server.listening; count++) {
        const next = accept(listener);
        if (next === null) return;
        deliver(0, next);
      }
    };
  });
}

/** Returns null if no connection is waiting. Errors such as EMFILE are left to libuv, which sees them next. */
function accept(listener: TcpHandle): TcpHandle | null {
  if (libc === undefined) libc = load();
  if (libc === null) return null;
  const fd = libc.accept4(listener.fd, null, null, SOCK_NONBLOCK_CLOEXEC);
  if (fd < 0) return null;
  const handle = new (listener.constructor as new (type: number) => TcpHandle)(CONNECTED_HANDLE);
  if (handle.open(fd) === 0) return handle;
  handle.close();
  libc.close(fd);
  return null;
}
