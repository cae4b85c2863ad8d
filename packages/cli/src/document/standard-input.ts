/**
 * Finds the file behind standard input. The working directory alone is no evidence: users of SSH or Docker share it, and
 * the input of one would revert the changes of another.
 */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { filesContaining } from './git-history.ts';

const VARIABLE = /\$\{[^}]*\}|\$[A-Za-z_]\w*/;

/** Whether `text` differs from `template` only in the values of variables, each within its line. */
export function isExpansion(template: string, text: string): boolean {
  const [patterns, lines] = [template.trim().split(/\r?\n/), text.trim().split(/\r?\n/)];
  const matches = (pattern: string, line = ''): boolean =>
    pattern === line ||
    new RegExp(
      `^${pattern
        .split(VARIABLE)
        .map((part) => part.replace(/\W/g, '\\$&'))
        .join('.*')}$`,
    ).test(line);
  return patterns.length === lines.length && patterns.every((pattern, at) => matches(pattern, lines[at]));
}

/** Returns the file of `apply - < FILE`, or null for a pipe and on systems that do not name the file. */
function redirectedFile(): string | null {
  try {
    const path = realpathSync.native('/proc/self/fd/0');
    return statSync(path).isFile() ? path : null;
  } catch {
    return null;
  }
}

/** Returns the redirected file, or the only file in the working directory of which `text` is an expansion. */
export function fileOfStandardInput(text: string): { path: string; text: string } | null {
  const redirected = redirectedFile();
  if (redirected !== null) return { path: redirected, text };
  const [comment] = /^# revision .*/m.exec(text) ?? [];
  const [found = null, ...others] = (comment === undefined ? [] : filesContaining(comment))
    .map((path) => ({ path, text: readFileSync(path, 'utf8') }))
    .filter((file) => isExpansion(file.text, text));
  return others.length === 0 ? found : null;
}
