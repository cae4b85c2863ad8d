/** Judges the certificate that a listener presents for a host by its names and dates, as every client does. */
import { once } from 'node:events';
import { isIP } from 'node:net';
import { connect, createSecureContext, type SecureContext } from 'node:tls';
import { VISIT_PROTOCOL } from '@flotilla/shared';

let secureContext: SecureContext | undefined;

/** Returns what is wrong with the certificate, or '' if nothing is. Rejects if there was no handshake. */
export async function certificateFault(ip: string, port: number, host: string, timeoutMs: number): Promise<string> {
  const name = host.replace(/^\*/, 'any').replaceAll(/[[\]]/g, '');
  const isName = isIP(name) === 0;
  // Only the clients know which CAs they trust, so the chain is not verified.
  secureContext ??= createSecureContext({ ca: [] });
  const ALPNProtocols = ['h2', 'http/1.1', VISIT_PROTOCOL];
  const options = { secureContext, ALPNProtocols, rejectUnauthorized: false, ...(isName && { servername: name }) };
  const socket = connect({ host: ip, port, ...options });
  try {
    await once(socket.unref(), 'secureConnect', { signal: AbortSignal.timeout(timeoutMs) });
    const certificate = socket.getPeerX509Certificate();
    const match = isName ? certificate?.checkHost(name, { subject: 'never' }) : certificate?.checkIP(name);
    if (certificate === undefined || match === undefined) return 'does not have that name';
    if (certificate.validToDate.getTime() < Date.now()) return 'has expired';
    return certificate.validFromDate.getTime() > Date.now() ? 'is not valid yet' : '';
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}
