/** The option `--strict`, which makes the warnings about a file fail a command. */
import { Option } from 'commander';
import { FlotillaError } from '@flotilla/shared';

export const strictOption = (): Option => new Option('--strict', 'treat warnings about the file as errors');

/** Throws if there are warnings, which the caller has already printed. */
export function rejectWarnings({ length }: readonly unknown[]): void {
  if (length === 0) return;
  throw new FlotillaError('INVALID_CONFIG', `the configuration has ${length} warning${length === 1 ? '' : 's'}`, {
    hint: 'Nothing was changed. Correct the warnings listed above, or omit --strict.',
  });
}
