/** Decides where a node's settings go, and reads what is already there. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { type Document, isMap, parseDocument } from 'yaml';
import { type NodeSettings, resolveSettings } from '@flotilla/node';
import { DATA_FILES, EXIT } from '@flotilla/shared';
import { blankJsonComments } from '@flotilla/shared/yaml';
import { CliError } from '../cli-error.ts';
import { isRoot, SETTINGS_FILE, SYSTEM_DIRECTORY, userDirectory } from '../command-base/index.ts';
import { readText } from '../files.ts';

const SERVICE_USER = 'flotilla';
const SYSTEM_DATA_DIRECTORY = '/var/lib/flotilla/data';
const UNIT_DIRECTORIES = ['/etc/systemd/system', '/usr/lib/systemd/system', '/lib/systemd/system'];

export interface Installation {
  readonly directory: string;
  readonly settingsFile: string;
  /** The existing settings with their comments, or an empty document. */
  readonly document: Document;
  readonly dataDir: string;
  /** The directory for backups, unless the settings name one. */
  readonly backupDir: string;
  /** Whether a node has started with this data directory. */
  readonly hasData: boolean;
  /** Whether the data directory has a backup, from which the next start creates a cluster. */
  readonly isRestored: boolean;
  /** Whether systemd runs the node. */
  readonly hasService: boolean;
  /** The user of the service, or null if the files belong to the current user. */
  readonly owner: { readonly uid: number; readonly gid: number } | null;
}

const hasUnit = (): boolean => UNIT_DIRECTORIES.some((directory) => existsSync(join(directory, 'flotilla.service')));

export const installationDirectory = (chosen: string | undefined): string =>
  resolve(chosen || (isRoot() || hasUnit() ? SYSTEM_DIRECTORY : userDirectory()));

/** Throws if the directory belongs to a node that was set up by hand. */
export function chooseInstallation(chosen: string | undefined): Installation {
  const directory = installationDirectory(chosen);
  const isSystem = directory === SYSTEM_DIRECTORY;
  if (isSystem && !isRoot())
    throw new CliError(EXIT.failure, `only root can write to ${directory}; use sudo, or --dir for a node of your own`);
  const settingsFile = join(directory, SETTINGS_FILE);
  const document = readDocument(settingsFile);
  const configured = document.get('dataDir');
  // The image sets this variable, and the node prefers it to its settings file.
  const fallback = resolve(
    process.env['FLOTILLA_DATA_DIR'] || (isSystem ? SYSTEM_DATA_DIRECTORY : join(directory, 'data')),
  );
  const dataDir = typeof configured === 'string' ? resolve(directory, configured) : fallback;
  const hasData = existsSync(join(dataDir, 'raft'));
  const isManual = hasNodeIdVariable(directory) || (!document.has('tlsCaKey') && (document.has('nodeId') || hasData));
  if (isManual)
    throw new CliError(
      EXIT.failure,
      `this machine already has a node that was set up by hand (${directory}, ${dataDir}); nothing was changed.\n` +
        'To replace it, stop it, move its data directory away, and remove its node id from the settings.',
    );
  const hasService = isSystem && hasUnit() && existsSync('/run/systemd/system');
  const isRestored = existsSync(join(dataDir, DATA_FILES.restored));
  const owner = isSystem ? serviceUser() : null;
  // Backups should stay when the data directory is moved away, but the parent of a chosen one may not be writable.
  const isUsual = dataDir === SYSTEM_DATA_DIRECTORY || (!isSystem && dataDir === join(directory, 'data'));
  const backupDir = join(isUsual ? dirname(dataDir) : dataDir, DATA_FILES.backups);
  return { directory, settingsFile, document, dataDir, backupDir, hasData, isRestored, hasService, owner };
}

function readDocument(file: string): Document {
  const document: Document = parseDocument(
    existsSync(file) ? blankJsonComments(readText(file, 'check its permissions')) : '',
  );
  const [error] = document.errors;
  if (error === undefined && (document.contents === null || isMap(document.contents))) return document;
  throw new CliError(
    EXIT.configuration,
    `${file}: ${error?.message ?? 'must be a mapping of setting names to values'}`,
  );
}

/** The service also reads variables from this file. */
function hasNodeIdVariable(directory: string): boolean {
  const file = join(directory, 'node.env');
  return existsSync(file) && /^\s*FLOTILLA_NODE_ID=./m.test(readFileSync(file, 'utf8'));
}

function serviceUser(): Installation['owner'] {
  const idOf = (flag: string): number =>
    Number.parseInt(spawnSync('id', [flag, SERVICE_USER], { encoding: 'utf8' }).stdout, 10);
  const [uid, gid] = [idOf('-u'), idOf('-g')];
  return Number.isInteger(uid) && Number.isInteger(gid) ? { uid, gid } : null;
}

/** Validates a settings file as a node would. `shownAs` is its name in errors. */
export function readNodeSettings(file: string, shownAs = file): NodeSettings {
  const resolved = resolveSettings({ file, environment: {}, flags: {} });
  if (resolved.ok) return resolved.settings;
  const lines = resolved.errors.map(({ path, message }) => `${path.replace(file, shownAs)}: ${message}`);
  throw new CliError(
    EXIT.configuration,
    ['invalid settings; correct them and repeat the command:', ...lines].join('\n  '),
  );
}
