/**
 * Reads configuration and backup files. Files that are not valid text are rejected, because they would be stored
 * garbled.
 */
import { EXIT } from '@flotilla/shared';
import { readTextFile } from '@flotilla/shared/runtime';
import { attempting, CliError } from '../cli-error.ts';

/** Reads a file, or standard input if `file` is `-`. */
export function readDocument(file: string): string {
  const { text, error } = attempting(EXIT.usage, `cannot read ${file}`, () => readTextFile(file === '-' ? 0 : file));
  if (error === null) return text;
  throw new CliError(EXIT.configuration, `cannot read ${file === '-' ? 'standard input' : file}: ${error}`);
}
