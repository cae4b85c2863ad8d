/**
 * Finds secret files that are world-readable, as files created in a shell often are. They belong to the operator, so
 * the node warns about them at startup instead of changing their mode.
 */
import { realpathSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { SettingKey } from './definitions.ts';
import type { GivenSettings } from './sources.ts';

const OTHERS_READ = 0o004;
const OTHERS_ENTER = 0o001;
const SECRETS: readonly SettingKey[] = [
  'apiTokens',
  'joinToken',
  'key',
  'clusterSecret',
  'storePassword',
  'otlpHeaders',
];
const SECRET_FILES: readonly SettingKey[] = [
  'apiTokensFile',
  'tlsCaKey',
  'tlsKey',
  'apiTlsKey',
  'keyFile',
  'clusterSecretFile',
  'storePasswordFile',
  'storeTlsKey',
  'otlpHeadersFile',
];

export function exposedFiles(given: GivenSettings): string[] {
  const paths = [...SECRETS.map((key) => given[key]?.file), ...SECRET_FILES.map((key) => given[key]?.text)];
  return [...new Set(paths.filter((path) => path !== undefined))].filter(isWorldReadable);
}

/** Returns false if the file is inaccessible. That error is reported when the file is read. */
function isWorldReadable(path: string): boolean {
  try {
    let at = realpathSync(path);
    if ((statSync(at).mode & OTHERS_READ) === 0) return false;
    while (at !== dirname(at)) {
      at = dirname(at);
      if ((statSync(at).mode & OTHERS_ENTER) === 0) return false;
    }
    return true;
  } catch {
    return false;
  }
}
