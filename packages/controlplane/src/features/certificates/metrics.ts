/** Metrics for the certificates in the configuration and for the node's own certificates. */
import type { CertificateAge } from '@flotilla/shared';
import { type Family, type Labels, sample } from '../../metrics/exposition.ts';
import type { LocalAge } from '../../secrets/credential-store.ts';

export function expiryFamily(ages: readonly CertificateAge[]): Family {
  const help = 'Expiry time of a certificate, in seconds since 1970.';
  return timeFamily('flotilla_certificate_expiry_timestamp_seconds', help, ages, ({ validTo }) => validTo);
}

/** examples/production/alerts.yaml alerts on this. */
export function warningFamily(ages: readonly LocalAge[]): Family {
  const help = 'Time from which the expiry of a certificate causes a warning, in seconds since 1970.';
  return timeFamily('flotilla_certificate_warning_timestamp_seconds', help, ages, ({ warnFrom }) => warnFrom);
}

/**
 * During a CA rotation, two certificates may have the same name. Prometheus rejects duplicate samples, so the earlier
 * time is reported.
 */
function timeFamily<Age extends CertificateAge>(
  metric: string,
  help: string,
  ages: readonly Age[],
  timeOf: (age: Age) => string,
): Family {
  const earliest = new Map<string, { readonly labels: Labels; readonly seconds: number }>();
  for (const age of ages) {
    const { use, name } = age;
    const seconds = Date.parse(timeOf(age)) / 1_000;
    const known = earliest.get(`${use} ${name}`);
    if (known === undefined || seconds < known.seconds)
      earliest.set(`${use} ${name}`, { labels: { use, name }, seconds });
  }
  const lines = [...earliest.values()].map(({ labels, seconds }) => sample(metric, labels, seconds));
  return { name: metric, help, type: 'gauge', lines };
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
