/** Metrics for the certificates in the configuration and for the node's own certificates. */
import type { CertificateAge } from '@flotilla/shared';
import { type Family, type Labels, sample } from '../../metrics/exposition.ts';

/**
 * The expiry time of each certificate. examples/production/alerts.yaml alerts on it. During a CA rotation, two certificates
 * may have the same name. Prometheus rejects duplicate samples, so the earlier expiry is reported.
 */
export function expiryFamily(ages: readonly CertificateAge[]): Family {
  const expiries = new Map<string, { readonly labels: Labels; readonly seconds: number }>();
  for (const { use, name, validTo } of ages) {
    const seconds = Date.parse(validTo) / 1_000;
    const known = expiries.get(`${use} ${name}`);
    if (known === undefined || seconds < known.seconds)
      expiries.set(`${use} ${name}`, { labels: { use, name }, seconds });
  }
  return {
    name: 'flotilla_certificate_expiry_timestamp_seconds',
    help: 'Expiry time of a certificate, in seconds since 1970.',
    type: 'gauge',
    lines: [...expiries.values()].map(({ labels, seconds }) =>
      sample('flotilla_certificate_expiry_timestamp_seconds', labels, seconds),
    ),
  };
}

/** Reports whether each listener certificate includes the certificate of its issuer. */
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
