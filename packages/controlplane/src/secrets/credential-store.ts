/**
 * What this node is known by at the moment: the tokens of its API, its certificates towards nodes and callers; and until when the
 * certificates are good, those of the configuration included. Who may use them is decided elsewhere.
 */
import type { X509Certificate } from 'node:crypto';
import type { CertificateAge } from '@flotilla/shared';
import { CERTIFICATE_WARN_MS, certificatesOf, chainAdvice, chainEndMs, missingIssuer } from '@flotilla/shared/runtime';
import type { Credentials } from '../ports.ts';

interface Span {
  readonly subject: string;
  readonly endMs: number;
}

interface Configured {
  readonly name: string;
  readonly certPem: string;
  /** '' where it is an authority: nobody shows it. */
  readonly keyPem: string;
}

const DAY_MS = 86_400_000;
const CHAIN_CHECKS_PER_CALL_COUNT = 32;

export class CredentialStore {
  #current: Credentials;
  readonly #configured: () => Iterable<Configured>;
  /** By PEM text: status is asked for often, certificates change seldom. */
  #spans = new Map<string, readonly Span[]>();
  /** By row of the configuration. `among`: the authorities that were configured when `missingIssuer` was checked. */
  readonly #facts = new WeakMap<
    Configured,
    { readonly endMs: number; readonly validTo: string; missingIssuer: string | null; among: string | null }
  >();

  /** `configured`: the certificates of the replicated configuration. */
  constructor(credentials: Credentials, configured: () => Iterable<Configured>) {
    this.#current = credentials;
    this.#configured = configured;
  }

  get current(): Credentials {
    return this.#current;
  }

  replace(credentials: Credentials): void {
    this.#current = credentials;
  }

  /** The node's own first. */
  ages(nowMs: number): CertificateAge[] {
    const { raftTls, apiTls } = this.#current;
    const spans = new Map<string, readonly Span[]>();
    const read = (pem: string): readonly Span[] => {
      const known = this.#spans.get(pem) ?? certificatesOf(pem).map(spanOf);
      spans.set(pem, known);
      return known;
    };
    const ages: CertificateAge[] = [];
    const add = (use: CertificateAge['use'], name: string, { endMs }: Span): void => {
      const daysLeft = Math.floor((endMs - nowMs) / DAY_MS);
      ages.push({ use, name, validTo: new Date(endMs).toISOString(), daysLeft });
    };
    const addChain = (use: CertificateAge['use'], pem: string): void => {
      const chain = read(pem);
      const first = chain.toSorted((a, b) => a.endMs - b.endMs)[0];
      if (first !== undefined) add(use, chain[0]?.subject ?? '', first);
    };
    if (raftTls !== null) addChain('node', raftTls.certPem);
    if (apiTls !== null) addChain('api', apiTls.certPem);
    for (const one of raftTls === null ? [] : read(raftTls.caPem)) add('authority', one.subject, one);
    this.#spans = spans;
    return [...ages, ...this.#configuredAges(nowMs)];
  }

  /** Chains take a millisecond each to verify. Of thousands, each call verifies a few more. */
  #configuredAges(nowMs: number): CertificateAge[] {
    const configured = [...this.#configured()];
    const among = configured.reduce((all, { certPem, keyPem }) => (keyPem === '' ? all + certPem : all), '');
    let authorities: X509Certificate[] | undefined;
    let checksLeft = CHAIN_CHECKS_PER_CALL_COUNT;
    return configured.flatMap((row) => {
      let facts = this.#facts.get(row);
      if (facts === undefined) {
        const endMs = chainEndMs(row.certPem);
        if (!Number.isFinite(endMs)) return [];
        this.#facts.set(
          row,
          (facts = { endMs, validTo: new Date(endMs).toISOString(), missingIssuer: null, among: null }),
        );
      }
      const daysLeft = Math.floor((facts.endMs - nowMs) / DAY_MS);
      const age = { use: 'listener', name: row.name, validTo: facts.validTo, daysLeft } as const;
      if (row.keyPem === '') return age;
      if (facts.among !== among && checksLeft-- > 0) {
        facts.missingIssuer = missingIssuer(certificatesOf(row.certPem), (authorities ??= certificatesOf(among)));
        facts.among = among;
      }
      return Object.assign(age, { missingIssuer: facts.missingIssuer });
    });
  }
}

const REMEDY: Readonly<Record<CertificateAge['use'], string>> = {
  node: 'replace its files (flotilla certs issue) and send the node SIGHUP',
  api: 'replace its files and send the node SIGHUP',
  authority: 'create a new CA (flotilla certs init) and issue new certificates before that date',
  listener: 'upload a new one (flotilla certs put)',
};

/** What status shows: the node's own certificates, and of the configured ones those that are to be replaced. */
export function worthShowing(age: CertificateAge): boolean {
  return age.use !== 'listener' || certificateWarnings(age).length > 0;
}

/** For people; empty where there is nothing to do. */
export function certificateWarnings(age: CertificateAge): string[] {
  const { use, name, missingIssuer: missing = null } = age;
  return [
    expiryWarning(age),
    missing === null ? null : `the ${use} certificate ${name} ${chainAdvice(missing)}`,
  ].filter((text) => text !== null);
}

/** For people; null while there is time enough. */
function expiryWarning({ use, name, validTo, daysLeft }: CertificateAge): string | null {
  if (daysLeft * DAY_MS >= CERTIFICATE_WARN_MS) return null;
  const when = daysLeft < 0 ? 'expired on' : `expires in ${daysLeft} days, on`;
  return `the ${use} certificate ${name} ${when} ${validTo}: ${REMEDY[use]}`;
}

function spanOf(certificate: X509Certificate): Span {
  return { subject: certificate.subject.replaceAll('\n', ', '), endMs: Date.parse(certificate.validTo) };
}
