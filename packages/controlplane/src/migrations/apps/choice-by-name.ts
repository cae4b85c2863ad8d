/** The rule by which a listener selects certificates below the level `assignedCertificates`. */
import type { StoredListener } from '@flotilla/shared';
import { certificateFacts } from '@flotilla/shared/apps';
import { acmeDomains } from '@flotilla/shared/schema';
import { servedCertificate } from '../../features/configuration/state/index.ts';
import type { ReadonlyState } from '../../state/state.ts';

export const wildcardOf = (host: string): string => host.replace(/^[^.]+\./, '*.');

/** The object identifier of rsaEncryption. */
const RSA = '2a864886f70d010101';

export class ChoiceByName {
  readonly #state: ReadonlyState;
  readonly #nowMs: number;
  readonly #names = new Map<string, readonly string[]>();
  readonly #byServerName = new Map<string, string[]>();
  readonly #positions = new Map<StoredListener, ReadonlyMap<string, number>>();

  constructor(state: ReadonlyState, nowMs: number) {
    this.#state = state;
    this.#nowMs = nowMs;
    for (const name of state.certificates.sortedKeys()) {
      const { acme, certPem = '', keyPem = '' } = state.certificates.get(name) ?? {};
      const uploaded = keyPem === '' ? [] : (certificateFacts(certPem)?.dnsNames ?? []);
      this.#names.set(name, acme ? acmeDomains(acme) : uploaded);
      for (const serverName of this.namesOf(name)) this.#byServerName.getOrInsert(serverName, []).push(name);
    }
  }

  namesOf(certificate: string): readonly string[] {
    return this.#names.get(certificate) ?? [];
  }

  isIssued(certificate: string): boolean {
    return servedCertificate(this.#state, certificate) !== undefined;
  }

  /** Returns all stored certificates that are valid for the name. */
  covering(host: string): string[] {
    return [...new Set([host, wildcardOf(host)].flatMap((name) => this.#byServerName.get(name) ?? []))];
  }

  /** Returns one certificate for each type of key, or none if the host gets the listener's default. */
  presented(listener: StoredListener, host: string): string[] {
    const exact = this.#listed(listener, host);
    const candidates = [...new Set([...exact, ...this.#listed(listener, wildcardOf(host))])];
    if (candidates.length <= 1 || listener.tls?.certificateByName !== undefined) return candidates.slice(0, 1);
    const factsOf = (name: string) => certificateFacts(servedCertificate(this.#state, name)?.certPem ?? '');
    const valid = candidates.filter((name) => {
      const facts = factsOf(name);
      return facts !== null && facts.notBeforeMs <= this.#nowMs && this.#nowMs <= facts.notAfterMs;
    });
    const byAlgorithm = Map.groupBy(valid.length > 0 ? valid : candidates, (name) => factsOf(name)?.keyAlgorithm);
    const chosen = [...byAlgorithm.values()].flatMap((names) => names.slice(0, 1));
    if (!chosen.some((name) => exact.includes(name))) return chosen;
    return chosen.filter((name) => exact.includes(name) || factsOf(name)?.keyAlgorithm === RSA);
  }

  #listed(listener: StoredListener, serverName: string): string[] {
    const { certificates = [], certificateByName: byName } = listener.tls ?? {};
    const positions = this.#positions.getOrInsertComputed(
      listener,
      () => new Map(certificates.map((name, at) => [name, at])),
    );
    const mapped = byName && Object.hasOwn(byName, serverName) ? [byName[serverName] ?? ''] : [];
    return (byName === undefined ? (this.#byServerName.get(serverName) ?? []) : mapped)
      .filter((name) => positions.has(name) && this.isIssued(name))
      .sort((a, b) => (positions.get(a) ?? 0) - (positions.get(b) ?? 0));
  }
}
