/** What the proxy threads know about clients beyond finished requests. The list of problems relies on it. */

/** Why clients that verify a certificate reject it: there is none, it lacks the name, or it is not valid at this time. */
export type CertificateFault = 'missing' | 'name' | 'date';

/** A client has broken off a TLS handshake, or has left right after it without a request. */
export interface FailedHandshake {
  readonly listener: string;
  /** '' if the client sent none. */
  readonly serverName: string;
  readonly client: string;
  /** The name of the certificate that the client got, or ''. */
  readonly certificate: string;
  /** Identifies the certificate and the settings that the client was offered, alike on all nodes. 0 if it got none. */
  readonly offer: number;
  /** Null if the proxy sees nothing wrong with the certificate. */
  readonly fault: CertificateFault | null;
}

/** A client with a connection or response that works and is still open. */
export interface OpenClient {
  /** `listener/route ID`. */
  readonly key: string;
  readonly client: string;
  /** True if it began within the last seconds, and so shows that new clients are served. */
  readonly isNew: boolean;
}

/** A client has reached a watched local address, with a new connection or with a request on an existing one. */
export interface Arrival {
  readonly ip: string;
  readonly port: number;
  readonly isNewConnection: boolean;
}

/** A node offers this ALPN protocol when it checks a certificate. The proxy then counts it neither as a client nor as an error. */
export const VISIT_PROTOCOL = 'flotilla-visit';

const HASHED_MAX_CHARS = 200;

/**
 * Hashes the shape of a request with FNV-1a, so that `/orders/7f?sig=a` equals `/orders/91?sig=b`. Escapes and other
 * punctuation stay, because bots provoke errors with them.
 */
export function targetHash(method: string, target: string): number {
  const shape = `${method} ${target.slice(0, HASHED_MAX_CHARS)}`.replace(
    /(=?)([\w.~-]+)/g,
    (word, equals: string, name: string) => (equals === '' && !/\d/.test(name) ? word : `${equals}*`),
  );
  let hash = 0x811c9dc5;
  for (let at = 0; at < shape.length; at++) hash = Math.imul(hash ^ shape.charCodeAt(at), 0x01000193);
  // V8 stores an integer of 30 bits without an allocation.
  return hash >>> 2;
}
