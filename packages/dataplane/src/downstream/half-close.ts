/**
 * Detects whether a client that sent FIN during a request has closed the connection or only half-closed it. TCP reveals
 * the difference only on a write, which a closed socket answers with a reset. So the next byte of the response is sent
 * early, if it is known. A client that is still reading receives an unchanged response.
 */
import type { SocketWriter } from '../http1/socket-writer.ts';
import type { Exchange } from '../request/exchange.ts';

/** Only these methods are probed. With other methods, a client may disconnect and still expect the request to run. */
const SAFE_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE']);

/**
 * The first bytes of every response. TLS needs several probes, because an empty write does not report that an earlier
 * probe was reset.
 */
const PROBES = 'HTTP';

export function probeClient(exchange: Exchange, out: SocketWriter, isBetweenChunks: boolean): void {
  // This write fails if a reset has arrived. No read would detect it, because reading stops at end of stream.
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
