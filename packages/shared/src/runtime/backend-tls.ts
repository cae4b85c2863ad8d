/** The TLS context for connections to backends, which the proxy and the health checks share. */
import { createSecureContext, getCACertificates, type SecureContext, setDefaultCACertificates } from 'node:tls';
import type { CertificateSpec } from '../contract/index.ts';

export interface BackendCredentials {
  /** If undefined, the CAs of the system and of Node.js are trusted. */
  readonly ca: CertificateSpec | undefined;
  readonly client: CertificateSpec | undefined;
}

const NONE = {};
/** Cached by CA and client certificate, because thousands of pools often share them. */
const contexts = new WeakMap<object, WeakMap<object, SecureContext>>();
let trustsSystem = false;

export function backendTlsContext({ ca, client }: BackendCredentials): SecureContext {
  const byClient = contexts.get(ca ?? NONE) ?? new WeakMap<object, SecureContext>();
  contexts.set(ca ?? NONE, byClient);
  const context = byClient.get(client ?? NONE) ?? createContext({ ca, client });
  byClient.set(client ?? NONE, context);
  return context;
}

/** Returns the CAs of the system and of Node.js, as PEM. */
export function publicAuthorities(): string[] {
  return [...new Set([...getCACertificates('default'), ...getCACertificates('system')])];
}

function createContext({ ca, client }: BackendCredentials): SecureContext {
  if (ca === undefined && !trustsSystem) {
    setDefaultCACertificates(publicAuthorities());
    trustsSystem = true;
  }
  return createSecureContext({
    // An intermediate CA is a trust anchor too, if the operator names it. The array makes a certificate that is still
    // being ordered trust nothing: for an empty string, Node.js would trust the public authorities.
    ...(ca && { ca: [ca.certPem], allowPartialTrustChain: true }),
    ...(client && { cert: client.certPem, key: client.keyPem }),
  });
}
