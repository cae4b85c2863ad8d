/** The metrics of certificates: those in the configuration, and those of the node itself. */
import type { CertificateAge } from '@flotilla/shared';
import { type Family, type Labels, sample } from '../../metrics/exposition.ts';

/**
 * When each certificate ends; the rule to alert on is in docs/operations.md. While one authority takes the place of another, both may
 * have the same name, but Prometheus takes each sample only once: the first end counts.
 */
export function expiryFamily(ages: readonly CertificateAge[]): Family {
  const ends = new Map<string, { readonly labels: Labels; readonly seconds: number }>();
  for (const { use, name, validTo } of ages) {
    const seconds = Date.parse(validTo) / 1_000;
    const known = ends.get(`${use} ${name}`);
    if (known === undefined || seconds < known.seconds) ends.set(`${use} ${name}`, { labels: { use, name }, seconds });
  }
  return {
    name: 'flotilla_certificate_expiry_timestamp_seconds',
    help: 'Expiry time of a certificate, in seconds since 1970.',
    type: 'gauge',
    lines: [...ends.values()].map(({ labels, seconds }) =>
      sample('flotilla_certificate_expiry_timestamp_seconds', labels, seconds),
    ),
  };
}

/** Whether each certificate of a listener comes with that of its issuer. */
export function chainFamily(ages: readonly CertificateAge[]): Family {
  const name = 'flotilla_certificate_chain_complete';
  return {
    name,
    help: '1 if the intermediate certificate is there, 0 if it is missing.',
    type: 'gauge',
    lines: ages.flatMap(({ name: certificate, missingIssuer }) =>
      missingIssuer === undefined ? [] : [sample(name, { name: certificate }, Number(missingIssuer === null))],
    ),
  };
}
