/**
 * Checks the data directory before any thread starts, so that the most common startup failure gets a clear message.
 * Also restricts its permissions, because it holds private keys, which are unencrypted if no key is configured.
 */
import {
  accessSync,
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  type Stats,
  statSync,
} from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { errorText } from '@flotilla/shared';
import { databaseError } from './store-files.ts';

const OWNER_ONLY = 0o700;
const OTHERS = 0o077;
/**
 * The node's own entries: the Raft storage, directories from recoveries, and a restored backup awaiting the first
 * start.
 */
const OWN_ENTRIES = /^(raft(\.(recovering|restoring|before-recovery-\d+))?|restored-state|journal|outage(\.new)?)$/;
/** Deep enough for the database directory inside the Raft storage. */
const DEPTH_MAX = 3;

/** Creates the directory if necessary. Returns an error message if it is unusable, otherwise null. */
export function dataDirError(path: string): string | null {
  try {
    mkdirSync(path, { recursive: true, mode: OWNER_ONLY });
    accessSync(path, constants.R_OK | constants.W_OK | constants.X_OK);
    return null;
  } catch (error) {
    return `${userName()} cannot use the data directory ${path}: ${errorText(error)}`;
  }
}

/** Returns why a new process could not open the store that this one has open, or null. */
export function storeError(dataDir: string): string | null {
  const store = join(dataDir, 'raft');
  try {
    const damage = databaseError(join(store, 'db')) ?? identityError(join(store, 'identity.json'));
    if (damage !== null) return `its data is incomplete: ${damage}`;
    for (const name of ['..', '.', ...readdirSync(store, { recursive: true, encoding: 'utf8' })]) {
      try {
        accessSync(join(store, name), constants.R_OK | constants.W_OK);
      } catch (error) {
        // LevelDB deletes files at any time.
        if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
      }
    }
    return null;
  } catch (error) {
    return `${userName()} cannot open its data: ${errorText(error)}`;
  }
}

function identityError(path: string): string | null {
  try {
    JSON.parse(readFileSync(path, 'utf8'));
  } catch (error) {
    if (error instanceof SyntaxError) return `${path} is damaged`;
    // The store writes a missing file again.
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  return null;
}

export interface Tightened {
  /** Paths that other users could read before they were restricted. */
  readonly closed: readonly string[];
  /** Paths that other users may still be able to read, each with the reason. */
  readonly open: readonly string[];
}

type Found = { readonly [K in keyof Tightened]: string[] };

/**
 * Removes group and other permissions from the node's own files. The directory itself is changed only if it contains
 * nothing else.
 */
export function tightenDataDir(path: string): Tightened {
  const found: Found = { closed: [], open: [] };
  const names = readdirSync(path);
  const isReachable =
    isOpen(statSync(path)) && !(names.every((name) => OWN_ENTRIES.test(name)) && tighten(path, 0, found));
  // Restrict files in a private directory too, because a copy would keep their modes, but do not report them.
  const inner: Found = isReachable ? found : { closed: [], open: found.open };
  for (const name of names) if (OWN_ENTRIES.test(name)) tighten(join(path, name), DEPTH_MAX, inner);
  // An empty directory, such as a new Docker volume, has exposed nothing.
  return names.length === 0 ? { closed: [], open: found.open } : found;
}

const isOpen = ({ mode }: Stats): boolean => (mode & OTHERS) !== 0;

/** Returns true if other users have no access afterwards. */
function tighten(path: string, depth: number, found: Found): boolean {
  let file: number | null = null;
  try {
    // Do not follow symbolic links: anyone with write access could have planted one.
    file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const stats = fstatSync(file);
    if (isOpen(stats)) {
      const reason = reasonToSkip(stats);
      if (reason !== null) throw new Error(reason);
      fchmodSync(file, stats.mode & OWNER_ONLY);
      found.closed.push(path);
    }
    const inner: Found = { closed: [], open: found.open };
    if (stats.isDirectory() && depth > 0)
      for (const name of readdirSync(path)) tighten(join(path, name), depth - 1, inner);
    return true;
  } catch (error) {
    if (isOpen(statSync(path))) found.open.push(`${path}: ${errorText(error)}`);
    return false;
  } finally {
    if (file !== null) closeSync(file);
  }
}

function reasonToSkip(stats: Stats): string | null {
  if (stats.uid !== process.getuid?.()) return 'it belongs to another user';
  if (!stats.isDirectory() && stats.nlink > 1) return 'it is a hard link';
  return stats.isDirectory() || stats.isFile() ? null : 'it is not a regular file';
}

/** Falls back to the UID, because a container may run as a user without a name. */
function userName(): string {
  try {
    return userInfo().username;
  } catch {
    return `user ${process.getuid?.() ?? '?'}`;
  }
}
