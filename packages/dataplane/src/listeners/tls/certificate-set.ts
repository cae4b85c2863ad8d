/**
 * Chooses a listener's certificates by server name, and creates their TLS contexts on first use.
 *
 * Exact names are preferred over single-label wildcards, each in configuration order. Currently valid certificates are
 * preferred over all others. The best one of each key algorithm is offered to OpenSSL, which selects one that the
 * client supports.
 */
import type { TlsSettings } from '@flotilla/native';
import type { Certificate, Certificates } from '../../routing/certificate-store.ts';
import { TLS_CONTEXTS_MAX_COUNT } from '../limits.ts';
import { TlsAcceptor } from './tls-acceptor.ts';

/** The object identifier of rsaEncryption. */
const RSA = '2a864886f70d010101';

export class CertificateSet {
  readonly #settings: TlsSettings;
  /** An LRU cache, keyed by the name of the first certificate. */
  readonly #cache = new Map<
    string,
    { readonly certificates: readonly Certificate[]; readonly acceptor: TlsAcceptor }
  >();
  #names: readonly string[] = [];
  /** Filled on first use: indexing thousands of names at once would stall traffic. */
  readonly #positions = new Map<string, number>();
  #store: Certificates | null = null;
  #byName: Readonly<Record<string, string>> | undefined;

  constructor(settings: TlsSettings) {
    this.#settings = settings;
  }

  /** `byName` maps server names to certificates, in place of the names in the certificates. */
  update(names: readonly string[], store: Certificates, byName?: Readonly<Record<string, string>>): void {
    this.#byName = byName;
    this.#store = store;
    if (names === this.#names) return;
    this.#names = names;
    this.#positions.clear();
  }

  /** Returns null if no certificate matches the lowercase name. Throws if the chosen one cannot be used. */
  acceptorFor(serverName: string): TlsAcceptor | null {
    const certificates = serverName === '' ? [] : this.#choose(serverName.replace(/\.$/, ''), Date.now());
    const key = certificates[0]?.name;
    if (key === undefined) return null;
    let entry = this.#cache.get(key);
    if (
      entry?.certificates.length !== certificates.length ||
      entry.certificates.some((certificate, index) => certificate !== certificates[index])
    ) {
      this.#evict(key);
      entry = { certificates, acceptor: new TlsAcceptor(this.#settings, certificates) };
    }
    this.#cache.delete(key);
    this.#cache.set(key, entry);
    if (this.#cache.size > TLS_CONTEXTS_MAX_COUNT) this.#evict(this.#cache.keys().next().value ?? '');
    return entry.acceptor;
  }

  /** Returns the preferred one of the certificates for the lowercase name. */
  certificateFor(serverName: string): Certificate | undefined {
    return serverName === '' ? undefined : this.#choose(serverName.replace(/\.$/, ''), Date.now())[0];
  }

  /** Frees the cached contexts. */
  clear(): void {
    for (const key of this.#cache.keys()) this.#evict(key);
  }

  #evict(key: string): void {
    this.#cache.get(key)?.acceptor.close();
    this.#cache.delete(key);
  }

  #choose(name: string, nowMs: number): Certificate[] {
    const exact = this.#listed(name);
    const candidates = [...exact, ...this.#listed(`*${name.slice(Math.max(name.indexOf('.'), 0))}`)];
    if (candidates.length <= 1 || this.#byName !== undefined) return candidates.slice(0, 1);
    const valid = candidates.filter(({ facts }) => facts && facts.notBeforeMs <= nowMs && nowMs <= facts.notAfterMs);
    const byAlgorithm = Map.groupBy(valid.length > 0 ? valid : candidates, ({ facts }) => facts?.keyAlgorithm);
    const chosen = Array.from(byAlgorithm.values(), ([best]) => best as Certificate);
    if (!chosen.some((certificate) => exact.includes(certificate))) return chosen;
    // OpenSSL selects RSA last, so a wildcard with any other key could displace the certificate for the exact name.
    return chosen.filter((certificate) => exact.includes(certificate) || certificate.facts?.keyAlgorithm === RSA);
  }

  #positionOf(name: string): number {
    let position = this.#positions.get(name);
    if (position === undefined) this.#positions.set(name, (position = this.#names.indexOf(name)));
    return position;
  }

  #forHost(host: string): readonly Certificate[] {
    if (this.#byName === undefined) return this.#store?.forHost(host) ?? [];
    const certificate = Object.hasOwn(this.#byName, host) ? this.#store?.get(this.#byName[host] ?? null) : undefined;
    return certificate === undefined || certificate.certPem === '' ? [] : [certificate];
  }

  #listed(host: string): Certificate[] {
    const positionOf = ({ name }: Certificate): number => this.#positionOf(name);
    const all = this.#forHost(host);
    return all.filter((certificate) => positionOf(certificate) >= 0).sort((a, b) => positionOf(a) - positionOf(b));
  }
}
