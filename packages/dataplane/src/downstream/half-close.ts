/**
 * Finds out whether a client that sent FIN during a request has closed the connection, or only its sending side. TCP shows the
 * difference only when something is sent: a closed socket responds with a reset. So this sends the next byte of the response ahead
 * of time, where that byte is known. A client that is still there receives the same response as otherwise.
 */
import type { SocketWriter } from '../http1/socket-writer.ts';
import type { Exchange } from '../request/exchange.ts';

/** A client may send any other request and leave, and still expect it to be carried out. */
const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE']);

/** Every response begins so. With TLS, only a later probe shows that an earlier one was reset: an empty write reports no errors. */
const PROBES = 'HTTP';

export function probeClient(exchange: Exchange, out: SocketWriter, isBetweenChunks: boolean): void {
  // Fails if the reset has arrived. After the end of the stream, nothing reads from the socket any more.
  out.writeNothing();
  const next = PROBES[exchange.clientProbesCount];
  if (next === undefined || !out.isEmpty) return;
  if (!exchange.responded) {
    if (!SAFE_METHODS.has(exchange.head.method)) return;
    out.sendAhead(next);
  } else if (exchange.responseFraming === 'chunked' && isBetweenChunks) {
    // A chunk size may have leading zeros (RFC 9112, section 7.1).
    out.text('0');
    out.flush();
  } else return;
  exchange.clientProbesCount++;
}
