/** Tests that `commitOf` finds the same commit as git, in every repository layout. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { skipUnlessRuns } from '@flotilla/shared/testing';
import { beforeEach, expect, it } from 'vitest';
import { commitOf } from './commit.ts';

const REPOSITORY = fileURLToPath(new URL('../../../', import.meta.url));
let [clone, second] = ['', ''];
const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost'];
const git = (...args: string[]): string => execFileSync('git', ['-C', clone, ...author, ...args], { encoding: 'utf8' });

beforeEach((context) => {
  skipUnlessRuns(context, 'git', ['git', '--version']);
  const directory = mkdtempSync(join(tmpdir(), 'flotilla-commit-'));
  context.onTestFinished(() => rmSync(directory, { recursive: true }));
  [clone, second] = [join(directory, 'clone'), join(directory, 'second')];
  for (const path of [clone, second]) mkdirSync(path);
  git('init', '-q');
  git('commit', '-q', '--allow-empty', '-m', 'First');
});

it('finds the commit of a branch, a packed ref, a worktree and a detached HEAD', () => {
  const commit = git('rev-parse', 'HEAD').slice(0, 7);
  expect(commitOf(clone)).toBe(commit);
  git('worktree', 'add', '-q', '-b', 'topic/one', second);
  expect(commitOf(second)).toBe(commit);
  git('pack-refs', '--all');
  expect([commitOf(clone), commitOf(second)]).toEqual([commit, commit]);
  git('checkout', '-q', '--detach');
  expect(commitOf(clone)).toBe(commit);
});

it('reads the commit of an archive from its COMMIT file, and returns null without one', () => {
  for (const file of ['COMMIT', '.gitattributes']) cpSync(join(REPOSITORY, file), join(clone, file));
  git('add', '.');
  git('commit', '-q', '-m', 'Second');
  const commit = git('rev-parse', 'HEAD').slice(0, 7);
  // In a clone, COMMIT contains only the placeholder.
  expect(commitOf(clone)).toBe(commit);
  const archive = join(second, 'archive.tar');
  git('archive', '--output', archive, 'HEAD');
  execFileSync('tar', ['xf', archive, '-C', second]);
  expect(commitOf(second)).toBe(commit);
  writeFileSync(join(second, 'COMMIT'), '');
  expect(commitOf(second)).toBeNull();
  expect(commitOf(join(clone, 'nowhere'))).toBeNull();
});
