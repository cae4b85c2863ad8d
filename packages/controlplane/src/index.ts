/**
 * The control thread: Raft, replicated state, API, health checks and publishing. `./state` exports only the state
 * machine.
 */
export { startControl } from './control.ts';
export type * from './ports.ts';
export { type AppFiles, checkAppsOffline } from './features/apps/index.ts';
export { checkDocument, type DocumentCheck } from './features/configuration/check-document.ts';
export { dockerProvider } from './features/docker/index.ts';
export { Keyring, type KeySources } from './secrets/keyring.ts';
export { restoreInto } from './recovery/restore.ts';
export { recoverDataDir } from './recovery/recover.ts';
export { readStoredLog, type StoredEntry, type StoredLog } from './recovery/stored-log.ts';
