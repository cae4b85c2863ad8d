/** Connects to a listener, and leaves before a request. The proxy counts such a connection neither as a client nor as an error. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import { VISIT_PROTOCOL } from '@flotilla/shared';

const TIMEOUT_MS = 2_000;

/**
 * - reached: a program has accepted the connection and closed it in turn, which the kernel alone would not do.
 * - denied: the listener does not admit this node.
 * - local: this machine has answered itself, as a previous holder does while it has connections.
 * - refused, silent: no listener has got the connection.
 */
export type VisitResult = 'reached' | 'denied' | 'local' | 'refused' | 'silent';

export function visitPort(host: string, port: number): Promise<VisitResult> {
  const { promise, resolve } = Promise.withResolvers<VisitResult>();
  const socket = connect({ host, port });
  const timer = setTimeout(resolve, TIMEOUT_MS, 'silent').unref();
  socket.on('connect', () => {
    if (socket.localAddress === socket.remoteAddress) resolve('local');
  });
  socket.on('end', () => resolve('reached'));
  socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => {
    if (['ECONNRESET', 'EPIPE', 'ENOTCONN'].includes(code)) resolve('denied');
    else resolve(code === 'ECONNREFUSED' ? 'refused' : 'silent');
  });
  socket.resume().end().unref();
  return promise.finally(() => {
    clearTimeout(timer);
    socket.destroy();
  });
}

let secureContext: SecureContext | undefined;

/** Returns what is wrong with the certificate that a host gets, '' if nothing is, or null if there was no handshake. */
export async function visitHost(ip: string, port: number, host: string): Promise<string | null> {
  const servername = host.replace(/^\*/, 'any');
  // Only the clients know which CAs they trust, so the chain is not verified.
  secureContext ??= createSecureContext({ ca: [] });
  const ALPNProtocols = ['h2', 'http/1.1', VISIT_PROTOCOL];
  const socket = connectTls({ host: ip, port, servername, secureContext, ALPNProtocols, rejectUnauthorized: false });
  try {
    await once(socket.unref(), 'secureConnect', { signal: AbortSignal.timeout(TIMEOUT_MS) });
    const certificate = socket.getPeerX509Certificate();
    if (certificate?.checkHost(servername, { subject: 'never' }) === undefined) return 'does not have that name';
    if (certificate.validToDate.getTime() < Date.now()) return 'has expired';
    return certificate.validFromDate.getTime() > Date.now() ? 'is not valid yet' : '';
  } catch {
    return null;
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}
