/**
 * Keeps a node from replacing working certificates with unusable ones. Established connections would hide the mistake
 * until it has been made on every node.
 */
import { X509Certificate } from 'node:crypto';
import { duplexPair } from 'node:stream';
import { connect, createServer } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { errorText } from '@flotilla/shared';
import type { NodeSettings } from './settings/index.ts';

type Certificates = Pick<NodeSettings, 'tls' | 'apiTls'>;

/**
 * Returns why the new certificates would be rejected, or null. A check counts only if the present ones pass it: a node
 * may trust only the CAs of its peers, and an existing problem must not prevent the removal of a token.
 */
export async function replacementError(before: Certificates, after: Certificates): Promise<string | null> {
  const apiError = validityError(after.apiTls);
  if (apiError !== null && validityError(before.apiTls) === null) return `apiTlsCert ${apiError}`;
  if (before.tls === null || after.tls === null || isDeepStrictEqual(before.tls, after.tls)) return null;
  const reason = await handshakeError(after.tls).catch(errorText);
  if (reason === null || (await handshakeError(before.tls).catch(errorText)) !== null) return null;
  const advice = 'it must be valid now, allow server and client authentication, and have a chain to a root in tlsCa';
  return `nodes with this tlsCa would reject tlsCert (${reason}); ${advice}`;
}

function validityError(pair: Certificates['apiTls']): string | null {
  if (pair === null) return null;
  const { validFrom, validTo } = new X509Certificate(pair.cert);
  if (Date.parse(validTo) < Date.now()) return `expired on ${validTo}`;
  return Date.parse(validFrom) > Date.now() ? `is not valid before ${validFrom}` : null;
}

/** Connects the node to itself in memory, so that OpenSSL applies the same rules as between two nodes. */
function handshakeError(tls: NonNullable<Certificates['tls']>): Promise<string | null> {
  const [near, far] = duplexPair();
  return new Promise<string | null>((resolve) => {
    const options = { ...tls, minVersion: 'TLSv1.3' } as const;
    const fail = (error: NodeJS.ErrnoException): void => resolve(error.code ?? error.message);
    const server = createServer({ ...options, requestCert: true, rejectUnauthorized: false }, (socket) => {
      socket.on('error', fail);
      resolve(socket.authorized ? null : String(socket.authorizationError));
    });
    server.on('tlsClientError', fail).emit('connection', far);
    connect({ ...options, socket: near, checkServerIdentity: () => undefined }).on('error', fail);
  }).finally(() => {
    // OpenSSL may still be processing the handshake.
    for (const side of [near, far]) setImmediate(() => side.destroy());
  });
}
