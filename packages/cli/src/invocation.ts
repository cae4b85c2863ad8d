/**
 * How people called this program and where they stand, for lines that they paste: `./flotilla` in a clone, `npx flotilla` where
 * npm installed it into a folder, `flotilla` where it is a command of the system.
 */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Sources run in a clone alone. */
const isClone = import.meta.url.endsWith('.ts');
/** As it was called: see `flotilla`, the script. */
const launcher = process.env['FLOTILLA_LAUNCHER'] ?? '';

const installed = launcher.includes('/node_modules/.bin/') ? 'npx flotilla' : 'flotilla';
export const FLOTILLA = isClone ? './flotilla' : installed;

/** With a slash at its end. */
export const HERE = isClone ? fileURLToPath(new URL('../../../', import.meta.url)) : join(process.cwd(), '/');

/** Examples at the end of `--help`. */
export function examples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  $ ${FLOTILLA} ${line}`).join('\n')}\n`;
}
