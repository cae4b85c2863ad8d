/**
 * Creates plain or mutual TLS sockets. With TLS, a certificate must contain the node's name. Host names are not
 * checked, since addresses can change while identities do not.
 */
import { X509Certificate } from 'node:crypto';
import { connect as connectPlain, createServer as createPlainServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer, Server as TlsServer, TLSSocket } from 'node:tls';
import type { LocalIdentity } from './identity.ts';
import { HANDSHAKE_TIMEOUT_MS } from './limits.ts';
import type { TransportTls } from './options.ts';

export interface ListenerEvents {
  onSocket(socket: Socket): void;
  /** Called if the peer's certificate is not from a trusted CA, or if the peer rejected the local certificate. */
  onRefused(remote: string, reason: string): void;
}

const MIN_VERSION = 'TLSv1.3';
const PEM = /-----BEGIN (?:X509 |TRUSTED )?CERTIFICATE-----[^-]+-----END (?:X509 |TRUSTED )?CERTIFICATE-----/g;
/** Maximum length of the chain from a node's certificate to the CA. */
const CHAIN_MAX_COUNT = 8;

export function listener(tls: TransportTls | undefined, { onSocket, onRefused }: ListenerEvents): Server {
  if (!tls) return createPlainServer({ noDelay: true }, onSocket);
  const server = createTlsServer({
    ...tls,
    requestCert: true,
    rejectUnauthorized: true,
    minVersion: MIN_VERSION,
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
  });
  server.on('secureConnection', onSocket);
  // A failed TLS handshake affects only one client. Node closes the socket, except after a handshake timeout.
  server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => {
    // If verification failed, the error only says that the socket closed, and `authorizationError` has the reason.
    const { authorizationError } = socket as { readonly authorizationError?: string | Error | null };
    const reason = String(authorizationError ?? error.code ?? error.message);
    if (isCertificateError(reason)) onRefused(socket.remoteAddress ?? 'unknown', reason);
    socket.destroy();
  });
  return server;
}

/** Replaces the certificates for future connections. Established connections are unaffected. */
export function renewListener(server: Server, tls: TransportTls): void {
  if (!(server instanceof TlsServer)) throw new Error('a listener without TLS cannot be given certificates');
  server.setSecureContext({ ...tls, minVersion: MIN_VERSION });
}

export function dial(
  address: { readonly host: string; readonly port: number },
  tls: TransportTls | undefined,
  onConnected: () => void,
): Socket {
  if (!tls) return connectPlain({ ...address, noDelay: true }, onConnected);
  const identity = { rejectUnauthorized: true, minVersion: MIN_VERSION, checkServerIdentity: () => undefined } as const;
  return connectTls({ ...address, ...tls, ...identity }, onConnected);
}

/** False for a connection without TLS if this node requires it. */
export const isPermitted = ({ tls, allowsPlaintext }: LocalIdentity, socket: Socket): boolean =>
  tls === undefined || allowsPlaintext || socket instanceof TLSSocket;

const isIssuedBy = (certificate: X509Certificate, issuer: X509Certificate): boolean =>
  certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);

/** Returns a predicate for whether these CAs trust an already connected peer. Throws if they cannot be parsed. */
export function trustedBy({ ca }: TransportTls): (socket: Socket) => boolean {
  const authorities = (String(ca).match(PEM) ?? []).map((pem) => new X509Certificate(pem));
  return (socket) => {
    if (!(socket instanceof TLSSocket)) return true;
    let certificate = socket.getPeerX509Certificate();
    for (let depth = 0; certificate !== undefined && depth < CHAIN_MAX_COUNT; depth += 1) {
      const { issuerCertificate } = certificate;
      for (const authority of authorities)
        if (certificate.raw.equals(authority.raw) || isIssuedBy(certificate, authority)) return true;
      // Despite its name, `issuerCertificate` is merely the next certificate that the peer sent.
      if (issuerCertificate?.ca !== true || !isIssuedBy(certificate, issuerCertificate)) return false;
      certificate = issuerCertificate;
    }
    return false;
  };
}

/** Whether an OpenSSL error code concerns either side's certificate, as opposed to a network or protocol error. */
export function isCertificateError(code: string): boolean {
  return /CERT|SELF_SIGNED|(?:UNKNOWN|INVALID)_CA|ISSUER|LEAF_SIGNATURE|INVALID_PURPOSE/.test(code);
}

/** Returns true if the peer's certificate has `name` as a DNS SAN or as its CN, or if TLS is not used. */
export function certificateNames(socket: Socket, name: string): boolean {
  if (!(socket instanceof TLSSocket)) return true;
  const certificate = socket.getPeerCertificate();
  const alternatives = (certificate.subjectaltname ?? '').split(', ');
  return alternatives.includes(`DNS:${name}`) || certificate.subject?.CN === name;
}

/** Identifies the peer's certificate. Empty if TLS is not used. */
export function peerFingerprint(socket: Socket): string {
  return socket instanceof TLSSocket && !socket.destroyed ? socket.getPeerCertificate().fingerprint256 : '';
}
