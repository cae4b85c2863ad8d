/** The checks of `flotilla validate`, which recognizes node settings by their keys. */
import { checkDocument, type DocumentCheck } from '@flotilla/node';
import type { ApiClient } from '../client/index.ts';
import { type Affecting, remarkAffected } from '../guards/index.ts';
import { type ConfigFiles, ConfigSource, printWarnings, readConfigFiles } from './config-source.ts';
import { keepsApps } from './owned.ts';
import { originOf } from './revision-line.ts';
import { checkSettingsFile, isSettingsFile } from './settings-file.ts';

/** Prints the warnings and throws the errors. Without a client, it works offline. */
export function checkFile(files: ConfigFiles, client: ApiClient | null, expandEnv?: boolean): Promise<DocumentCheck> {
  return isSettingsFile(files) ? validateSettings(files) : validate(new ConfigSource(files, { expandEnv }), client);
}

async function validate(source: ConfigSource, client: ApiClient | null): Promise<DocumentCheck> {
  const yaml = client === null ? '' : JSON.stringify(await source.canonical());
  const query = client !== null && (await keepsApps(client)) ? 'keep=apps' : '';
  const isSaved = originOf(source.text) !== null;
  const found = await source.withLocations<Partial<DocumentCheck> & Affecting>(
    client === null ? checkDocument(source.document, isSaved) : client.dryRun('PUT /v1/config', { query, yaml }),
  );
  source.warn(found.warnings ?? []);
  remarkAffected(found);
  return { warnings: source.warnings, notChecked: found.notChecked ?? [] };
}

async function validateSettings(files: ConfigFiles): Promise<DocumentCheck> {
  const { exposedFiles, initialConfig } = checkSettingsFile(files);
  const warnings = exposedFiles.map((path) => ({ path, message: 'contains secrets, but all users can read it' }));
  printWarnings(warnings);
  if (initialConfig === null) return { warnings, notChecked: [] };
  const initial = await validate(new ConfigSource(readConfigFiles(initialConfig), { readsFiles: false }), null);
  return { warnings: [...warnings, ...initial.warnings], notChecked: [] };
}
