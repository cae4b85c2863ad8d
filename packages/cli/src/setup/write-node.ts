/**
 * Writes the credentials and settings of a new node. The settings are replaced last and atomically, so an interrupted
 * run leaves no node that could start, and can be repeated.
 *
 * The service can create links in its directory, so files are changed through descriptors, and its links are refused.
 */
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { SettingKey } from '@flotilla/node';
import { archivePath, EXIT } from '@flotilla/shared';
import { attempting, CliError } from '../cli-error.ts';
import { SECRET_MODE } from '../files.ts';
import { remark } from '../output/index.ts';
import { type Installation, readNodeSettings } from './installation.ts';

const PUBLIC_MODE = 0o644;
/** Other users need the settings and the CA certificate to reach the node with their own tokens. */
const DIRECTORY_MODE = 0o755;
/** No sticky bit: with Debian's `fs.protected_regular`, it would keep even root from editing the service's files. */
const SERVICE_DIRECTORY_MODE = 0o775;
const GROUP_READABLE_MODE = 0o640;

const SECRET_SETTINGS: readonly SettingKey[] = [
  'apiTokens',
  'joinToken',
  'key',
  'clusterSecret',
  'storePassword',
  'otlpHeaders',
];

export const CREDENTIAL_FILES = {
  tlsCa: 'ca.pem',
  tlsCaKey: 'ca-key.pem',
  clusterSecretFile: 'cluster-secret',
  keyFile: 'key.txt',
  apiTokensFile: 'tokens',
} as const satisfies Partial<Record<SettingKey, string>>;

/** The content of each file. An empty one is not written. */
export type Credentials = Readonly<Record<keyof typeof CREDENTIAL_FILES, string>>;

/** A null value removes the setting. */
export type SettingValues = Readonly<Partial<Record<SettingKey, string | boolean | null>>>;

export function writeNode(installation: Installation, values: SettingValues, credentials: Credentials): void {
  const paths: Record<string, string | null> = {};
  for (const key of Object.keys(CREDENTIAL_FILES) as (keyof Credentials)[]) {
    const path = join(installation.directory, CREDENTIAL_FILES[key]);
    paths[key] = credentials[key] === '' ? null : path;
    if (credentials[key] !== '')
      writing(path, () => writeCredential(installation, path, credentials[key], key !== 'tlsCa'));
  }
  const { dataDir, backupDir, document } = installation;
  writeSettings(installation, { ...values, dataDir, ...(!document.has('backupDir') && { backupDir }), ...paths });
}

/** Backups from before a rotation need these files, and may outlive every node that took part in it. */
export function writeArchives(installation: Installation, { key, secret } = { key: '', secret: '' }): void {
  const texts = { [CREDENTIAL_FILES.keyFile]: key, [CREDENTIAL_FILES.clusterSecretFile]: secret };
  for (const [name, text] of Object.entries(texts)) {
    const path = archivePath(join(installation.directory, name));
    if (text !== '') writing(path, () => writeCredential(installation, path, text, true));
  }
}

/** Keeps the other settings and the comments. Changes nothing if a node would reject the result. */
export function writeSettings({ directory, document, settingsFile, owner }: Installation, values: SettingValues): void {
  for (const [key, value] of Object.entries(values)) {
    if (value !== null) document.set(key, value);
    else if (document.has(key)) document.delete(key);
  }
  // All users can read the new file.
  const secret = SECRET_SETTINGS.find((key) => document.has(key));
  if (secret !== undefined)
    throw new CliError(EXIT.configuration, `remove the secret ${secret} from ${settingsFile}, and repeat the command`);
  writing(settingsFile, () => {
    const temporary = writeTemporary(settingsFile, document.toString({ lineWidth: 0 }), PUBLIC_MODE);
    try {
      readNodeSettings(temporary, settingsFile);
      renameSync(temporary, settingsFile);
    } finally {
      rmSync(temporary, { force: true });
    }
  });
  if (owner !== null) writing(directory, () => shareWithService(directory, owner.gid));
}

/** Lets the service replace its credentials. The files that it must not replace have to exist first. */
function shareWithService(directory: string, gid: number): void {
  // systemd reads this file as root.
  const variables = join(directory, 'node.env');
  const found = lstatSync(variables, { throwIfNoEntry: false });
  if (found === undefined) renameSync(writeTemporary(variables, '', GROUP_READABLE_MODE, { uid: 0, gid }), variables);
  else if (found.uid !== 0)
    throw new CliError(
      EXIT.configuration,
      `${variables} must belong to root; check or remove it, and repeat the command`,
    );
  chownSync(directory, 0, gid);
  chmodSync(directory, SERVICE_DIRECTORY_MODE);
}

/** Returns null if the file does not exist. Throws if it is a special file, or a link of another user. */
export function readCredential(path: string): string | null {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return null;
  if (found.isSymbolicLink() && found.uid === process.getuid?.())
    return existsSync(path) ? readFileSync(path, 'utf8') : null;
  if (!found.isFile())
    throw new CliError(EXIT.disk, `${path} is not a regular file; remove it, and repeat the command`);
  const file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    return readFileSync(file, 'utf8');
  } finally {
    closeSync(file);
  }
}

function writeCredential({ directory, owner }: Installation, path: string, text: string, isSecret: boolean): void {
  // The mode is set separately, because a strict umask would lock the service out.
  if (mkdirSync(directory, { recursive: true }) !== undefined) chmodSync(directory, DIRECTORY_MODE);
  const previous = readCredential(path);
  const temporary = writeTemporary(path, text, isSecret ? SECRET_MODE : PUBLIC_MODE, owner);
  // An existing key may be the only one that can decrypt a backup.
  if (previous !== null && previous !== text) {
    const aside = `${path}.old-${Date.now()}`;
    renameSync(path, aside);
    remark(`kept the previous ${path} as ${aside}`);
  }
  renameSync(temporary, path);
}

function writeTemporary(path: string, text: string, mode: number, owner: Installation['owner'] = null): string {
  const temporary = `${path}.new`;
  // A leftover could be world-readable or a symbolic link.
  rmSync(temporary, { force: true });
  const file = openSync(temporary, 'wx', mode);
  try {
    writeFileSync(file, text);
    fchmodSync(file, mode);
    if (owner !== null) fchownSync(file, owner.uid, owner.gid);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  return temporary;
}

const writing = (path: string, write: () => void): void => attempting(EXIT.disk, `cannot write ${path}`, write);
