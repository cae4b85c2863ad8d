/**
 * Stores certificates and keys as PEM files in one directory. Keys are readable only by their owner, files are replaced
 * atomically, and nothing is overwritten without `--force`.
 */
import { randomUUID } from 'node:crypto';
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { errorText, EXIT } from '@flotilla/shared';
import { readTextFile } from '@flotilla/shared/runtime';
import type { PemPair } from './authority.ts';
import { attempting, CliError } from './cli-error.ts';

const PUBLIC_MODE = 0o644;
export const SECRET_MODE = 0o600;
const DIRECTORY_MODE = 0o700;
const GROUP_AND_OTHER_BITS = 0o077;
/** The process that has opened such a file would not see a replacement. */
const DESCRIPTOR_PATH = /^\/(dev\/(fd\/|std)|proc\/)/;
const NOT_REPLACEABLE = new Set(['EACCES', 'EPERM', 'EROFS', 'EBUSY', 'EINVAL']);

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

/**
 * Writes a file atomically. It has the given mode before any data is written. A replaced file keeps its owner and what
 * only its group could read, so that root does not lock a service out.
 */
export function writeAtomically(path: string, text: string, mode: number): void {
  attempting(EXIT.disk, `cannot write ${path}`, () => {
    mkdirSync(dirname(path), { recursive: true, mode: DIRECTORY_MODE });
    const before = statSync(path, { throwIfNoEntry: false });
    const temporary = `${path}.new`;
    // A leftover temporary file could be world-readable or a symlink.
    rmSync(temporary, { force: true });
    const file = openSync(temporary, 'wx', mode);
    try {
      if (before !== undefined && process.getuid?.() === 0) fchownSync(file, before.uid, before.gid);
      const isForGroup =
        before?.gid === fstatSync(file).gid && (before.mode & GROUP_AND_OTHER_BITS) === constants.S_IRGRP;
      fchmodSync(file, isForGroup ? mode | constants.S_IRGRP : mode);
      writeFileSync(file, text);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    renameSync(temporary, path);
  });
}

/**
 * Writes to a path that the user has chosen, and keeps its previous content if that fails. Pipes, devices and files
 * that cannot be replaced, such as a mount point, are written in place. A file has `mode` before any data is written.
 */
export function replaceUserFile(path: string, text: string, mode: number): void {
  const before = statSync(path, { throwIfNoEntry: false });
  if (before?.isFile() === true && !DESCRIPTOR_PATH.test(path)) {
    const target = realpathSync(path);
    const temporary = join(dirname(target), `.flotilla-${randomUUID()}.new`);
    try {
      accessSync(target, constants.W_OK);
      writeAndClose(openSync(temporary, 'wx', mode), text, mode, before);
      return renameSync(temporary, target);
    } catch (error) {
      if (existsSync(temporary)) rmSync(temporary);
      if (!NOT_REPLACEABLE.has((error as NodeJS.ErrnoException).code ?? '')) throw error;
    }
  }
  writeAndClose(openSync(path, 'w', mode), text, mode);
}

function writeAndClose(file: number, text: string, mode: number, owner?: Stats): void {
  try {
    const stats = fstatSync(file);
    if (owner !== undefined && (owner.uid !== stats.uid || owner.gid !== stats.gid))
      fchownSync(file, owner.uid, owner.gid);
    if (stats.isFile() && ((stats.mode ^ mode) & GROUP_AND_OTHER_BITS) !== 0) fchmodSync(file, mode);
    writeFileSync(file, text);
    if (stats.isFile()) fsyncSync(file);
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
