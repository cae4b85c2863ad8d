/** Queries Git about a file. Without Git, or outside a repository, a file has no commits. */
import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { basename, dirname } from 'node:path';

/** More than one, because saving the file again also changes its revision comment. */
const COMMENT_CHANGES_MAX_COUNT = 5;
const GIT_TIMEOUT_MS = 10_000;
const GIT_OUTPUT_MAX_BYTES = 134_217_728;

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

/** Returns the checked-out commit, if it has the file. */
export const headOf = (file: string): string | null =>
  contentAt(file, 'HEAD') === null ? null : (git(file, 'rev-parse', 'HEAD')?.trim() ?? null);

export function pathInRepository(file: string): string | null {
  const prefix = git(file, 'rev-parse', '--show-prefix');
  return prefix === null ? null : prefix.trimEnd() + basename(file);
}

export const contentAt = (file: string, commit: string): string | null =>
  git(file, 'cat-file', 'blob', '--end-of-options', `${commit}:./${basename(file)}`)?.replace(/^\uFEFF/, '') ?? null;

/** Searches the tracked files below the working directory, or else the files directly in it. */
export function filesContaining(text: string): string[] {
  const search = (...options: string[]) => git('.', 'grep', ...options, '--no-color', '-lzIF', '-e', text);
  return (search() ?? search('--no-index', '--max-depth=0') ?? '').split('\0').slice(0, -1);
}

export const hasFullHistory = (file: string): boolean =>
  git(file, 'rev-parse', '--is-shallow-repository')?.trim() === 'false';

export const isAncestor = (file: string, older: string, newer: string): boolean =>
  git(file, 'merge-base', '--is-ancestor', '--end-of-options', older, newer) !== null;

/** Returns the commits that a shallow clone has, and the parents that they name. */
export function visibleCommits(file: string): string[] {
  const log = git(file, 'log', '--pretty=raw', '--no-color', 'HEAD', '--') ?? '';
  return [...log.matchAll(/^(?:commit|parent) (\w+)/gm)].map(([, id = '']) => id);
}

/** Identifies the checked-out branch across clones. CI systems put a new token into the URL for each job, so that is left out. */
export function branchOf(file: string): { id: string; committedAt: number } {
  const url = git(file, 'config', 'remote.origin.url')?.replace(/\/\/[^/]*@/, '//');
  // GitLab and Jenkins detach HEAD. Without the name, a stale branch would pass for the successor of the one that was applied.
  const { CI_COMMIT_BRANCH, GIT_BRANCH } = process.env;
  const name = git(file, 'symbolic-ref', '--quiet', 'HEAD') ?? CI_COMMIT_BRANCH ?? GIT_BRANCH;
  const seconds = Number(git(file, 'log', '--max-count=1', '--no-show-signature', '--format=%ct'));
  return { id: hash('sha256', JSON.stringify([url, name])), committedAt: seconds * 1_000 };
}

/** Whether HEAD has something at `path`, which is relative to the root of the repository. */
export const isInHead = (file: string, path: string): boolean => git(file, 'cat-file', '-e', `HEAD:${path}`) !== null;

/** Whether a commit changed only the revision comment, as those of `apply && git commit -a` do. */
export function hasRevisionCommits(file: string): boolean {
  const filter = ['-G^# revision [0-9]+ of ', `--max-count=${COMMENT_CHANGES_MAX_COUNT}`];
  return /^1\t1\t/m.test(git(file, 'log', '--follow', '--format=', '--numstat', ...filter, '--', basename(file)) ?? '');
}

/** Whether `text` equals the file in HEAD. Line endings are ignored, because Git may convert them in a checkout. */
export const isCommitted = (file: string, text: string): boolean =>
  contentAt(file, 'HEAD')?.replaceAll('\r\n', '\n') === text.replaceAll('\r\n', '\n');
