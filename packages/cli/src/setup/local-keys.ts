/**
 * Finds the encryption keys with which a node on this machine would start.
 *
 * @entry `restore` compares them with those of a backup. `index.ts` is loaded by every command, and does not need them.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { keyIdsOf, resolveSettings, type SettingSources } from '@flotilla/node';
import { SETTINGS_FILE } from '../command-base/index.ts';
import { installationDirectory } from './installation.ts';
import { CREDENTIAL_FILES } from './write-node.ts';

/** Returns nothing if there are no keys yet, or they cannot be read. */
export async function localKeyIds(given: string | undefined): Promise<readonly string[]> {
  const directory = installationDirectory(process.env['FLOTILLA_DIR']);
  const file = given ?? ['flotilla.yaml', join(directory, SETTINGS_FILE)].find((path) => existsSync(path));
  const keyFile = join(directory, CREDENTIAL_FILES.keyFile);
  const read = (flags: SettingSources['flags']) => resolveSettings({ file, environment: process.env, flags });
  let resolved = read({});
  // A machine that is not set up has no node ID, but may have the key already.
  if (!resolved.ok) resolved = read({ nodeId: 'n1', ...(existsSync(keyFile) && { keyFile }) });
  if (!resolved.ok) return [];
  const { keys, clusterSecret, clusterName } = resolved.settings;
  return keyIdsOf({ keys, clusterSecret: clusterSecret ?? '', clusterName });
}
