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
  /** Null if the proxy sees nothing wrong with the certificate. */
  readonly fault: CertificateFault | null;
}

/** What must be seen to work before the problems of some routes end. */
export type AwaitedKinds = readonly {
  readonly listener: string;
  readonly routeId: string;
  readonly kinds: readonly string[];
}[];

/** A client has reached a watched local address, with a new connection or with a request on an existing one. */
export interface Arrival {
  readonly ip: string;
  readonly port: number;
  readonly isNewConnection: boolean;
}

/** A node offers this ALPN protocol when it checks a certificate. The proxy then counts it neither as a client nor as an error. */
export const VISIT_PROTOCOL = 'flotilla-visit';
