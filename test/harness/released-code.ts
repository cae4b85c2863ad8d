/**
 * Extracts earlier releases from the git history as runnable checkouts for upgrade tests. Dependencies come from each
 * release's lockfile, and are downloaded only if they are missing from the local pnpm store.
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { FEATURE_LEVEL, RELEASED_LEVELS } from '@flotilla/shared';
import { REPOSITORY } from './process.ts';

const run = promisify(execFile);
const RELEASES_DIRECTORY = join(REPOSITORY, '.tools/releases');
const BUNDLES = '.tools/bundles.bin';
/** The parts of a checkout that are needed to run a node and to record its interface. */
const PARTS = [
  'package.json',
  'pnpm-lock.yaml',
  'pnpm-workspace.yaml',
  'packages',
  'deploy',
  'test/package.json',
  'bench/package.json',
];
const INSTALL = ['install', '--prod', '--frozen-lockfile', '--prefer-offline', '--filter', '@flotilla/cli...'];

export type Release = (typeof RELEASED_LEVELS)[number];

/** For tests of one specific release. The test runner installs every release that a test names as an index of this. */
export const RELEASES = Object.fromEntries(RELEASED_LEVELS.map((release) => [release.version, release])) as Readonly<
  Record<Release['version'], Release>
>;

export const PREVIOUS_RELEASE = RELEASED_LEVELS.at(-1) as Release;

/** The feature level that a cluster reaches when all its nodes are upgraded. */
export const CURRENT_FEATURE_LEVEL = FEATURE_LEVEL;

/** Returns whether the git history contains the commit. If not, logs what is skipped and how to fetch it. */
export function hasRelease(commit: string): boolean {
  const git = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: REPOSITORY });
  if (git.status === 0) return true;
  const reason = git.error === undefined ? 'this clone does not contain the commit' : 'git is not installed';
  const remedy = git.error === undefined ? `; fetch it with: git fetch --depth=1 origin ${commit}` : '';
  console.log(`upgrades from release ${commit.slice(0, 7)} are not tested: ${reason}${remedy}`);
  return false;
}

/** Returns the path of a checkout of the release. It is cached across runs, so tests must not modify it. */
export async function releasedCode(commit: string): Promise<string> {
  const directory = join(RELEASES_DIRECTORY, commit.slice(0, 7));
  if (existsSync(directory)) return directory;
  mkdirSync(RELEASES_DIRECTORY, { recursive: true });
  const scratch = mkdtempSync(join(RELEASES_DIRECTORY, 'new-'));
  try {
    const archive = join(scratch, 'code.tar');
    await run('git', ['archive', '--output', archive, commit, ...PARTS], { cwd: REPOSITORY });
    await run('tar', ['xf', archive, '-C', scratch]);
    await run(join(REPOSITORY, 'scripts/with-node'), ['pnpm', ...INSTALL], { cwd: scratch });
    renameSync(scratch, directory);
  } catch (error) {
    // A concurrent run may have installed the release first.
    if (existsSync(directory)) return directory;
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    const advice = 'if packages are missing, run this test once with network access';
    throw new Error(`release ${commit.slice(0, 7)} could not be set up; ${advice}\n${stdout}${stderr}`, {
      cause: error,
    });
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return directory;
}

/**
 * Replaces the code in `directory` with that of `clone`, as an operator does before an in-place restart. Uses child
 * processes so that the test's clients keep running.
 */
export async function installCode(clone: string, directory: string): Promise<void> {
  mkdirSync(directory, { recursive: true });
  await run('rm', ['-rf', 'packages', 'node_modules', BUNDLES], { cwd: directory });
  await run('cp', [
    '-RP',
    join(clone, 'packages'),
    join(clone, 'package.json'),
    join(clone, 'pnpm-lock.yaml'),
    directory,
  ]);
  symlinkSync(join(clone, 'node_modules'), join(directory, 'node_modules'));
  if (existsSync(join(clone, BUNDLES))) await cp(join(clone, BUNDLES), join(directory, BUNDLES));
}
