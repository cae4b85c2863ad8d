/**
 * Decrypts certificate keys for the proxy threads. A certificate whose key this node cannot decrypt is omitted and
 * reported as an error, so anything that depends on it stops working.
 */
import type { CertificateSpec } from '@flotilla/shared';
import { withoutSurroundingText } from '@flotilla/shared/runtime';
import { type Keyring, isSealed } from './keyring.ts';

/** `sealedFor` is the name that the encryption of the key is bound to, if it is not the certificate's. */
type Stored = CertificateSpec & { readonly sealedFor?: string };

export class CertificateOpener {
  readonly #keyring: Keyring;
  readonly #onError: (error: string) => void;
  #opened = new Map<string, { readonly stored: CertificateSpec; readonly opened: CertificateSpec }>();
  #errors = new Map<string, string>();

  constructor(keyring: Keyring, onError: (error: string) => void) {
    this.#keyring = keyring;
    this.#onError = onError;
  }

  /** An error message for each certificate that cannot be decrypted. */
  get errors(): readonly string[] {
    return [...this.#errors.values()];
  }

  /** Returns a decrypted certificate. The object's identity is stable until the certificate changes. */
  get(name: string | null): CertificateSpec | undefined {
    return this.#opened.get(name ?? '')?.opened;
  }

  /**
   * Decrypts `certificates` and caches them. They replace the cached entries named in `changed`, or all entries if it
   * is absent.
   */
  open(certificates: readonly Stored[], changed?: Iterable<string>): readonly CertificateSpec[] {
    const present = new Set(certificates.map(({ name }) => name));
    for (const name of changed ?? [...this.#opened.keys(), ...this.#errors.keys()]) {
      if (present.has(name)) continue;
      this.#opened.delete(name);
      this.#errors.delete(name);
    }
    return certificates.flatMap((stored) => this.#openOne(stored) ?? []);
  }

  #openOne(stored: Stored): CertificateSpec | undefined {
    const { name, certPem, keyPem, sealedFor = name } = stored;
    const known = this.#opened.get(name);
    if (known?.stored.certPem === certPem && known.stored.keyPem === keyPem) return known.opened;
    const result = isSealed(keyPem) ? this.#keyring.open(sealedFor, keyPem) : ({ ok: true, text: keyPem } as const);
    if (result.ok) {
      this.#errors.delete(name);
      this.#opened.set(name, {
        stored,
        opened: { name, certPem: withoutSurroundingText(certPem), keyPem: result.text },
      });
    } else {
      const error = `cannot use certificate ${name}: its private key ${result.reason}`;
      if (this.#errors.get(name) !== error) this.#onError(error);
      this.#errors.set(name, error);
      this.#opened.delete(name);
    }
    return this.get(name);
  }
}
