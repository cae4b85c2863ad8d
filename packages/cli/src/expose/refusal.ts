/** The error with which `expose` refuses a change for which it would have to guess. */
import { EXIT } from '@flotilla/shared';
import { CliError } from '../cli-error.ts';
import { FLOTILLA } from '../invocation.ts';

/** `edit` says what to change in the configuration instead. */
export function refusal(reason: string, edit: string, alternative?: string): CliError {
  const steps = `  ${FLOTILLA} get config > cluster.yaml\n  (${edit})\n  ${FLOTILLA} apply cluster.yaml`;
  const advice = alternative === undefined ? steps : `${steps}\n${alternative}`;
  return new CliError(EXIT.failure, `${reason}, so nothing was changed. Make the change in a file:\n${advice}`);
}
