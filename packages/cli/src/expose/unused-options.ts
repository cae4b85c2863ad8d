/** Finds the options that have no effect. They cause only a warning, because scripts may pass them to every call. */
import { covers, type Document } from '@flotilla/shared/apps';
import type { SiteEdit } from './site.ts';

/** `typed` has the long flags on the command line. Environment variables are left out, because they apply to all sites. */
export function unusedOptions(typed: readonly string[], host: string, edit: SiteEdit): string[] {
  const { certificate, isOrdered, scheme, document, pool } = edit;
  const noOrder = isOrdered ? null : `no certificate is ordered for ${host} alone`;
  const reasons: Record<string, string | null> = {
    '--acme-email': noOrder,
    '--acme-directory': noOrder,
    '--acme-ca': noOrder,
    '--acme': presentsOther(host, edit),
    '--certificate': presentsOther(host, edit),
    '--timeout': certificate?.acme ? null : 'there is no certificate to wait for',
    '--https-port': scheme === 'https' ? null : `${host} uses plain HTTP`,
    '--skip-verify': whyNothingIsVerified(document, pool),
  };
  return typed.flatMap((flag) => (reasons[flag] ? `${flag} has no effect, because ${reasons[flag]}` : []));
}

export function whyNothingIsVerified({ pools }: Document, pool: string): string | null {
  return pools.find(({ name }) => name === pool)?.upstream?.tls ? null : 'the backends are not https:// URLs';
}

/** A listener prefers an exact name to a wildcard, and then the earlier certificate, unless it has `certificateByName`. */
function presentsOther(host: string, { document, listener, certificate }: SiteEdit): string | null {
  const { certificates: names = [], certificateByName } =
    document.listeners.find(({ name }) => name === listener)?.tls ?? {};
  if (certificate === null) return null;
  const wildcard = host.replace(/^[^.]+\./, '*.');
  if (certificateByName !== undefined) {
    const mapped = certificateByName[host] ?? certificateByName[wildcard] ?? names[0];
    return mapped === certificate.name ? null : `tls.certificateByName of listener ${listener} selects ${mapped}`;
  }
  const covering = document.certificates
    .filter((item) => names.includes(item.name) && covers(item, host))
    .toSorted((a, b) => names.indexOf(a.name) - names.indexOf(b.name));
  const first = covering.find((item) => !covers(item, wildcard)) ?? covering[0];
  if (first === undefined || first.name === certificate.name) return null;
  return `listener ${listener} prefers certificate ${first.name} while that is valid; remove it from tls.certificates`;
}
