/**
 * Keeps a socket readable after a write fails. Node.js normally discards unread data then, which loses the response of
 * a peer that rejects an upload and closes the connection.
 */
import type { Socket } from 'node:net';
import { NativeWire } from './native-wire.ts';
import type { Wire } from './wire.ts';

type WriteCallback = (error?: Error | null) => void;

/** Makes the socket discard writes once the peer has closed, instead of being destroyed. Calls `failed` once. */
export function keepReadingOnWriteError(wire: Wire, failed: () => void = () => {}): void {
  if (wire instanceof NativeWire) wire.output.onError = failed;
  else wrapWrites(wire as Socket, failed);
}

function wrapWrites(socket: Socket, failed: () => void): void {
  const { _write: write, _writev: writev } = socket;
  let isPeerClosed = false;
  // Streams pass the same callback for every write, so cache its wrapper.
  let original: WriteCallback | null = null;
  let wrapped: WriteCallback = () => {};
  const wrap = (callback: WriteCallback): WriteCallback => {
    if (callback === original) return wrapped;
    original = callback;
    wrapped = (error) => {
      if (!isPeerClosedError(error)) {
        callback(error);
        return;
      }
      isPeerClosed = true;
      failed();
      callback();
    };
    return wrapped;
  };
  socket._write = (chunk, encoding, callback) => {
    if (isPeerClosed) callback();
    else write.call(socket, chunk, encoding, wrap(callback));
  };
  if (writev !== undefined)
    socket._writev = (chunks, callback) => {
      if (isPeerClosed) callback();
      else writev.call(socket, chunks, wrap(callback));
    };
}

/** Whether a write failed because the peer has closed. Received data can still be read, and EOF follows. */
function isPeerClosedError(error: Error | null | undefined): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'EPIPE' || error.code === 'ECONNRESET');
}
