/**
 * Responds to the validation of an ACME tls-alpn-01 challenge (RFC 8737).
 *
 * Each validation has its own TLS context that shares no keys with a listener. It therefore works without the listener's
 * certificates and requests none from the client, and its sessions cannot be resumed on the listener.
 */
import type { KeyPair } from '@flotilla/native';
import type { AcmeChallenge } from '@flotilla/shared';
import type { Wire } from '../../wire/wire.ts';
import { challengeCertificate } from './challenge-certificate.ts';
import { ACME_PROTOCOL } from './client-hello.ts';
import { TlsAcceptor } from './tls-acceptor.ts';
import { TicketKey } from './tls-ticket-key.ts';

/** Created on first use, so that a snapshot with many challenges does not stall traffic. */
const keyPairs = new WeakMap<AcmeChallenge, KeyPair>();

/** Completes the handshake and closes the connection. The ClientHello must still be unread. */
export function answerTlsChallenge(wire: Wire, challenge: AcmeChallenge, ciphers: readonly string[]): void {
  const settings = {
    minVersion: '1.2',
    ciphers,
    alpn: [ACME_PROTOCOL],
    sessionIdContext: ACME_PROTOCOL,
    clientCa: '',
    requiresClientCertificate: false,
  } as const;
  const acceptor = new TlsAcceptor(settings, [keyPairs.getOrInsertComputed(challenge, challengeCertificate)]);
  try {
    acceptor.accept(wire, TicketKey.random(), ({ socket }) => socket.destroySoon());
  } finally {
    acceptor.close();
  }
}
