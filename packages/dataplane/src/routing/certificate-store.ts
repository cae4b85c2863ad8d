/** The certificates of a routing table, by their name and by the host names in them. Replacing one does not touch the others. */
import type { CertificateSpec } from '@flotilla/shared';
import { type CertificateFacts, certificateFacts } from '@flotilla/shared/runtime';

export interface Certificate extends CertificateSpec {
  /** Null if it cannot be read. */
  readonly facts: CertificateFacts | null;
}

export interface Certificates {
  get(name: string | null): Certificate | undefined;
  /** `host` is a lower-case name as certificates have it, such as `*.example.com`. */
  forHost(host: string): readonly Certificate[];
  /** Some hosts may have certificates with different key algorithms, such as ECDSA and RSA. */
  readonly hasAlternatives: boolean;
}

const NONE: readonly Certificate[] = [];

export class CertificateStore implements Certificates {
  readonly #byName: Map<string, Certificate>;
  /** The lists are never changed, so a copy of the store can share them. */
  readonly #byHost: Map<string, readonly Certificate[]>;
  /** How many certificates with host names have each key algorithm. */
  readonly #algorithms: Map<string, number>;

  constructor(original?: CertificateStore) {
    this.#byName = new Map(original && original.#byName);
    this.#byHost = new Map(original && original.#byHost);
    this.#algorithms = new Map(original && original.#algorithms);
  }

  get hasAlternatives(): boolean {
    return this.#algorithms.size > 1;
  }

  get(name: string | null): Certificate | undefined {
    return name === null ? undefined : this.#byName.get(name);
  }

  forHost(host: string): readonly Certificate[] {
    return this.#byHost.get(host) ?? NONE;
  }

  /** An unchanged certificate keeps the identity that it has in `previous`, and with it its TLS contexts and connections. */
  set(spec: CertificateSpec, previous: Certificates): void {
    const known = previous.get(spec.name);
    const isSame = known?.certPem === spec.certPem && known.keyPem === spec.keyPem;
    const certificate = isSame ? known : { ...spec, facts: certificateFacts(spec.certPem) };
    this.delete(spec.name);
    this.#byName.set(spec.name, certificate);
    this.#count(certificate, 1);
    for (const host of hostsOf(certificate)) this.#setHost(host, [...this.forHost(host), certificate]);
  }

  delete(name: string): void {
    const certificate = this.#byName.get(name);
    if (certificate === undefined) return;
    this.#byName.delete(name);
    this.#count(certificate, -1);
    const isOther = (other: Certificate): boolean => other !== certificate;
    for (const host of hostsOf(certificate)) this.#setHost(host, this.forHost(host).filter(isOther));
  }

  #setHost(host: string, certificates: readonly Certificate[]): void {
    if (certificates.length > 0) this.#byHost.set(host, certificates);
    else this.#byHost.delete(host);
  }

  #count({ facts }: Certificate, change: number): void {
    if (facts === null || facts.dnsNames.length === 0) return;
    const count = (this.#algorithms.get(facts.keyAlgorithm) ?? 0) + change;
    if (count > 0) this.#algorithms.set(facts.keyAlgorithm, count);
    else this.#algorithms.delete(facts.keyAlgorithm);
  }
}

const hostsOf = ({ facts }: Certificate): readonly string[] => facts?.dnsNames ?? [];
