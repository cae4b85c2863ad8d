/**
 * Holds this node's current API tokens and TLS certificates, and reports when those and the configured certificates
 * expire. Authorization is handled elsewhere.
 */
import type { X509Certificate } from 'node:crypto';
import type { CertificateAge, CertificateSpec } from '@flotilla/shared';
import {
  certificateLabel,
  certificatesOf,
  chainAdvice,
  chainEndMs,
  chainWarningMs,
  missingIssuer,
} from '@flotilla/shared/runtime';
import type { Credentials } from '../ports.ts';

export type LocalAge = CertificateAge & { readonly warnFrom: string };

interface ConfiguredFacts extends Pick<LocalAge, 'validTo' | 'warnFrom'> {
  readonly endMs: number;
  missingIssuer: string | null;
  /** The CA certificates against which `missingIssuer` was computed. */
  among: string | null;
}

interface Validity {
  readonly subject: string;
  readonly endMs: number;
}

const DAY_MS = 86_400_000;
/** The files of a node are replaced by hand, so this does not depend on their lifetime. */
const OWN_WARNING_MS = 14 * DAY_MS;
const CHAIN_CHECKS_PER_CALL_COUNT = 32;

const iso = (ms: number): string => new Date(ms).toISOString();

export class CredentialStore {
  #current: Credentials;
  readonly #configured: () => Iterable<CertificateSpec>;
  /** Caches parsed certificates by PEM text, because status requests are frequent and certificates rarely change. */
  #spans = new Map<string, readonly Validity[]>();
  /** Caches checks by configuration row. */
  readonly #facts = new WeakMap<CertificateSpec, ConfiguredFacts>();

  /** `configured` returns the certificates in the replicated configuration. */
  constructor(credentials: Credentials, configured: () => Iterable<CertificateSpec>) {
    this.#current = credentials;
    this.#configured = configured;
  }

  get current(): Credentials {
    return this.#current;
  }

  replace(credentials: Credentials): void {
    this.#current = credentials;
  }

  /** Returns the expiry of every certificate, starting with the node's own. */
  ages(nowMs: number): LocalAge[] {
    return [...this.ownAges(nowMs), ...this.configuredAges(nowMs)];
  }

  /** Returns the expiry of the certificates in the files of this node. */
  ownAges(nowMs: number): LocalAge[] {
    const { raftTls, apiTls } = this.#current;
    const spans = new Map<string, readonly Validity[]>();
    const read = (pem: string): readonly Validity[] => {
      const known = this.#spans.get(pem) ?? certificatesOf(pem).map(validityOf);
      spans.set(pem, known);
      return known;
    };
    const ages: LocalAge[] = [];
    const add = (use: CertificateAge['use'], name: string, { endMs }: Validity): void => {
      const daysLeft = Math.floor((endMs - nowMs) / DAY_MS);
      ages.push({ use, name, validTo: iso(endMs), warnFrom: iso(endMs - OWN_WARNING_MS), daysLeft });
    };
    const addChain = (use: CertificateAge['use'], pem: string): void => {
      const chain = read(pem);
      const first = chain.toSorted((a, b) => a.endMs - b.endMs)[0];
      if (first !== undefined) add(use, chain[0]?.subject ?? '', first);
    };
    if (raftTls !== null) addChain('node', raftTls.certPem);
    if (apiTls !== null) addChain('api', apiTls.certPem);
    for (const authority of raftTls === null ? [] : read(raftTls.caPem)) add('authority', authority.subject, authority);
    this.#spans = spans;
    return ages;
  }

  /**
   * Returns the expiry of the configured certificates. Verifying a chain takes about a millisecond, so each call
   * verifies only a limited number.
   */
  configuredAges(nowMs: number): LocalAge[] {
    const configured = [...this.#configured()];
    const among = configured.reduce((all, { certPem, keyPem }) => (keyPem === '' ? all + certPem : all), '');
    let authorities: X509Certificate[] | undefined;
    let checksLeft = CHAIN_CHECKS_PER_CALL_COUNT;
    return configured.flatMap((row) => {
      let facts = this.#facts.get(row);
      if (facts === undefined) {
        const endMs = chainEndMs(row.certPem);
        if (!Number.isFinite(endMs)) return [];
        const warnFrom = iso(chainWarningMs(row.certPem));
        this.#facts.set(row, (facts = { endMs, validTo: iso(endMs), warnFrom, missingIssuer: null, among: null }));
      }
      const daysLeft = Math.floor((facts.endMs - nowMs) / DAY_MS);
      const age = {
        use: 'listener',
        name: row.name,
        validTo: facts.validTo,
        warnFrom: facts.warnFrom,
        daysLeft,
      } as const;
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
  listener:
    'upload a new one (flotilla certs put), or delete it if it is no longer used (flotilla delete certificates)',
};

/** True for certificates that the status lists: the node's own, and configured ones that have warnings. */
export function worthShowing(age: LocalAge): boolean {
  return age.use !== 'listener' || certificateWarnings(age).length > 0;
}

/** Returns warnings about expiry and incomplete chains, if any. */
export function certificateWarnings(age: LocalAge): string[] {
  const { use, name, missingIssuer: missing = null } = age;
  return [
    expiryWarning(age),
    missing === null ? null : `the ${use} certificate ${name} ${chainAdvice(missing)}`,
  ].filter((text) => text !== null);
}

/** Returns a warning if the certificate has expired or expires soon, otherwise null. */
export function expiryWarning({ use, name, validTo, warnFrom, daysLeft }: LocalAge): string | null {
  if (Date.now() < Date.parse(warnFrom)) return null;
  const when = daysLeft < 0 ? 'expired on' : `expires in ${daysLeft} days, on`;
  return `the ${use} certificate ${name} ${when} ${validTo}: ${REMEDY[use]}`;
}

function validityOf(certificate: X509Certificate): Validity {
  return { subject: certificateLabel(certificate), endMs: Date.parse(certificate.validTo) };
}
