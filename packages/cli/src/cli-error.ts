/** An expected failure, with a message for the user and an exit code for scripts. */
import { errorText } from '@flotilla/shared';

export class CliError extends Error {
  readonly exitCode: number;

  constructor(exitCode: number, message: string) {
    super(message);
    this.name = 'CliError';
    this.exitCode = exitCode;
  }
}

/** Runs synchronous work, and reports its error as `failure: reason`, unless that is a {@link CliError} already. */
export function attempting<T>(exitCode: number, failure: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof CliError ? error : new CliError(exitCode, `${failure}: ${errorText(error)}`);
  }
}
