/** The data directory that a node on this machine would use, for commands that prepare or read it. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { collectSettings } from './sources.ts';

/** Where the Debian package and docs/production.md keep the settings. */
const SYSTEM_FILE = '/etc/flotilla/flotilla.yaml';

export interface ConfiguredDataDir {
  readonly path: string;
  /** The setting that names it, for messages. */
  readonly origin: string;
}

/** Null if the settings name neither a directory nor a node. Throws if `file` cannot be read. */
export function configuredDataDir(file: string | undefined, environment = process.env): ConfiguredDataDir | null {
  const chosen = file ?? ['flotilla.yaml', SYSTEM_FILE].find((path) => existsSync(path));
  const faults: { path: string; message: string }[] = [];
  const { dataDir, nodeId } = collectSettings({ file: chosen, environment, flags: {} }, faults);
  if (file !== undefined && faults[0] !== undefined) throw new Error(`${faults[0].path}: ${faults[0].message}`);
  if (dataDir !== undefined) return { path: resolve(dataDir.text), origin: dataDir.origin };
  return nodeId === undefined ? null : { path: resolve(join('.flotilla', nodeId.text)), origin: nodeId.origin };
}
