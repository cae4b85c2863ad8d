/**
 * Decides whether a node with `tlsFromSecret` still communicates without TLS. It does so only with the data of a cluster
 * that ran without TLS, and only until the upgrade is finished, because until then members of the previous version may
 * run or return. The end is recorded on disk, since the API listens before the feature level is known.
 */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DATA_FILES, errorText, LEVEL_OF } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';
import type { ControlSettings } from '../ports.ts';

export class PlaintextPolicy {
  readonly #file: string;
  readonly #log: Logger;
  readonly #applies: boolean;
  readonly #listeners: ((isAllowed: boolean) => void)[] = [];
  #isAllowed = false;

  constructor({ dataDir, tlsFromSecret = false }: ControlSettings, log: Logger) {
    this.#file = join(dataDir, DATA_FILES.tlsOnly);
    this.#log = log;
    this.#applies = tlsFromSecret;
    if (!tlsFromSecret || existsSync(this.#file)) return;
    if (existsSync(join(dataDir, 'raft'))) this.allow();
    else this.#record();
  }

  get isAllowed(): boolean {
    return this.#isAllowed;
  }

  onChange(listener: (isAllowed: boolean) => void): void {
    this.#listeners.push(listener);
  }

  /** Also called if a member reports over TLS that the cluster which this node joins still allows plaintext. */
  allow(): void {
    if (this.#applies) this.#set(true, 'connections without TLS are accepted until the upgrade is finished');
  }

  onClusterLevel(level: number): void {
    if (this.#isAllowed && level >= LEVEL_OF.tlsFromSecret) this.#set(false, 'the API and Raft now require TLS');
  }

  #set(isAllowed: boolean, message: string): void {
    this.#isAllowed = isAllowed;
    this.#record();
    this.#log.info(message);
    for (const listener of this.#listeners) listener(isAllowed);
  }

  /** Without the file, the next start allows plaintext until it has read the state. */
  #record(): void {
    try {
      if (this.#isAllowed) return rmSync(this.#file, { force: true });
      mkdirSync(dirname(this.#file), { recursive: true, mode: 0o700 });
      writeFileSync(this.#file, '', { mode: 0o600 });
    } catch (error) {
      this.#log.warn(`cannot update ${this.#file}: ${errorText(error)}`);
    }
  }
}
