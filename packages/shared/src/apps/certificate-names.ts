/** Tells for which hosts a certificate is valid. */
import { certificateFacts } from '../certificate-facts.ts';
import type { Certificate } from './document.ts';

/** A wildcard in a certificate stands for exactly one label (RFC 9525 §6.3). */
export const wildcardOf = (host: string): string => host.replace(/^[^.]+\./, '*.');

export const serverNamesOf = ({ acme, certPem = '' }: Certificate): readonly string[] =>
  acme?.domains ?? certificateFacts(certPem)?.dnsNames ?? [];

export function covers(certificate: Certificate, host: string): boolean {
  const names = serverNamesOf(certificate);
  return names.includes(host) || names.includes(wildcardOf(host));
}
