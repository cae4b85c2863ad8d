/** Opens a plain TCP connection to a backend, for HTTP or raw streams, that reads without allocating. */
import { connect } from 'node:net';
import type { Socket } from 'node:net';
import { handleOf, native } from './native.ts';

/** The read buffer shared by all of these connections. */
const READ_BUFFER = Buffer.allocUnsafeSlow(65_536);

/** The buffer passed to `received` is valid only during the call. The socket allows half-open and emits no `data`. */
export function dialPlain(
  target: { readonly host: string; readonly port: number },
  received: (buffer: Buffer, length: number) => void,
): Socket {
  const callback = (length: number) => {
    received(READ_BUFFER, length);
    return true;
  };
  const onread = { buffer: READ_BUFFER, callback };
  const socket = connect({ host: target.host, port: target.port, noDelay: true, allowHalfOpen: true, onread });
  socket.once('connect', () => readDirectly(socket, received));
  return socket;
}

/** Delivers data straight from the handle. EOF and errors still go through the socket. */
function readDirectly(socket: Socket, received: (buffer: Buffer, length: number) => void): void {
  const handle = handleOf(socket);
  if (handle === null || native === null) return;
  const { lastRead } = native;
  const { onread } = handle;
  handle.onread = () => {
    const length = lastRead();
    if (length > 0) received(READ_BUFFER, length);
    else onread.call(handle);
  };
}
