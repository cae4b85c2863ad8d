/**
 * Other versions of the state machine beside this one, in one process: a released one from the history of the repository, or
 * the next one, which is this one with other lines in its source.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as present from '../state-machine/index.ts';

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
const SOURCES = 'packages/controlplane/src';
/** Everything that the state machine can import. */
const PARTS = ['packages/shared/package.json', 'packages/shared/src', SOURCES];
/** The entry of the state machine: now, and up to version 0.2.0. */
const ENTRIES = ['state-machine/index.ts', 'state/index.ts'];

export type Version = typeof present;

/** What another version has in a file below `packages`: in place of one piece of it, and after its end. */
export interface Edit {
  readonly file: string;
  readonly from?: string;
  readonly to?: string;
  readonly more?: string;
}

export class Versions {
  readonly #folder = mkdtempSync(join(tmpdir(), 'flotilla-versions-'));

  /** As it was released. */
  released(commit: string): Promise<Version> {
    const folder = this.#prepare(commit);
    const archive = execFileSync('git', ['archive', commit, '--', ...PARTS], { cwd: ROOT, maxBuffer: 1 << 28 });
    execFileSync('tar', ['-x', '-C', folder], { input: archive });
    return load(folder);
  }

  /** This one, with these changes. */
  edited(name: string, edits: readonly Edit[]): Promise<Version> {
    const folder = this.#prepare(name);
    for (const part of PARTS) cpSync(join(ROOT, part), join(folder, part), { recursive: true });
    for (const { file, from = '', to = '', more = '' } of edits) {
      const path = join(folder, 'packages', file);
      const text = readFileSync(path, 'utf8');
      if (from !== '' && text.split(from).length !== 2)
        throw new Error(`${file} has not exactly one place with: ${from}`);
      writeFileSync(path, `${text.replace(from, () => to)}\n${more}`);
    }
    return load(folder);
  }

  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Its packages find each other as in a workspace. */
  #prepare(name: string): string {
    const folder = join(this.#folder, name);
    const modules = join(folder, 'packages/controlplane/node_modules');
    mkdirSync(join(modules, '@flotilla'), { recursive: true });
    mkdirSync(join(folder, 'packages/shared'), { recursive: true });
    symlinkSync(join(folder, 'packages/shared'), join(modules, '@flotilla/shared'));
    symlinkSync(join(ROOT, 'packages/shared/node_modules'), join(folder, 'packages/shared/node_modules'));
    symlinkSync(join(ROOT, 'packages/controlplane/node_modules/typebox'), join(modules, 'typebox'));
    return folder;
  }
}

function load(folder: string): Promise<Version> {
  const entry = ENTRIES.map((path) => join(folder, SOURCES, path)).find((path) => existsSync(path));
  if (entry === undefined) throw new Error(`${folder} contains no state machine`);
  return import(pathToFileURL(entry).href) as Promise<Version>;
}
