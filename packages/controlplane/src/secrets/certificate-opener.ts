/**
 * Certificates as the proxy threads need them: with their keys in the clear. One whose key this node cannot decrypt is left
 * out, which takes away what would use it, and named as a fault.
 */
import type { CertificateSpec } from '@flotilla/shared';
import { type Keyring, isSealed } from './keyring.ts';

export class CertificateOpener {
  readonly #keyring: Keyring;
  readonly #onFault: (fault: string) => void;
  #opened = new Map<string, { readonly stored: CertificateSpec; readonly opened: CertificateSpec }>();
  #faults = new Map<string, string>();

  constructor(keyring: Keyring, onFault: (fault: string) => void) {
    this.#keyring = keyring;
    this.#onFault = onFault;
  }

  /** For people: what cannot be decrypted. */
  get faults(): readonly string[] {
    return [...this.#faults.values()];
  }

  /** The same object until the certificate changes. */
  get(name: string | null): CertificateSpec | undefined {
    return this.#opened.get(name ?? '')?.opened;
  }

  /** `changed`: the names that `certificates` replace. If it is absent, they replace all. */
  open(certificates: readonly CertificateSpec[], changed?: Iterable<string>): readonly CertificateSpec[] {
    const present = new Set(certificates.map(({ name }) => name));
    for (const name of changed ?? [...this.#opened.keys(), ...this.#faults.keys()]) {
      if (present.has(name)) continue;
      this.#opened.delete(name);
      this.#faults.delete(name);
    }
    return certificates.flatMap((stored) => this.#openOne(stored) ?? []);
  }

  #openOne(stored: CertificateSpec): CertificateSpec | undefined {
    const { name, certPem, keyPem } = stored;
    const known = this.#opened.get(name);
    if (known?.stored.certPem === certPem && known.stored.keyPem === keyPem) return known.opened;
    const result = isSealed(keyPem) ? this.#keyring.open(name, keyPem) : ({ ok: true, text: keyPem } as const);
    if (result.ok) {
      this.#faults.delete(name);
      this.#opened.set(name, { stored, opened: { ...stored, keyPem: result.text } });
    } else {
      const fault = `cannot use certificate ${name}: its private key ${result.reason}`;
      if (this.#faults.get(name) !== fault) this.#onFault(fault);
      this.#faults.set(name, fault);
      this.#opened.delete(name);
    }
    return this.get(name);
  }
}
