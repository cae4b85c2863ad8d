/**
 * Stores on disk the ports of virtual addresses to which this node has connected. A failed connection counts only if an
 * earlier one has succeeded, so without this file, a wrong firewall would go unnoticed after a reboot of all nodes.
 */
import { readFileSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DATA_FILES, errorText } from '@flotilla/shared';
import type { Logger } from '@flotilla/shared/runtime';

export class WorkedPaths {
  readonly #file: string;
  readonly #log: Logger;
  #stored: ReadonlySet<string> | undefined;
  #saving: Promise<void> | null = null;

  constructor(dataDir: string, log: Logger) {
    this.#file = join(dataDir, DATA_FILES.visited);
    this.#log = log;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Must be called regularly, because it does nothing while it is still writing. */
  save(keys: readonly string[]): void {
    if (this.#saving !== null || (keys.length === this.#keys.size && keys.every((key) => this.has(key)))) return;
    this.#stored = new Set(keys);
    this.#saving = writeFile(`${this.#file}.new`, keys.join('\n'))
      .then(() => rename(`${this.#file}.new`, this.#file))
      .catch((error: unknown) => this.#log.warn(`cannot write ${this.#file}: ${errorText(error)}`))
      .finally(() => (this.#saving = null));
  }

  get #keys(): ReadonlySet<string> {
    try {
      return (this.#stored ??= new Set(readFileSync(this.#file, 'utf8').split('\n').filter(Boolean)));
    } catch {
      // Without the file, the paths are learned again.
      return (this.#stored = new Set());
    }
  }
}
