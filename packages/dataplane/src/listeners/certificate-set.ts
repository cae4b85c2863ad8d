/**
 * Chooses a listener's certificates by server name, and creates their TLS contexts on first use.
 *
 * Exact names are preferred over single-label wildcards, each in configuration order. Currently valid certificates are
 * preferred over all others. The best one of each key algorithm is offered to OpenSSL, which selects one that the
 * client supports.
 */
import { createSecureContext } from 'node:tls';
import type { SecureContext, SecureContextOptions, Server } from 'node:tls';
import type { Certificate, Certificates } from '../routing/certificate-store.ts';
import { TLS_CONTEXTS_MAX_COUNT } from './limits.ts';

type Material = Pick<SecureContextOptions, 'cert' | 'key'>;

/** An LRU cache of objects built from certificates, keyed by the name of the first certificate. */
class Cache<T> {
  readonly #entries = new Map<string, { readonly certificates: readonly Certificate[]; readonly value: T }>();

  get(certificates: readonly Certificate[], create: (material: Material) => T): T {
    const key = certificates[0]?.name ?? '';
    let entry = this.#entries.get(key);
    if (
      entry?.certificates.length !== certificates.length ||
      entry.certificates.some((certificate, index) => certificate !== certificates[index])
    ) {
      const material = {
        cert: certificates.map(({ certPem }) => certPem),
        key: certificates.map(({ keyPem }) => keyPem),
      };
      entry = { certificates, value: create(material) };
    }
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    if (this.#entries.size > TLS_CONTEXTS_MAX_COUNT) this.#entries.delete(this.#entries.keys().next().value ?? '');
    return entry.value;
  }
}

export class CertificateSet {
  readonly #options: SecureContextOptions;
  readonly #contexts = new Cache<SecureContext>();
  readonly #servers = new Cache<Server>();
  #names: readonly string[] = [];
  /** Filled on first use: indexing thousands of names at once would stall traffic. */
  readonly #positions = new Map<string, number>();
  #store: Certificates | null = null;

  constructor(options: SecureContextOptions) {
    this.#options = options;
  }

  update(names: readonly string[], store: Certificates): void {
    this.#store = store;
    if (names === this.#names) return;
    this.#names = names;
    this.#positions.clear();
  }

  get hasAlternatives(): boolean {
    return this.#store?.hasAlternatives === true;
  }

  /** Returns null if no certificate matches the name. Throws if the chosen one cannot be used. */
  contextFor(serverName: string): SecureContext | null {
    const [best] = this.#choose(serverName.toLowerCase(), Date.now());
    if (best === undefined) return null;
    return this.#contexts.get([best], (material) => createSecureContext({ ...this.#options, ...material }));
  }

  /**
   * Returns a dedicated server if the name has certificates with different key algorithms, and null otherwise. Node.js
   * uses only one certificate from a context that is selected during the handshake.
   */
  serverFor(serverName: string, create: (options: SecureContextOptions) => Server): Server | null {
    const chosen = this.#choose(serverName, Date.now());
    if (chosen.length <= 1) return null;
    return this.#servers.get(chosen, (material) => create({ ...this.#options, ...material }));
  }

  #choose(name: string, nowMs: number): Certificate[] {
    const candidates = [...this.#listed(name), ...this.#listed(`*${name.slice(Math.max(name.indexOf('.'), 0))}`)];
    if (candidates.length <= 1) return candidates;
    const valid = candidates.filter(({ facts }) => facts && facts.notBeforeMs <= nowMs && nowMs <= facts.notAfterMs);
    const byAlgorithm = Map.groupBy(valid.length > 0 ? valid : candidates, ({ facts }) => facts?.keyAlgorithm);
    return Array.from(byAlgorithm.values(), ([best]) => best as Certificate);
  }

  #positionOf(name: string): number {
    let position = this.#positions.get(name);
    if (position === undefined) this.#positions.set(name, (position = this.#names.indexOf(name)));
    return position;
  }

  #listed(host: string): Certificate[] {
    const positionOf = ({ name }: Certificate): number => this.#positionOf(name);
    const all = this.#store?.forHost(host) ?? [];
    return all.filter((certificate) => positionOf(certificate) >= 0).sort((a, b) => positionOf(a) - positionOf(b));
  }
}
