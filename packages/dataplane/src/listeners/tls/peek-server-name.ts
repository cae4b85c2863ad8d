/** Reads the server name of a TLS connection and puts the bytes back, so that the handshake can begin afterwards. */
import type { Wire } from '../../wire/wire.ts';
import { type ClientHello, parseClientHello, TOO_LARGE } from './client-hello.ts';

/**
 * Leaves the socket paused. Passes an empty name for an invalid ClientHello, and disconnects if it is too large.
 * `onEmpty` is called if the client ends the connection before it has sent anything.
 */
export function peekServerName(socket: Wire, done: (hello: ClientHello) => void, onEmpty?: () => void): void {
  let seen: Buffer | null = null;
  const destroy = (): void => {
    if (seen === null) onEmpty?.();
    socket.destroy();
  };
  const read = (chunk: Buffer): void => {
    seen = seen === null ? chunk : Buffer.concat([seen, chunk]);
    const result = parseClientHello(seen);
    if (result.type === 'more') return;
    socket.off('data', read);
    socket.off('end', destroy);
    // OpenSSL may accept this ClientHello, and without its name, the connection would take the wrong route.
    if (result === TOO_LARGE) return destroy();
    socket.pause();
    socket.unshift(seen);
    done(result.type === 'hello' ? result : { type: 'hello', serverName: '' });
  };
  socket.on('data', read);
  socket.on('end', destroy);
  socket.resume();
}
