/** The node process that `flotilla node` runs: settings, supervisor and signal handling. */
export { runNode } from './run-node.ts';
export type { Issuer } from './own-certificate.ts';
export { checkAppsOffline, checkDocument, type DocumentCheck } from './check-document.ts';
export { checkIngresses } from '@flotilla/kubernetes';
export { readPidFile, removePidFile, writePidFile } from './pid-file.ts';
export { keyIdsOf, readStoredLog, recoverDataDir, restoreInto } from './recovery.ts';
export type { StoredEntry, StoredLog } from './recovery.ts';
export { VERSION } from './version.ts';
export * from './settings/index.ts';
export { watchEnvironment } from './service-manager/index.ts';
