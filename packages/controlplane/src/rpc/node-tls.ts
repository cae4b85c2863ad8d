/**
 * How nodes speak to one another's API. Where it is https, the certificate is always checked: against the authority of the
 * APIs where one is set, the one between nodes, this node's own certificate (which all nodes may share) and those that the
 * system trusts. It must name the host that was dialled or, since addresses change and identities do not, the node itself.
 */
import { rootCertificates } from 'node:tls';
import type { Credentials } from '../ports.ts';

export interface NodeTls {
  /** PEM texts; trusted. */
  readonly ca: readonly string[];
}

/** Null: plain http. */
export function nodeTlsOf({ apiTls, apiTlsCa = null, raftTls }: Credentials): NodeTls | null {
  if (apiTls === null && apiTlsCa === null) return null;
  const own = [apiTlsCa, raftTls?.caPem, apiTls?.certPem].filter((pem) => typeof pem === 'string');
  return { ca: [...own, ...rootCertificates] };
}
