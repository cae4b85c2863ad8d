/**
 * Decrypts secrets for the proxy threads. A secret that this node cannot decrypt is omitted and reported as an error, so
 * the filters that use it fail.
 */
import type { SecretConfig } from '@flotilla/shared';
import type { Keyring, Opened } from './keyring.ts';

interface Entry {
  readonly stored: string;
  readonly opened: Opened;
}

export class SecretOpener {
  readonly #keyring: Keyring;
  readonly #onError: (error: string) => void;
  #entries = new Map<string, Entry>();

  constructor(keyring: Keyring, onError: (error: string) => void) {
    this.#keyring = keyring;
    this.#onError = onError;
  }

  /** An error message for each secret that cannot be decrypted. */
  get errors(): readonly string[] {
    return [...this.#entries].flatMap(([name, { opened }]) => (opened.ok ? [] : errorOf(name, opened.reason)));
  }

  /** Takes all secrets, and returns their values by name. Only those that have changed are decrypted again. */
  open(secrets: readonly SecretConfig[]): Record<string, string> {
    this.#entries = new Map(secrets.map((secret) => [secret.name, this.#entryOf(secret)]));
    const values = [...this.#entries].flatMap(([name, { opened }]) =>
      opened.ok ? [[name, opened.text] as const] : [],
    );
    return Object.fromEntries(values);
  }

  #entryOf({ name, value }: SecretConfig): Entry {
    const known = this.#entries.get(name);
    if (known?.stored === value && known.opened.ok) return known;
    const opened = this.#keyring.open(name, value, 'secret');
    if (!opened.ok && known?.stored !== value) this.#onError(errorOf(name, opened.reason));
    return { stored: value, opened };
  }
}

const errorOf = (name: string, reason: string): string => `cannot use secret ${name}: its value ${reason}`;
