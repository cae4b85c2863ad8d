/** Reads the committed versions of a file. Without Git, or outside a repository, a file has none. */
import { spawnSync } from 'node:child_process';
import { basename, dirname } from 'node:path';

const COMMITS_MAX_COUNT = 50;
/** More than one, because saving the file again also changes its revision comment. */
const COMMENT_CHANGES_MAX_COUNT = 5;
const GIT_TIMEOUT_MS = 10_000;
const GIT_OUTPUT_MAX_BYTES = 134_217_728;

export interface Commit {
  readonly id: string;
  /** Git rounds it down to seconds. */
  readonly atMs: number;
  readonly text: () => string;
}

/** Returns the output, or null if the command fails. */
function git(file: string, ...args: string[]): string | null {
  if (file === '-') return null;
  const { status, stdout } = spawnSync('git', ['--literal-pathspecs', '--no-optional-locks', ...args], {
    cwd: dirname(file),
    encoding: 'utf8',
    timeout: GIT_TIMEOUT_MS,
    maxBuffer: GIT_OUTPUT_MAX_BYTES,
  });
  return status === 0 ? stdout : null;
}

const contentAt = (file: string, commit: string): string =>
  git(file, 'cat-file', 'blob', `${commit}:./${basename(file)}`)?.replace(/^\uFEFF/, '') ?? '';

/** Returns the latest commits of the current branch that changed the file, newest first. */
export function commitsOf(file: string, ...options: string[]): Commit[] {
  const list = git(
    file,
    'rev-list',
    '--timestamp',
    ...options,
    `--max-count=${COMMITS_MAX_COUNT}`,
    'HEAD',
    '--',
    basename(file),
  );
  return Array.from((list ?? '').matchAll(/^(\d+) (\w+)$/gm), ([, seconds, commit = '']) => ({
    id: commit,
    atMs: Number(seconds) * 1_000,
    text: () => contentAt(file, commit),
  }));
}

/** Whether a commit changed only the revision comment, as those of `apply && git commit -a` do. */
export function hasRevisionCommits(file: string): boolean {
  const filter = ['-G^# revision [0-9]+ of ', `--max-count=${COMMENT_CHANGES_MAX_COUNT}`];
  return /^1\t1\t/m.test(git(file, 'log', '--follow', '--format=', '--numstat', ...filter, '--', basename(file)) ?? '');
}

export const isShallowClone = (file: string): boolean =>
  git(file, 'rev-parse', '--is-shallow-repository')?.trim() === 'true';

/** Whether later checkouts will find `text` among the commits. A checkout may have converted its line ends. */
export const isCommitted = (file: string, text: string): boolean =>
  contentAt(file, 'HEAD').replaceAll('\r\n', '\n') === text.replaceAll('\r\n', '\n') && !isShallowClone(file);
