/**
 * The code of an earlier release, from this repository's own history, as a clone that can run: what upgrades start from. Its
 * dependencies are those of its own lockfile, out of the store that this clone was set up from; only what is not there any
 * more is fetched.
 */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { REPOSITORY } from './process.ts';

const run = promisify(execFile);
const RELEASES_DIRECTORY = join(REPOSITORY, '.tools/releases');
/** What a node needs of a clone. */
const PARTS = [
  'package.json',
  'pnpm-lock.yaml',
  'pnpm-workspace.yaml',
  'packages',
  'test/package.json',
  'bench/package.json',
];
const INSTALL = ['install', '--prod', '--frozen-lockfile', '--prefer-offline', '--filter', '@flotilla/cli...'];

/** What these versions stored, and what programs use of them, must work in every later version. */
export const RELEASES = {
  '0.1.0': { commit: '43d2a31cdb72cc55f149d9c9b573f464fb11c7df' },
  '0.2.0': { commit: '8a9da4d1972665abec2c5216ca3dd752839985d6' },
} as const;

/** The feature level that a cluster reaches when all its nodes are upgraded. */
export const PRESENT_LEVEL = 5;

/** Whether the history has the commit. If not, one line says what is skipped and how to get it. */
export function hasRelease(commit: string): boolean {
  const git = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: REPOSITORY });
  if (git.status === 0) return true;
  const why = git.error === undefined ? 'the history of this clone does not go back to it' : 'there is no git here';
  const remedy = git.error === undefined ? `; it comes by: git fetch --depth=1 origin ${commit}` : '';
  console.log(`upgrades from release ${commit.slice(0, 7)} are not tested: ${why}${remedy}`);
  return false;
}

/** The release as a clone that is set up once and stays: nobody may change it. */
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
    // Another run may have been faster.
    if (existsSync(directory)) return directory;
    const { stdout = '', stderr = '' } = error as { stdout?: string; stderr?: string };
    const advice = 'where packages are missing, run this test once with a network';
    throw new Error(`release ${commit.slice(0, 7)} could not be set up; ${advice}\n${stdout}${stderr}`, {
      cause: error,
    });
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return directory;
}

/**
 * Replaces the code in `directory` with that of `clone`, as an operator does before a restart in place. Child processes do the
 * work, because the clients of the test must keep running meanwhile.
 */
export async function installCode(clone: string, directory: string): Promise<void> {
  mkdirSync(directory, { recursive: true });
  await run('rm', ['-rf', 'packages', 'node_modules'], { cwd: directory });
  await run('cp', ['-RP', join(clone, 'packages'), join(clone, 'package.json'), directory]);
  symlinkSync(join(clone, 'node_modules'), join(directory, 'node_modules'));
}
