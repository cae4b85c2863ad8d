/**
 * `flotilla restore`: creates a data directory from a backup. A node started on it forms a new single-node cluster that
 * other nodes can join. The old cluster's log and membership are deliberately discarded.
 */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { Command } from 'commander';
import { configuredDataDir, restoreInto } from '@flotilla/node';
import { DATA_FILES, errorText, EXIT } from '@flotilla/shared';
import { blankJsonComments } from '@flotilla/shared/yaml';
import { CliCommand } from '../../cli-command.ts';
import { attempting, CliError } from '../../cli-error.ts';
import { findLocalNode, localNodeIn } from '../../command-base/index.ts';
import { readDocument } from '../../document/index.ts';
import { FLOTILLA } from '../../invocation.ts';
import { colors, remark, show } from '../../output/index.ts';

type Backup = Parameters<typeof restoreInto>[1];

const BACKUP_VERSION: Backup['version'] = 2;
const KEY_ID = /-----BEGIN SEALED [A-Z ]+-----\\nKey-Id: ([0-9a-f]{8})/g;
/** A cluster works without decrypting these tables: they describe the past, or are filled again. */
const DISPENSABLE_TABLES = new Set(['history', 'inputs', 'outcomes', 'ticketSecrets']);
/** Without them, a trial takes the real cluster's ports and addresses, and its old state becomes the latest backup. */
const TRIAL_FLAGS = '--port-offset 20000 --backup-dir off';

export function restoreCommand(): Command {
  return new CliCommand('restore', 'Create the data directory of a new cluster from a backup')
    .argument('<file>', 'a daily backup of a node, or a file created by `flotilla backup`')
    .option(
      '--data-dir <dir>',
      'data directory to create; must be empty or missing (default: the dataDir of the node settings)',
    )
    .option(
      '--config <file>',
      'settings file of the node (default: flotilla.yaml, that of init or join, or /etc/flotilla/flotilla.yaml)',
    )
    .action(restore)
    .examples(
      'restore backup.json',
      'restore backup.json --data-dir ./restored',
      'node --node-id n1 --data-dir ./restored',
    );
}

function dataDirOfNode(config: string | undefined): ReturnType<typeof configuredDataDir> {
  try {
    return configuredDataDir(config);
  } catch (error) {
    throw new CliError(EXIT.configuration, errorText(error));
  }
}

/** Returns the settings file that applies, if it is from `init` or `join`. */
function settingsFromInit(config: string | undefined): string | undefined {
  const file = config ?? (existsSync('flotilla.yaml') ? 'flotilla.yaml' : undefined);
  if (file !== undefined) return localNodeIn(dirname(resolve(file)))?.settingsFile === resolve(file) ? file : undefined;
  // FLOTILLA_DIR may name a directory that `init` has yet to fill, which `findLocalNode` treats as an error.
  const directory = process.env['FLOTILLA_DIR'];
  return (directory ? localNodeIn(resolve(directory)) : findLocalNode())?.settingsFile;
}

async function restore(file: string, options: { dataDir?: string; config?: string }): Promise<void> {
  const fromInit = settingsFromInit(options.config);
  const configured = dataDirOfNode(options.config ?? fromInit);
  const data = options.dataDir === undefined ? configured?.path : resolve(options.dataDir);
  if (data === undefined)
    throw new CliError(EXIT.usage, 'no node is configured on this machine; name the data directory with --data-dir');
  const backup = readBackup(file);
  if (!isUnused(data)) {
    throw new CliError(
      EXIT.configuration,
      `${data} is not empty; stop the node and move it away, or restore into a new directory`,
    );
  }
  if (backup.keysLeftOut > 0) {
    throw new CliError(
      EXIT.configuration,
      `${file} does not contain the private keys and secrets of its configuration; create the backup with --secrets`,
    );
  }
  try {
    await restoreInto(data, backup);
  } catch (error) {
    throw new CliError(EXIT.configuration, `cannot restore ${file}: ${errorText(error)}`);
  }
  show(`Restored revision ${backup.revision} to ${data}.`);
  if (statSync(data).uid === 0)
    remark(colors.yellow(`The files belong to root. If the node runs as another user, run: chown -R USER ${data}`));
  for (const text of restoreWarnings(backup)) remark(colors.yellow(text));
  if (configured !== null && configured.path !== data)
    remark(
      colors.yellow(
        `The node on this machine is configured to use a different directory: ${configured.path} (${configured.origin}).`,
      ),
    );
  const isConfigured = configured?.path === data;
  show('Restore on this machine only. If this replaces a cluster, stop all of its nodes first.');
  show(`If this is only a trial, start its nodes with ${TRIAL_FLAGS}.`);
  show(isConfigured && fromInit !== undefined ? stepsAfterInit(fromInit) : stepsForAnyNode(data, isConfigured));
  // Another directory is for another node, whose keys are not known here.
  if (configured === null || isConfigured) await checkKeys(backup, options.config ?? fromInit);
}

/** The data stays restored, because without the key it is still the best that is left. */
async function checkKeys(backup: Backup, settingsFile: string | undefined): Promise<void> {
  const { localKeyIds } = await import('../../setup/local-keys.ts');
  const present = await localKeyIds(settingsFile);
  const missing = neededKeyIds(backup).filter((id) => !present.includes(id));
  if (present.length === 0 || missing.length === 0) return;
  throw new CliError(
    EXIT.configuration,
    `this machine has the wrong key: the backup needs ${missing.join(', ')}, but a node would start with ${present.join(', ')}.\n` +
      'The data is restored. Before you start the node, give it the key.txt from the time of the backup, or key.txt.archive.',
  );
}

function neededKeyIds({ tables }: Backup): string[] {
  const needed = JSON.stringify(Object.entries(tables).filter(([name]) => !DISPENSABLE_TABLES.has(name)));
  return [...new Set(Array.from(needed.matchAll(KEY_ID), ([, id = '']) => id))].sort();
}

/** These entries hold no state of the cluster. A new file system already contains `lost+found`. */
const HARMLESS_ENTRIES = new Set([
  DATA_FILES.newCluster,
  DATA_FILES.journal,
  DATA_FILES.outage,
  DATA_FILES.backups,
  DATA_FILES.apiCa,
  DATA_FILES.tlsOnly,
  'lost+found',
]);

function isUnused(data: string): boolean {
  return attempting(
    EXIT.configuration,
    `cannot use ${data} as the data directory`,
    () => !existsSync(data) || readdirSync(data).every((name) => HARMLESS_ENTRIES.has(name)),
  );
}

const stepsAfterInit = (settingsFile: string): string => `Next:
  1. Start this node: systemctl start flotilla, or ${FLOTILLA} node --config ${settingsFile}
  2. Run: ${FLOTILLA} join-token
  3. On each other machine, move the data directory away, and run the printed join command.`;

const stepsForAnyNode = (data: string, isConfigured: boolean): string => `With init and join:
  1. Copy the old key.txt into the settings directory (/etc/flotilla as root)${isConfigured ? '' : `, and set "dataDir: ${data}" in flotilla.yaml there`}.
  2. Run: ${FLOTILLA} init
  3. On each other machine, move the data directory away, and run the printed join command.
With nodes that are set up by hand:
  1. Start the first node of the new cluster ${isConfigured ? 'as usual' : `with: ${FLOTILLA} node --node-id n1 --data-dir ${data}`}
  2. Start the other nodes with empty data directories and FLOTILLA_JOIN=<API of that node> instead of FLOTILLA_PEERS.`;

/** Returns warnings that the operator should read before starting a node from this backup. */
function restoreWarnings(backup: Backup): string[] {
  const { config, tables } = backup;
  const found: string[] = [];
  const ids = neededKeyIds(backup);
  if (ids.length > 0)
    found.push(
      `The private keys and secrets in this backup need the encryption key${ids.length === 1 ? '' : 's'} ${ids.join(', ')}. ` +
        'Use the key.txt (FLOTILLA_KEY_FILE) from the time of the backup, or the cluster secret if there was no key file.',
    );
  const { steering } = config as { readonly steering?: { readonly addresses?: readonly { address: string }[] } };
  const configured = (steering?.addresses ?? []).map(({ address }) => address.replace(/\/.*/, ''));
  const { allocated = [] } = (tables.allocations?.[0]?.[1] ?? {}) as { readonly allocated?: readonly { ip: string }[] };
  const addresses = [...configured, ...allocated.map(({ ip }) => ip)];
  if (addresses.length > 0)
    found.push(
      `The new cluster will claim the virtual addresses ${addresses.join(', ')}, even if the old cluster is still running. ` +
        `To test the backup without claiming them, start the node with ${TRIAL_FLAGS}.`,
    );
  return [...found, tokenWarning(tables)];
}

function tokenWarning({ apiTokens = [] }: Backup['tables']): string {
  const isValid = (row: unknown): boolean => ((row as { expiresAt: number | null }).expiresAt ?? Infinity) > Date.now();
  const names = apiTokens.flatMap(([name, row]) => (isValid(row) ? name : [])).sort();
  const files =
    "API tokens from the nodes' files and settings are not in a backup, so they work only if you have kept those.";
  if (names.length === 0) return files;
  return `These API tokens work again, even if you revoked them after the backup: ${names.join(', ')}. ${files}`;
}

function readBackup(file: string): Backup {
  const text = readDocument(file);
  const parse = () => JSON.parse(blankJsonComments(text)) as Partial<Backup> | null;
  const backup = attempting(EXIT.usage, `cannot read ${file}`, parse);
  if (backup?.kind !== 'flotilla-backup') {
    throw new CliError(EXIT.usage, `${file} is not a Flotilla backup`);
  }
  if (backup.version !== BACKUP_VERSION) {
    throw new CliError(
      EXIT.usage,
      `${file} has format version ${backup.version}; this version of Flotilla reads ${BACKUP_VERSION}`,
    );
  }
  return backup as Backup;
}
