/** Reads configuration documents. What needs the schemas, which are slow to load, is imported on demand. */
import type { Command } from 'commander';

export * from './app-files.ts';
export type { BaseQuery, Comparison } from './cluster-edits.ts';
export type { ConfigFiles, ConfigSource, Merge } from './config-source.ts';
export * from './document-file.ts';
export * from './owned.ts';
export * from './refusals.ts';
export * from './revision-line.ts';
export * from './strict.ts';

export const loadCheckFile = () => import('./check-file.ts');
export const loadClusterEdits = () => import('./cluster-edits.ts');
export const loadConfigSource = () => import('./config-source.ts');

/** Adds the argument and the options of a command that reads a configuration. */
export function withConfigSource<C extends Command>(command: C): C {
  return command
    .argument('<file>', 'cluster file or app in YAML or JSON, a directory of such files, or - for standard input')
    .option('--expand-env', 'substitute ${NAME} and ${NAME:-default} with environment variables')
    .option('--no-expand-env', 'use ${NAME} as written, without a warning');
}
