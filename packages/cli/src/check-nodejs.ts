/** Stops every command on a version of Node.js in which a client could execute code. */
import { EXIT, nodejsFlaw } from '@flotilla/shared';
import { CliError } from './cli-error.ts';

export function checkNodejs(): void {
  const flaw = nodejsFlaw(process.versions.node);
  if (flaw !== null) throw new CliError(EXIT.configuration, flaw);
}
