/**
 * Operations on the data directory of a stopped node. The control plane is loaded lazily, because it would add half a
 * second to the startup of the main thread and of every other command.
 */
import type {
  KeySources,
  readStoredLog as ReadLog,
  recoverDataDir as Recover,
  restoreInto as Restore,
} from '@flotilla/controlplane';
import { asOwnerOf } from './store-owner.ts';

export type { StoredEntry, StoredLog } from '@flotilla/controlplane';

/** See `recoverDataDir` of the control plane. */
export const recoverDataDir: typeof Recover = async (dataDir) => {
  const { recoverDataDir: recover } = await import('@flotilla/controlplane');
  return asOwnerOf(dataDir, () => recover(dataDir));
};

/** See `restoreInto` of the control plane. */
export const restoreInto = async (dataDir: string, backup: Parameters<typeof Restore>[1]): Promise<void> => {
  const { restoreInto: restore } = await import('@flotilla/controlplane');
  await asOwnerOf(dataDir, async () => restore(dataDir, backup));
};

/** Returns the IDs of the encryption keys that a node with these settings has. */
export const keyIdsOf = async (sources: KeySources): Promise<readonly string[]> => {
  const { Keyring } = await import('@flotilla/controlplane');
  return new Keyring(sources).configuredIds;
};

/** See `readStoredLog` of the control plane. */
export const readStoredLog: typeof ReadLog = async (dataDir, range) => {
  // Import before switching users, because the directory's owner may be unable to read the program.
  const { readStoredLog: read } = await import('@flotilla/controlplane');
  return asOwnerOf(dataDir, () => read(dataDir, range));
};
