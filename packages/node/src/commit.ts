/**
 * Finds the commit of the running code. Images and source archives record it in a file; in a clone it is read from
 * `.git` without running git. Each new thread reads it again, because an in-place restart can load different code.
 */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

/**
 * A file in the repository root. It contains a placeholder, which `git archive` (.gitattributes) and the build
 * replace.
 */
const COMMIT_FILE = 'COMMIT';
const COMMIT = /^[0-9a-f]{7,64}$/;
const SHORT_CHARS = 7;

/** Returns the seven-digit commit hash, or null if it is unknown. */
export function commitOf(root: string): string | null {
  const commit = [read(join(root, COMMIT_FILE)), headOf(root)].find((text) => COMMIT.test(text));
  return commit?.slice(0, SHORT_CHARS) ?? null;
}

function headOf(root: string): string {
  // In a linked worktree, `.git` is a file that points to the worktree's HEAD. Branches are in the common directory.
  const gitDir = resolve(root, /^gitdir: (.+)$/.exec(read(join(root, '.git')))?.[1] ?? '.git');
  const head = read(join(gitDir, 'HEAD'));
  const ref = /^ref: (.+)$/.exec(head)?.[1];
  if (ref === undefined) return head;
  const common = resolve(gitDir, read(join(gitDir, 'commondir')) || '.');
  return read(join(common, ref)) || packed(read(join(common, 'packed-refs')), ref);
}

const packed = (refs: string, ref: string): string =>
  refs
    .split('\n')
    .find((line) => line.endsWith(` ${ref}`))
    ?.split(' ')[0] ?? '';

/** Returns the trimmed contents of a file, or '' if it cannot be read. */
function read(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim();
  } catch {
    return '';
  }
}
