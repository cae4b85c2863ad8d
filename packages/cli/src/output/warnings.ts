/** Prints the warnings in the response to a write or a dry run. */
import { oneLine, type WriteResponse } from '@flotilla/shared';
import { remark } from './terminal.ts';

export function remarkWarnings({ warnings = [] }: Pick<WriteResponse, 'revision' | 'warnings'>): void {
  for (const { path, message } of warnings) remark(oneLine(`warning: ${path}: ${message}`));
}
