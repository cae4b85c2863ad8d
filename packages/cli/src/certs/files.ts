/**
 * Stores certificates and keys as PEM files in one directory. Keys are readable only by their owner, files are replaced
 * atomically, and nothing is overwritten without `--force`.
 */
import {
  chmodSync,
  closeSync,
  existsSync,
  fchmodSync,
  fstatSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { EXIT, errorText } from '@flotilla/shared';
import { readTextFile } from '@flotilla/shared/runtime';
import { CliError } from '../cli-error.ts';
import type { PemPair } from './authority.ts';

const PUBLIC_MODE = 0o644;
export const SECRET_MODE = 0o600;
const DIRECTORY_MODE = 0o700;
const GROUP_AND_OTHER_BITS = 0o077;

export interface PairFiles {
  readonly cert: string;
  readonly key: string;
}

/** Returns the certificate and key paths for a name, e.g. `n1.pem` and `n1-key.pem`. */
export const filesOf = (directory: string, name: string): PairFiles => ({
  cert: join(directory, `${name}.pem`),
  key: join(directory, `${name}-key.pem`),
});

/** Throws if any of the files exists, unless `force` is set. */
export function refuseToOverwrite(paths: readonly string[], force: boolean): void {
  const existing = paths.filter((path) => existsSync(path));
  if (force || existing.length === 0) return;
  throw new CliError(
    EXIT.failure,
    `${existing.join(' and ')} already exist; use --force to overwrite or --dir for another directory`,
  );
}

export function writePair(files: PairFiles, pair: PemPair): void {
  writeAtomically(files.key, pair.keyPem, SECRET_MODE);
  writeAtomically(files.cert, pair.certPem, PUBLIC_MODE);
}

/** Writes a file atomically. It has the given mode before any data is written. */
export function writeAtomically(path: string, text: string, mode: number): void {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: DIRECTORY_MODE });
    const temporary = `${path}.new`;
    // A leftover temporary file could be world-readable or a symlink.
    rmSync(temporary, { force: true });
    writeFileSync(temporary, text, { mode, flag: 'wx' });
    chmodSync(temporary, mode);
    renameSync(temporary, path);
  } catch (error) {
    throw new CliError(EXIT.disk, `cannot write ${path}: ${errorText(error)}`);
  }
}

/**
 * Writes a secret in place, because the path may be a pipe or a device. An existing file is made private before the
 * secret is written.
 */
export function writeSecret(path: string, text: string): void {
  const file = openSync(path, 'w', SECRET_MODE);
  try {
    const stats = fstatSync(file);
    if (stats.isFile() && (stats.mode & GROUP_AND_OTHER_BITS) !== 0) fchmodSync(file, SECRET_MODE);
    writeFileSync(file, text);
  } finally {
    closeSync(file);
  }
}

export function readText(path: string, hint: string): string {
  try {
    return readTextFile(path).text;
  } catch (error) {
    throw new CliError(EXIT.failure, `cannot read ${path} (${errorText(error)}): ${hint}`);
  }
}
