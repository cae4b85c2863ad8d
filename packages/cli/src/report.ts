/** Maps errors to messages and exit codes. */
import { CommanderError, InvalidArgumentError } from 'commander';
import { EXIT, FlotillaError, oneLine } from '@flotilla/shared';
import { inCliTerms } from './api-terms.ts';
import { CliError } from './cli-error.ts';
import { ApiError, UnreachableError } from './client/index.ts';
import { colors, writeError } from './output/terminal.ts';

/** Prints the error to standard error and returns the exit code. */
export function report(error: unknown): number {
  // An action that calls an argument parser itself bypasses commander's message.
  if (error instanceof InvalidArgumentError) printError(`invalid argument: ${error.message}`);
  // commander has already printed its error message or the requested help.
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT.clean : EXIT.usage;
  if (error instanceof ApiError || error instanceof FlotillaError) {
    printError(oneLine(`${error.code}: ${error.message}`));
    for (const { path, message } of error.details)
      writeError(`  ${oneLine(path || '(the whole document)')}: ${oneLine(message)}\n`);
    // The API's hint refers to the Authorization header, but CLI users need the option.
    const hint = error.code === 'UNAUTHENTICATED' ? 'Set a token with --token or FLOTILLA_TOKEN.' : error.hint;
    if (hint !== '') writeError(`${colors.dim(oneLine(inCliTerms(hint)))}\n`);
    return exitCodeOf(error);
  }
  if (error instanceof UnreachableError) {
    printError(error.message);
    writeError(colors.dim('Set the API addresses with --server or FLOTILLA_SERVER.\n'));
    return EXIT.unavailable;
  }
  if (error instanceof CliError) {
    printError(error.message);
    return error.exitCode;
  }
  printError(error instanceof Error ? (error.stack ?? error.message) : String(error));
  return EXIT.internal;
}

function exitCodeOf(error: ApiError | FlotillaError): number {
  if (error.code === 'INVALID_CONFIG') return EXIT.configuration;
  return error.status >= 503 ? EXIT.unavailable : EXIT.failure;
}

const printError = (text: string): void => writeError(`${colors.red('flotilla:')} ${inCliTerms(text)}\n`);
