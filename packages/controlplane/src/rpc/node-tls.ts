/**
 * TLS settings for calls to the APIs of other nodes. With HTTPS, the peer's certificate is always verified against the
 * API CA (if set), the cluster's CA, this node's own certificate (which all nodes may share) and the default root CAs.
 * It must name either the host that was dialed or the node's ID, which stays the same when addresses change.
 */
import { rootCertificates } from 'node:tls';
import type { Credentials } from '../ports.ts';

export interface NodeTls {
  /** Trusted certificates in PEM format. */
  readonly ca: readonly string[];
}

/** Returns the settings for a call to a member, or to an unknown one if `id` is null. Null means plain HTTP. */
export type TlsFor = (id: string | null) => NodeTls | null;

/** Returns null if the API uses plain HTTP. */
export function nodeTlsOf(credentials: Credentials): NodeTls | null {
  const { apiTls, apiTlsCa = null, raftTls, authority = null, tlsFromSecret = false } = credentials;
  // Such a node has only peers from its own CA. A public CA may certify the next owner of a lost member's address.
  if (authority !== null && apiTls !== null) return { ca: [authority.trustedPem] };
  if (tlsFromSecret && raftTls !== null) return { ca: [raftTls.caPem] };
  if (apiTls === null && apiTlsCa === null) return null;
  const own = [apiTlsCa, raftTls?.caPem, apiTls?.certPem].filter((pem) => typeof pem === 'string');
  return { ca: [...own, ...rootCertificates] };
}
