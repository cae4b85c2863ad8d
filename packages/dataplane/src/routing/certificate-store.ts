/** The certificates of a routing table, by their name and by the host names in them. Replacing one does not touch the others. */
import { type CertificateKey, type CertificateSpec, EncodedItem } from '@flotilla/shared';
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

type Source = CertificateSpec | EncodedItem<CertificateSpec>;

const specOf = (source: Source): CertificateSpec => (source instanceof EncodedItem ? source.decode() : source);

/** One version of a certificate, which is read when it is first used. */
class Entry {
  readonly hosts: readonly string[];
  readonly keyAlgorithm: string;
  /** Decoded on first use: an entry that is in use outlives updates, and must not keep their memory. */
  #source: Source;
  #certificate: Certificate | null = null;

  constructor({ dnsNames, keyAlgorithm }: CertificateKey, source: Source) {
    this.hosts = dnsNames;
    this.keyAlgorithm = keyAlgorithm;
    this.#source = source;
  }

  get certificate(): Certificate {
    if (this.#certificate !== null) return this.#certificate;
    const spec = (this.#source = specOf(this.#source));
    return (this.#certificate = { ...spec, facts: certificateFacts(spec.certPem) });
  }

  isInUseAs(source: Source): boolean {
    if (this.#certificate === null) return false;
    const { certPem, keyPem } = specOf(source);
    return this.#certificate.certPem === certPem && this.#certificate.keyPem === keyPem;
  }
}

const NONE: readonly Entry[] = [];

export class CertificateStore implements Certificates {
  readonly #byName: Map<string, Entry>;
  /** The lists are never changed, so a copy of the store can share them. */
  readonly #byHost: Map<string, readonly Entry[]>;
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
    return name === null ? undefined : this.#byName.get(name)?.certificate;
  }

  forHost(host: string): readonly Certificate[] {
    return this.#entriesOf(host).map(({ certificate }) => certificate);
  }

  /** An unchanged certificate keeps the identity that it has in `previous`, and with it its TLS contexts and connections. */
  set(key: CertificateKey, source: Source, previous: CertificateStore): void {
    const known = previous.#byName.get(key.name);
    const entry = known?.isInUseAs(source) === true ? known : new Entry(key, source);
    this.delete(key.name);
    this.#byName.set(key.name, entry);
    this.#count(entry, 1);
    for (const host of entry.hosts) this.#setHost(host, this.#entriesOf(host).concat(entry));
  }

  delete(name: string): void {
    const entry = this.#byName.get(name);
    if (entry === undefined) return;
    this.#byName.delete(name);
    this.#count(entry, -1);
    const isOther = (other: Entry): boolean => other !== entry;
    for (const host of entry.hosts) this.#setHost(host, this.#entriesOf(host).filter(isOther));
  }

  #entriesOf(host: string): readonly Entry[] {
    return this.#byHost.get(host) ?? NONE;
  }

  #setHost(host: string, entries: readonly Entry[]): void {
    if (entries.length > 0) this.#byHost.set(host, entries);
    else this.#byHost.delete(host);
  }

  #count({ hosts, keyAlgorithm }: Entry, change: number): void {
    if (hosts.length === 0) return;
    const count = (this.#algorithms.get(keyAlgorithm) ?? 0) + change;
    if (count > 0) this.#algorithms.set(keyAlgorithm, count);
    else this.#algorithms.delete(keyAlgorithm);
  }
}
