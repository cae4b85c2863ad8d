/** The TLS context for connections to backends, which the proxy and the health checks share. */
import { closeSync, openSync } from 'node:fs';
import { devNull } from 'node:os';
import { createSecureContext, getCACertificates, type SecureContext, setDefaultCACertificates } from 'node:tls';
import type { CertificateSpec } from '../contract/index.ts';

export interface BackendCredentials {
  /** If undefined, the CAs of the system and of Node.js are trusted. */
  readonly ca: CertificateSpec | undefined;
  readonly client: CertificateSpec | undefined;
}

/** Reading the system's CAs takes two descriptors. The rest is a margin for other threads. */
const SPARE_DESCRIPTORS_COUNT = 16;
const NONE = {};
/** Cached by CA and client certificate, because thousands of pools often share them. */
const contexts = new WeakMap<object, WeakMap<object, SecureContext>>();
let trustsSystem = false;

export function backendTlsContext({ ca, client }: BackendCredentials): SecureContext {
  const byClient = contexts.get(ca ?? NONE) ?? new WeakMap<object, SecureContext>();
  contexts.set(ca ?? NONE, byClient);
  const context = byClient.get(client ?? NONE) ?? createContext({ ca, client });
  if (ca !== undefined || trustsSystem) byClient.set(client ?? NONE, context);
  return context;
}

/**
 * Returns the CAs of the system and of Node.js, as PEM. Throws if the process is short of file descriptors, because
 * Node.js would skip the files that it cannot open, and cache the incomplete list until the process ends.
 */
export function publicAuthorities(): string[] {
  const spare: number[] = [];
  try {
    while (spare.length < SPARE_DESCRIPTORS_COUNT) spare.push(openSync(devNull, 'r'));
  } finally {
    for (const descriptor of spare) closeSync(descriptor);
  }
  return [...new Set([...getCACertificates('default'), ...getCACertificates('system')])];
}

function createContext({ ca, client }: BackendCredentials): SecureContext {
  if (ca === undefined && !trustsSystem) {
    try {
      setDefaultCACertificates(publicAuthorities());
      trustsSystem = true;
    } catch {
      // This context trusts only the CAs of Node.js. It is not cached, so the next call tries again.
    }
  }
  return createSecureContext({
    // An intermediate CA is a trust anchor too, if the operator names it. The array makes a certificate that is still
    // being ordered trust nothing: for an empty string, Node.js would trust the public authorities.
    ...(ca && { ca: [ca.certPem], allowPartialTrustChain: true }),
    ...(client && { cert: client.certPem, key: client.keyPem }),
  });
}
