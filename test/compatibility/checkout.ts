/** Reads the files and modules of a checkout of any version. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

export class Checkout {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  has(path: string): boolean {
    return existsSync(join(this.#root, path));
  }

  read(path: string): string {
    return readFileSync(join(this.#root, path), 'utf8');
  }

  // oxlint-disable-next-line typescript/no-explicit-any -- the modules come from any version
  load(path: string): Promise<any> {
    return import(pathToFileURL(join(this.#root, path)).href);
  }
}
