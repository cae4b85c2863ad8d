/** Tells whether two certificates come from the same CA, which is the root to which their chains lead. */
import { X509Certificate } from 'node:crypto';
import { type Certificate, directoryOf } from '@flotilla/shared/apps';

export interface Issued extends Pick<Certificate, 'acme'> {
  /** Absent for an order that is not issued. */
  readonly chain: string | undefined;
}

/** A chain may end with a cross-signed root, so all issuers count. */
function issuersOf(chain: string): Set<string> {
  const blocks = chain.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return new Set(blocks.flatMap(issuerOf));
}

function issuerOf(pem: string): string[] {
  try {
    return [new X509Certificate(pem).issuer];
  } catch {
    // The validation of the write reports a malformed certificate.
    return [];
  }
}

/** Clients trust a root, so an order from another directory counts as another CA until its chain shows otherwise. */
export function hasSameAuthority(a: Issued, b: Issued): boolean {
  if (a.acme && b.acme && directoryOf(a.acme) === directoryOf(b.acme)) return true;
  if (a.chain === undefined || b.chain === undefined) return false;
  return a.chain === b.chain || !issuersOf(a.chain).isDisjointFrom(issuersOf(b.chain));
}
