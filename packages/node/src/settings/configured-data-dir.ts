/** The data directory that a node on this machine would use, for commands that prepare or read it. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { collectSettings } from './sources.ts';

/** Where the Debian package and docs/production.md keep the settings. */
const SYSTEM_FILE = '/etc/flotilla/flotilla.yaml';

export interface ConfiguredDataDir {
  readonly path: string;
  /** The setting that specifies the path, for messages. */
  readonly origin: string;
}

/** Returns null if the settings have neither a data directory nor a node ID. Throws if `file` cannot be read. */
export function configuredDataDir(file: string | undefined, environment = process.env): ConfiguredDataDir | null {
  const chosen = file ?? ['flotilla.yaml', SYSTEM_FILE].find((path) => existsSync(path));
  const errors: { path: string; message: string }[] = [];
  const { dataDir, nodeId } = collectSettings({ file: chosen, environment, flags: {} }, errors);
  if (file !== undefined && errors[0] !== undefined) throw new Error(`${errors[0].path}: ${errors[0].message}`);
  if (dataDir !== undefined) return { path: resolve(dataDir.text), origin: dataDir.origin };
  return nodeId === undefined ? null : { path: resolve(join('.flotilla', nodeId.text)), origin: nodeId.origin };
}
