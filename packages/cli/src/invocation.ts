/**
 * Determines how the program was invoked, so that printed commands can be pasted: `./flotilla` in a clone that is not
 * linked into PATH, `npx flotilla` in a local npm install, and `flotilla` otherwise.
 */
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Only a clone runs the TypeScript sources directly. */
export const IS_CLONE = import.meta.url.endsWith('.ts');
/** The path of the `flotilla` launcher script, which sets this variable. */
const launcher = process.env['FLOTILLA_LAUNCHER'] ?? '';

const installed = launcher.includes('/node_modules/.bin/') ? 'npx flotilla' : 'flotilla';
const isInPath = launcher !== '' && (process.env['PATH'] ?? '').split(delimiter).includes(dirname(launcher));
export const FLOTILLA = IS_CLONE && !isInPath ? './flotilla' : installed;

/** The root of the clone, or else the current directory. Ends with a slash. */
export const HERE = IS_CLONE ? fileURLToPath(new URL('../../../', import.meta.url)) : join(currentDirectory(), '/');

function currentDirectory(): string {
  try {
    return process.cwd();
  } catch {
    // The directory was deleted. Only the commands that use it should fail.
    return '.';
  }
}
